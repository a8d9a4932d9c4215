import { notStrictEqual, strictEqual, throws } from "node:assert/strict";
import { queryJson, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { ENGINE_NAMES } from "../engine.ts";
import type { ReaderSession } from "../reader_session.ts";

const SCHEMA = [
  "CREATE TABLE u (id INTEGER PRIMARY KEY, name TEXT COLLATE NOCASE, age INTEGER)",
  "CREATE INDEX u_age ON u (age)",
  "CREATE TABLE p (id INTEGER PRIMARY KEY, u INTEGER REFERENCES u, title TEXT, created REAL)",
  "CREATE INDEX p_u ON p (u, created)",
  "CREATE TABLE w (k TEXT PRIMARY KEY, v BLOB) WITHOUT ROWID",
  "CREATE VIEW plain AS SELECT id, name FROM u WHERE age > 3",
  "CREATE VIEW loud AS SELECT id, upper(trim(name)) AS name FROM u",
];

const SHORT = [
  "SELECT * FROM u WHERE id = ?",
  "SELECT id FROM u WHERE age = ? LIMIT 10",
  "SELECT * FROM u WHERE id IN (?, ?, ?)",
  "SELECT p.title, u.name FROM p JOIN u ON u.id = p.u WHERE p.u = ? ORDER BY created DESC LIMIT 20",
  "SELECT * FROM p WHERE u = ? ORDER BY title LIMIT 5",
  "SELECT * FROM u LEFT JOIN p ON p.u = u.id WHERE u.id = ?",
  "SELECT u.*, (SELECT COUNT(*) FROM p WHERE p.u = u.id) FROM u WHERE id = ?",
  "SELECT v FROM w WHERE k = ?",
  "SELECT MAX(id), MIN(id) FROM p WHERE u = ?",
  "SELECT EXISTS (SELECT 1 FROM u WHERE id = ?)",
  "SELECT name || 'x', age + 1, CASE WHEN age > 3 THEN 'a' END, COALESCE(name, '') FROM u WHERE id = ?",
  "SELECT DISTINCT age FROM u WHERE age > ? LIMIT 5",
  "SELECT * FROM plain WHERE id = ?",
  "SELECT next FROM (SELECT id, age + 1 AS next FROM u) WHERE id = ?",
  "SELECT v FROM p JOIN u ON u.id = p.u JOIN w ON w.k = p.title WHERE p.id = ?",
  "SELECT datetime('now'), date(?), unixepoch(created), abs(u), round(created, 2), typeof(title), random() FROM p WHERE id = ?",
  "SELECT upper(name) FROM u WHERE name = lower(?)",
  "SELECT json_extract(coalesce(name, age, 1), '$.a'), name -> 'a', name ->> 'a', json_object('a', json(?)) FROM u WHERE id = ?",
  "SELECT group_concat(title), string_agg(title, ';') FROM p WHERE u = ?",
  "SELECT (SELECT json_group_array(json_array(id, title)) FROM (SELECT * FROM p WHERE u = u.id LIMIT 5)) FROM u",
  "SELECT 1",
];

const LONG = [
  "SELECT hex(zeroblob(100000000))",
  "SELECT name FROM u WHERE name LIKE '%a%a%a%'",
  "SELECT * FROM loud WHERE id = ?",
  "SELECT COUNT(*) FROM p",
  "SELECT strftime(?, 'now')",
  "SELECT changes()",
  "SELECT [JSON_EXTRACT] /* two paths */ (coalesce(name, 1), '$.a', '$.b') FROM u WHERE id = ?",
  "SELECT json_patch(name, ?) FROM u WHERE id = ?",
  `SELECT ${Array(9).fill("json(name)")} FROM u WHERE id = ?`,
  "WITH RECURSIVE r (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r LIMIT 5) SELECT max(i) FROM r",
  "WITH RECURSIVE r (i) AS (SELECT 1 UNION SELECT i + 1 FROM r ORDER BY 1 LIMIT 5) SELECT max(i) FROM r",
  `SELECT ${Array.from({ length: 9 }, (_, at) => `json_group_array(id + ${at})`)} FROM p WHERE u = ?`,
  "SELECT value FROM json_each('[1]')",
  "SELECT * FROM pragma_table_info('u')",
  "PRAGMA user_version",
];

/** Compiles the query, then calls `findInline` twice, as if the query had run twice. */
function isShortQuery(reader: ReaderSession, sql: string, viewIndex: number): boolean {
  try {
    queryJson(reader, sql, [], viewIndex);
  } catch {
    // Missing parameters are expected; the statement only needs to be compiled.
  }
  strictEqual(reader.findInline({ sql }), undefined, "after the first run");
  return reader.findInline({ sql }) !== undefined;
}

function isShortWrite(database: SqlDatabase, sql: string): boolean {
  try {
    database.execute(sql);
  } catch {
    // Missing parameters are expected; the statement only needs to be compiled.
  }
  strictEqual(database.writer.canRunInline({ sql }), false, "after the first run");
  return database.writer.canRunInline({ sql });
}

for (const engine of ENGINE_NAMES) {
  Deno.test(`ReaderSession decides from a query's program whether it can run inline (${engine})`, async () => {
    const database = await SqlDatabase.open();
    for (const sql of SCHEMA) database.execute(sql);
    const reader = await database.openReader({}, engine);
    const { tip } = database.pages;
    for (const sql of SHORT) strictEqual(isShortQuery(reader, sql, tip), true, sql);
    for (const sql of LONG) strictEqual(isShortQuery(reader, sql, tip), false, sql);
    strictEqual(reader.findInline({ sql: SHORT[0]! }), undefined, "an inline query is reported only once");
    reader.close();
  });
}

const SHORT_WRITES = [
  "INSERT INTO u (name, age) VALUES (?, ?)",
  "INSERT INTO u (name, age) VALUES (?, ?), (?, ?) RETURNING id",
  "INSERT INTO w VALUES (?, ?) ON CONFLICT (k) DO UPDATE SET v = excluded.v",
  "INSERT INTO counted (v) VALUES (?)",
  "INSERT OR IGNORE INTO u VALUES (?, ?, ?)",
  "INSERT INTO p (u, title) SELECT id, name FROM u WHERE age = ?",
  "REPLACE INTO w VALUES (?, ?)",
  "UPDATE u SET age = age + 1 WHERE id = ?",
  "UPDATE u SET age = ? WHERE age BETWEEN ? AND ?",
  "DELETE FROM p WHERE u = ?",
  "DELETE FROM u WHERE id = ?",
  "INSERT INTO dated (v) VALUES (?)",
  "INSERT INTO heard VALUES (?)",
  "DELETE FROM counted WHERE id = ?",
];

const LONG_WRITES = [
  "UPDATE heard SET v = ?",
  "DELETE FROM heard WHERE v = ?",
  "UPDATE dated SET v = ?",
  "INSERT INTO u (name) VALUES (upper(trim(?)))",
  "DELETE FROM w",
  "CREATE TABLE x (a)",
  "INSERT INTO f VALUES (?)",
];

for (const engine of ENGINE_NAMES) {
  Deno.test(`WriterSession decides from a write's program whether it can run inline (${engine})`, async () => {
    const database = await SqlDatabase.open();
    await database.reopenWriter(engine);
    const schema = [
      ...SCHEMA,
      "CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT, v)",
      "CREATE TABLE heard (v)",
      "CREATE TABLE dated (id INTEGER PRIMARY KEY, v, at TEXT DEFAULT CURRENT_TIMESTAMP)",
      "CREATE TRIGGER hears AFTER INSERT ON heard BEGIN UPDATE u SET age = new.v; END",
      "CREATE TRIGGER slow AFTER UPDATE ON heard BEGIN SELECT trim(new.v, old.v); END",
      "CREATE TRIGGER indirect AFTER UPDATE ON dated BEGIN UPDATE heard SET v = 1; END",
      `CREATE TRIGGER endless AFTER DELETE ON heard BEGIN
        SELECT (WITH RECURSIVE r (i) AS (SELECT 1 UNION SELECT i + 1 FROM r ORDER BY 1) SELECT max(i) FROM r); END`,
      "CREATE TABLE child (parent REFERENCES counted ON DELETE CASCADE)",
      "CREATE VIRTUAL TABLE f USING fts5 (v)",
    ];
    for (const sql of schema) database.execute(sql);
    for (const sql of SHORT_WRITES) strictEqual(isShortWrite(database, sql), true, sql);
    for (const sql of LONG_WRITES) strictEqual(isShortWrite(database, sql), false, sql);
    const mysql = { sql: "INSERT INTO heard VALUES (1)", options: { hasMysqlRules: true } } as const;
    database.execute("", [], { statements: [{ ...mysql, parameters: [] }] });
    strictEqual(database.writer.canRunInline(mysql, true), false, "a trigger under MySQL's rules");
    const schemaCookie = database.writer.schemaCookie();
    database.execute("CREATE TABLE later (a)");
    notStrictEqual(database.writer.schemaCookie(), schemaCookie);
  });
}

Deno.test("WriterSession does not inline a write that is fast only with foreign keys off", async () => {
  const database = await SqlDatabase.open();
  database.execute("CREATE TABLE a (id INTEGER PRIMARY KEY)");
  database.execute("CREATE TABLE b (a REFERENCES a ON DELETE CASCADE)");
  database.execute("CREATE TRIGGER slow AFTER DELETE ON b BEGIN SELECT trim(old.a); END");
  const sql = "DELETE FROM a WHERE id = 1";
  const client = { foreignKeys: false, lastInsertRowid: 0, changes: 0 };
  for (let run = 0; run < 2; run++) {
    database.execute(sql, [], { client });
    strictEqual(database.writer.canRunInline({ sql }), false);
  }
});

Deno.test("a view that extracts several JSON paths in one call does not run inline", async () => {
  const database = await SqlDatabase.open();
  database.execute("CREATE VIEW paths AS SELECT Json_Extract('[]', '$[0]', '$[1]')");
  const reader = await database.openReader();
  strictEqual(isShortQuery(reader, "SELECT * FROM paths", database.pages.tip), false);
  strictEqual(isShortQuery(reader, "SELECT '[]' ->> 0", database.pages.tip), true);
});

Deno.test("a statement does not run inline if its program or the schema is large", async () => {
  const database = await SqlDatabase.open();
  database.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, v)");
  database.execute(`CREATE TABLE wide (${Array.from({ length: 500 }, (_, i) => `c${i}`).join()})`);
  const reader = await database.openReader();
  const canRunInline = (sql: string) => isShortQuery(reader, sql, database.pages.tip);
  strictEqual(canRunInline(`SELECT ${Array(200).fill("id").join()} FROM t`), true);
  strictEqual(canRunInline("SELECT * FROM wide"), false);
  strictEqual(canRunInline(`SELECT id FROM t WHERE v = '${"x".repeat(1_000)}'`), false);
  database.batch(Array.from({ length: 500 }, (_, i) => `CREATE TABLE t${i} (v)`));
  strictEqual(canRunInline("SELECT id FROM t"), false);
});

Deno.test("ReaderSession runs an inline query only under the schema it was checked with", async () => {
  const database = await SqlDatabase.open();
  database.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)");
  const reader = await database.openReader();
  const sql = "SELECT v FROM t";
  const run = (schemaCookie: number | undefined) =>
    reader.query({
      ...{ sql, parameters: [], schemaCookie, viewIndex: database.pages.tip, deadlineMs: Infinity },
      ...{ format: "json", rowShape: "arrays" },
    });
  const findInline = () => {
    for (let round = 0; round < 2; round++) {
      run(undefined);
      const found = reader.findInline({ sql });
      if (found !== undefined) return found;
    }
  };
  const before = findInline();
  run(before);
  database.execute("CREATE TABLE other (a)");
  throws(() => run(before), { code: "statement_refused" });
  const after = findInline();
  notStrictEqual(after, before);
  run(after);
});
