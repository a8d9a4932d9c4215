import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { QUERY_SCHEMA, QueryGenerator } from "../../../tests/support/generated_queries.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { local } from "../../client/procedures/mod.ts";
import { typeQueries } from "./query_types.ts";
import type { IntegerType } from "./row_interfaces.ts";
import { SchemaCopy } from "./schema_copy.ts";
import { readColumns } from "./table_columns.ts";

async function open(schema: readonly string[], integers: IntegerType = "number") {
  const db = local();
  await db.batch(schema);
  const columns = await readColumns(
    db,
    { integers, unions: true },
    new AbortController().signal,
    assert.fail,
  );
  db.close();
  const copy = await SchemaCopy.open(schema, assert.fail);
  const btrees = copy.btrees(columns);
  const report = { error: (message: string) => assert.fail(message), warn: () => {} };
  const inFile = (text: string) =>
    typeQueries({ path: "q.sql", text }, { copy, columns, btrees, integers }, report);
  const type = (sql: string) => inFile(`-- name: q\n${sql}`)[0]!;
  return { type, inFile, [Symbol.dispose]: () => copy[Symbol.dispose]() };
}

const SCHEMA = [
  "CREATE TABLE user (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, bio TEXT, admin BOOLEAN NOT NULL DEFAULT 0)",
  `CREATE TABLE task (id INTEGER PRIMARY KEY, owner INTEGER NOT NULL REFERENCES user, title TEXT NOT NULL, hours REAL,
    state TEXT NOT NULL DEFAULT 'open' CHECK (state IN ('open', 'done')), file BLOB) STRICT`,
  "CREATE INDEX by_owner ON task (owner, state)",
  "CREATE TABLE tag (task INTEGER, label TEXT, PRIMARY KEY (task, label)) STRICT, WITHOUT ROWID",
  "CREATE VIEW work AS SELECT name, title FROM user LEFT JOIN task ON owner = user.id",
  "CREATE VIRTUAL TABLE search USING fts5(body)",
];
const INT = "number | bigint";
const STATE = '"open" | "done"';

