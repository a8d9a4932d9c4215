import { deepEqual, equal, rejects } from "node:assert/strict";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";
import type { ReadRows } from "../data/table_reader.ts";
import { hasPlan, readAdvice } from "./index_advice.ts";

const database = await SqlDatabase.open();
database.batch([
  "CREATE TABLE t(id INTEGER PRIMARY KEY, twice AS (id * 2), a, b REAL, name TEXT DEFAULT ',' COLLATE NOCASE, at)",
  "CREATE INDEX t_at ON t(at)",
  "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 500) INSERT INTO t SELECT i, i, i, i, i FROM n",
  "CREATE TABLE tiny(id INTEGER PRIMARY KEY, a)",
  "CREATE TABLE w(x, k PRIMARY KEY, parent INTEGER REFERENCES tiny) WITHOUT ROWID",
  "INSERT INTO w SELECT a, id, NULL FROM t",
  "CREATE TABLE part AS SELECT a, b, name FROM t",
  "CREATE INDEX part_b ON part(b) WHERE a = 1",
  'CREATE TABLE "o?d" AS SELECT a AS ":x" FROM t',
  "CREATE VIEW v AS SELECT a AS renamed FROM t",
  "CREATE VIRTUAL TABLE words USING fts5(a)",
  "INSERT INTO words SELECT a FROM t",
]);
const read = (({ sql, params = [] }) => database.rows(sql, params as [])) as ReadRows;

Deno.test("the suggested index has the compared columns, and creating it removes the scan", async () => {
  const expected = {
    "SELECT * FROM t WHERE a = ?": "t (a)",
    "SELECT * FROM t tiny WHERE b > :b AND ?7 = tiny.a AND name != @n": "t (a, b)",
    "SELECT * FROM t WHERE b IS NOT NULL AND a IS NULL": "t (a)",
    "SELECT * FROM t WHERE b BETWEEN ? AND ?": "t (b)",
    "SELECT * FROM t WHERE a IN (?, ?)": "t (a)",
    "SELECT * FROM t WHERE a IN (?, ?, ?, ?)": "t (a)",
    "SELECT count(*) FROM t WHERE name = lower(?)": "t (name COLLATE NOCASE)",
    "SELECT * FROM t WHERE a = ? ORDER BY at DESC LIMIT ?": "t (a)",
    "SELECT * FROM t ORDER BY a DESC LIMIT ?": "t (a)",
    "SELECT * FROM t ORDER BY b LIMIT ? OFFSET ?": "t (b)",
    "SELECT * FROM t ORDER BY b, name DESC LIMIT ?": "t (b, name COLLATE NOCASE DESC)",
    "SELECT * FROM t ORDER BY b DESC, id DESC LIMIT ?": "t (b)",
    "SELECT * FROM t ORDER BY a COLLATE NOCASE LIMIT ?": "t (a COLLATE NOCASE)",
    "SELECT * FROM t WHERE a = ? ORDER BY b DESC LIMIT ?": "t (a, b)",
    "SELECT * FROM t WHERE name = ? COLLATE BINARY": "t (name COLLATE BINARY)",
    "SELECT * FROM t WHERE b IN (SELECT value FROM json_each(?))": "t (b)",
    "SELECT * FROM t WHERE b = (SELECT id FROM tiny WHERE a = ?)": "t (b)",
    "SELECT * FROM part WHERE name = ?": "part (name)",
    "SELECT * FROM v WHERE renamed = ?": "t (a)",
    "SELECT (SELECT count(*) FROM t WHERE t.a = tiny.a) FROM tiny": "t (a)",
    "SELECT * FROM tiny LEFT JOIN t ON t.a = tiny.a": "automatic t (a)",
    "SELECT * FROM w WHERE x = ?": "w (x)",
    'SELECT * FROM "o?d" WHERE ":x" = ?': "o?d (:x)",
    "UPDATE t SET b = ? WHERE a = ?": "t (a)",
    "DELETE FROM t WHERE b < ?": "t (b)",
    "DELETE FROM tiny WHERE id = ?": "w (parent)",
  };
  for (const [sql, index] of Object.entries(expected)) {
    const [{ fix = "", isAutomaticIndex = false } = {}] = await readAdvice(read, sql);
    equal(fix.replace(/.* ON /, isAutomaticIndex ? "automatic " : "").replace(/[`;]/g, ""), index, sql);
    database.batch([fix]);
    deepEqual(await readAdvice(read, sql), [], sql);
    database.batch([`DROP INDEX ${fix.split(" ")[2]}`]);
  }
});

Deno.test("only the table is named if the columns are uncertain", async () => {
  const sources = [
    "t WHERE a = ? OR b = ?",
    "t WHERE ? IS NULL OR a = ?",
    "t WHERE lower(a) = ?",
    "t WHERE coalesce(a, ?) = ?",
    "t WHERE CAST(a AS TEXT) = ?",
    "t JOIN tiny ON tiny.id = t.a WHERE tiny.a = ?",
    "t ORDER BY a, name NULLS LAST LIMIT ?",
    "t WHERE +a = ?",
    "t WHERE a IS ?",
    "t NOT INDEXED WHERE a = ?",
    "t WHERE name = CAST(? AS INTEGER)",
    "t WHERE name IN (SELECT id + 0 FROM tiny UNION SELECT id FROM tiny)",
    "part WHERE a = ? AND b = ?",
  ];
  for (const source of sources) {
    const advice = await readAdvice(read, `SELECT * FROM ${source}`);
    deepEqual(advice, [{ table: source.split(" ")[0], isAutomaticIndex: false, fix: undefined }], source);
  }
});

Deno.test("there is no advice where an index would not help", async () => {
  const statements = [
    "SELECT a = ?, CASE WHEN b = ? THEN 1 END FROM t",
    "SELECT * FROM t ORDER BY a",
    "SELECT * FROM t ORDER BY at LIMIT ?",
    "SELECT * FROM t ORDER BY random() LIMIT ?",
    "SELECT max(at) FROM t",
    "SELECT count(*), count(*) FILTER (WHERE a = ?) FROM t",
    "SELECT at, count(*) FROM t GROUP BY at HAVING count(*) = ?",
    "SELECT sum(a) OVER (ORDER BY id) FROM t",
    "SELECT * FROM t WHERE at = ? AND a = ?",
    "SELECT * FROM t WHERE id < ? AND a = ?",
    "SELECT * FROM t WHERE at > ? AND a = ? ORDER BY at DESC",
    "SELECT * FROM t WHERE a != ? AND name LIKE ? AND a < b",
    "SELECT * FROM t JOIN tiny ON tiny.id = t.a",
    "SELECT * FROM tiny WHERE a = ?",
    "SELECT * FROM words WHERE a = ?",
    "SELECT * FROM sqlite_schema WHERE name = ?",
    "WITH w AS MATERIALIZED (SELECT a FROM t) SELECT * FROM w, w o WHERE w.a = o.a",
    "SELECT * FROM t WHERE b = id",
    "SELECT * FROM t WHERE b > id + ?",
    "INSERT INTO tiny (a) VALUES (?) RETURNING id",
    "DELETE FROM t",
  ];
  for (const sql of statements) deepEqual(await readAdvice(read, sql), [], sql);
  deepEqual(await database.rows("SELECT count(*) FROM t"), [[500]]);
  await rejects(readAdvice(read, "SELECT * FROM dropped"), /no such table/);
  deepEqual(["PRAGMA optimize", "CALL m.p(?)", "select ?"].map(hasPlan), [false, false, true]);
});