/** Each query, with the types of its columns and of its parameters. */
const CASES: readonly (readonly [string, string, string?])[] = [
  ["SELECT * FROM user WHERE id = :id", "number, string, string | null, number", INT],
  [
    "SELECT title FROM task WHERE id > @id ORDER BY id LIMIT $n OFFSET :m",
    "string",
    `${INT}, ${INT}, ${INT}`,
  ],
  ["SELECT * FROM work WHERE title = :t", "string, string", "string"],
  ["SELECT * FROM work", "string, string | null"],
  ["SELECT name, title FROM user RIGHT JOIN task ON owner = user.id", "string | null, string"],
  ["SELECT user.id, task.title AS id FROM user, task", "string"],
  ["SELECT title, count(*), max(id), total(hours) FROM task", "string | null, number, number | null, number"],
  [
    "SELECT title, max(id), sum(hours) FROM task GROUP BY 1 HAVING count(*) > :n",
    "string, number, number | null",
    INT,
  ],
  [
    "SELECT (SELECT title FROM task), (SELECT count(*) FROM task WHERE owner = user.id) FROM user",
    "string | null, number",
  ],
  ["SELECT name FROM user UNION SELECT hours FROM task", "string | number | null"],
  [
    "SELECT coalesce(bio, name), name || '!', id / 2, 2 / id, bio ->> 'a' FROM user",
    "string, string, number, number | null, string | number | null",
  ],
  [
    "SELECT state, rank() OVER (ORDER BY id), lag(title) OVER (ORDER BY id) FROM task",
    `${STATE}, number, string | null`,
  ],
  ["WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT n FROM c", "number"],
  [
    "SELECT id FROM task WHERE owner IN (:a) AND title IN :b AND state = :c",
    "number",
    `readonly (${INT})[], readonly (string)[], ${STATE}`,
  ],
  [
    "SELECT id FROM task WHERE id IN (:ids) AND hours BETWEEN :a AND :b",
    "number",
    `readonly (${INT})[], number, number`,
  ],
  ["SELECT title FROM work WHERE title NOT IN (:none)", "string | null", "readonly (string)[]"],
  [
    "SELECT id FROM user WHERE (:name IS NULL OR name = :name) AND bio LIKE :bio",
    "number",
    "string | null, string",
  ],
  [
    "SELECT rowid, body, :x FROM search WHERE search MATCH :q",
    "number, SqlValue, SqlValue",
    "SqlParameter, string",
  ],
  [
    "INSERT INTO user VALUES (:id, :name, :bio, :admin)",
    "",
    `${INT}, string, string | null, ${INT} | boolean`,
  ],
  [
    "INSERT INTO task (owner, title, file) VALUES (:o, :t, :f) RETURNING id, title, state",
    `number, string, ${STATE}`,
    `${INT}, string, Uint8Array | Float32Array | null`,
  ],
  [
    "INSERT INTO tag VALUES (:a, :b), (:a, :c) ON CONFLICT DO NOTHING RETURNING *",
    "number, string",
    `${INT}, string, string`,
  ],
  [
    "UPDATE task SET title = coalesce(:t, title), hours = hours + :h WHERE id = :id",
    "",
    `string | null, ${INT}, ${INT}`,
  ],
  ["DELETE FROM user WHERE name = :name RETURNING bio", "string | null", "string"],
  ['-- @column body: string\n-- @param x: "a" | 1\nSELECT body FROM search WHERE :x', "string", '"a" | 1'],
  [
    "SELECT rank() OVER (PARTITION BY owner) FROM task UNION ALL SELECT bio FROM user",
    "string | number | null",
  ],
  ["SELECT title, rank() OVER (PARTITION BY owner) FROM task ORDER BY 2", "string, number"],
  [
    "SELECT id FROM user WHERE :id = 'all' OR id = :id OR :all = TRUE",
    "number",
    `number | string | bigint, ${INT} | boolean`,
  ],
  [
    "UPDATE user SET name = trim(:a), bio = trim(:b), admin = abs(:c)",
    "",
    "string, string | null, NonNullable<SqlParameter>",
  ],
  ["UPDATE user SET name = :a WHERE name IS NOT :a", "", "string"],
  ["UPDATE user SET name = coalesce(:a, trim(:b), name)", "", "string | null, string | null"],
  ["UPDATE user SET name = iif(:a IS NULL, name, :a)", "", "string | null"],
  ["INSERT INTO tag VALUES (1 + 1, 'a') ON CONFLICT DO UPDATE SET task = task + 1 RETURNING task", "number"],
  [
    "SELECT sqlc.narg(a) FROM task WHERE title = sqlc.narg(a) AND id IN (sqlc.slice(('b'))) AND owner IN (?)",
    "string | null",
    `string | null, readonly (${INT})[], ${INT}`,
  ],
  ["UPDATE user SET name = coalesce(sqlc.arg(a), ?, name)", "", "string | null, string | null"],
  ["CALL orders.buy(:input)", "SqlValue, SqlValue", "SqlParameter"],
];

Deno.test("queries get the types of their columns and parameters", async () => {
  using schema = await open(SCHEMA);
  const found = CASES.map(([sql]) => {
    const { columns, parameters } = schema.type(sql);
    return [
      sql,
      [...columns.values()].join(", "),
      ...parameters.size > 0 ? [[...parameters.values()].join(", ")] : [],
    ];
  });
  assert.deepEqual(found, CASES);
});

Deno.test("each positional parameter gets a distinct name from its column", async () => {
  using schema = await open(SCHEMA);
  const expected = {
    "SELECT 1 FROM task t WHERE t.id = ? AND ? < hours AND title LIKE '%' || ? || '%'": "id hours title",
    "SELECT 1 FROM task WHERE id BETWEEN ? AND ? OR id IN (?, ?) OR owner = :id_2": "id id_3 id_4 id_5 id_2",
    "SELECT 1 FROM task WHERE (?2 IS NULL OR title = ?2) AND id = ?1 AND owner = ?": "title title id owner",
    "SELECT 1 FROM task WHERE id = ? OR owner = ?1": "id id",
    "SELECT 1 FROM task WHERE title = sqlc.arg(id) AND id = ? AND owner = ?1": "id id_2 owner",
    "SELECT 1 FROM task WHERE lower(title) = lower(CAST(? AS TEXT)) COLLATE nocase": "title",
    "SELECT 1 FROM task WHERE (hours, id) > (?, ?) LIMIT ? OFFSET ?": "hours id limit offset",
    "SELECT 1 FROM task WHERE title IS NOT DISTINCT FROM ? LIMIT ?, ?": "title offset limit",
    "SELECT ? AS tag, ?, ? FROM task GROUP BY owner HAVING count(*) > ?": "tag param param_2 count",
    'INSERT INTO task ("owner", title) VALUES (?, trim(?)), (1, ?)': "owner title title_2",
    "INSERT INTO user VALUES (?, ?, (SELECT title FROM task WHERE owner = ?), ?)": "id name owner admin",
    "INSERT INTO tag AS t (label, task) SELECT ?, id FROM task WHERE owner = ?": "label owner",
    "REPLACE INTO main.tag VALUES (?, ?) ON CONFLICT DO UPDATE SET label = ?": "task label label_2",
    "UPDATE task SET hours = hours + ?, title = CASE WHEN id = ? THEN ? ELSE '' END": "hours id title",
    "UPDATE task SET (title, hours) = (?, ?), file = coalesce(?, file) WHERE id = ?": "title hours file id",
  };
  const found = Object.keys(expected).map((
    sql,
  ) => [sql, schema.type(sql).uses.map(({ name }) => name).join(" ")]);
  assert.deepEqual(Object.fromEntries(found), expected);
});

Deno.test("sqlc.embed() gives each column its table's name as a prefix", async () => {
  using schema = await open(SCHEMA);
  const expected = {
    "SELECT sqlc.embed(a), ?, sqlc.embed(b) FROM tag a JOIN tag b USING (task)":
      "a.task a.label ? b.task b.label",
    "SELECT SQLC.EMBED(tag), sqlc.embed(tag), * FROM tag":
      "tag.task tag.label tag_2.task tag_2.label task label",
    "WITH c AS (SELECT 1 AS n) SELECT sqlc.embed(c) FROM c UNION SELECT ? ORDER BY 1": "c.n",
    "SELECT sqlc.embed(work) FROM work UNION SELECT sqlc.embed(tag) FROM tag": "work.name work.title",
    "INSERT INTO tag SELECT sqlc.embed(t) FROM tag t RETURNING sqlc.embed(tag)": "tag.task tag.label",
  };
  const found = Object.keys(expected).map((sql) => [sql, [...schema.type(sql).columns.keys()].join(" ")]);
  assert.deepEqual(Object.fromEntries(found), expected);
});

Deno.test("an invalid query's error has its line and column", async () => {
  using schema = await open(SCHEMA);
  const errors = {
    "SELECT 'é' IN (:list) a, :long,\n  titel FROM task": "3:3: no such column: titel",
    'SELECT "titel" FROM task': '2:8: no such column: "titel"',
    "SELECT :long FROM tusk": "2:19: no such table: tusk",
    "UPDATE task SET titel = 1": "2:17: no such column: titel",
    "INSERT INTO task (owner) VALUES (:o)": "2:1: NOT NULL constraint failed: task.title",
    "UPDATE task SET title = NULL": "2:1: NOT NULL constraint failed: task.title",
    "SELECT sqlc.arg('a', 'b')": "2:8: invalid macro",
    "SELECT sqlc.arg(?)": "2:8: invalid macro",
    "SELECT 1 WHERE 1 IN (2, sqlc.slice(a))": "2:25: sqlc.slice() must be the whole list",
    "SELECT sqlc.embed(task), sqlc.arg(a), titel FROM task": "2:39: no such column: titel",
    "SELECT 1, sqlc.embed(tusk) FROM task": "2:11: no such table: tusk",
    "SELECT 1; DELETE FROM task": "2:11: this statement has no name",
    "SELECT 1 WHERE 1 IN (:a) OR :a": "2:29: :a is both a list",
    "SELECT 1 IN (:a)": "2:1: a column that contains a list",
    "SELECT 'open": "2:8: unrecognized token",
    "": "1:1: q has no statement",
    "SELECT 1;\n-- name: delete\nSELECT 1": '3:1: "delete" cannot name a function',
    "-- @column b: string\nSELECT 1 AS a": "2:1: q has no column named b",
    "-- @column a: string }; evil()\nSELECT 1 AS a": "2:1: invalid override",
  };
  for (const [sql, start] of Object.entries(errors)) {
    assert.throws(() => schema.type(sql), ({ message }: Error) => message.startsWith(`q.sql:${start}`), sql);
  }
  const text = "-- it's a file\n-- name: a :one\nSELECT '\n-- name: b\n'\n/* name: c :many */ SELECT 2;;";
  assert.deepEqual(schema.inFile(text).map(({ name }) => name), ["a", "c"]);
});

Deno.test("schema statements in a query file need no name, as in sqlc", async () => {
  using schema = await open(SCHEMA);
  const trigger = "create trigger r after insert on task begin delete from tag; end";
  const text = `PRAGMA foreign_keys = ON; DROP TABLE IF EXISTS user; ${
    SCHEMA.join(";")
  };\n-- name: a\nSELECT 1; ${trigger};`;
  assert.deepEqual(schema.inFile(text).map(({ name }) => name), ["a"]);
  assert.deepEqual(schema.inFile(SCHEMA.join(";")), []);
});

Deno.test("with bigint integers, RETURNING may report a whole REAL as an integer", async () => {
  using schema = await open(SCHEMA, "bigint");
  const { columns } = schema.type("UPDATE task SET hours = 2 RETURNING id, hours, iif(id, hours, NULL)");
  assert.deepEqual([...columns.values()], ["bigint", "number | null", "number | bigint | null"]);
});

/** For a longer search, set TYPES_SEED and TYPES_QUERIES. */
Deno.test("every value of generated queries on generated rows has its column's type", async () => {
  const generator = new QueryGenerator(new SeededRandom(Number(Deno.env.get("TYPES_SEED") ?? 1)));
  using schema = await open(QUERY_SCHEMA, "bigint");
  using db = new DatabaseSync(":memory:");
  db.exec(QUERY_SCHEMA.join(";"));
  const counts = { columns: 0, specific: 0, values: 0 };
  const wrong = new Set<string>();
  for (let left = Number(Deno.env.get("TYPES_QUERIES") ?? 150); left > 0; left--) {
    const sql = generator.statement();
    const { columns } = schema.type(sql);
    counts.columns += columns.size;
    counts.specific += [...columns.values()].filter((type) => type !== "SqlValue").length;
    for (const list of ["", "", "1", "1, 2, 3"]) {
      db.exec(generator.rows().join(";"));
      const statement = db.prepare(sql.replaceAll(":list", list));
      statement.setReadBigInts(true);
      for (const [name, value] of statement.all().flatMap(Object.entries)) {
        const actual = value === null ? "null" : value instanceof Uint8Array ? "Uint8Array" : typeof value;
        const type = columns.get(name)!;
        if (type !== "SqlValue" && !type.includes(actual)) {
          wrong.add(`${name} is ${actual}, not ${type}: ${sql}`);
        }
        counts.values++;
      }
    }
  }
  assert.deepEqual([...wrong].sort((a, b) => a.length - b.length).slice(0, 12), []);
  assert.ok(counts.values > 1_000 && counts.specific > 0.9 * counts.columns, JSON.stringify(counts));
});
