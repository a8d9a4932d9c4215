import { deepEqual, equal, throws } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";
import { isOneRowInsert } from "../../sql_text/partial_writes.ts";
import { ENGINE_NAMES } from "../engine.ts";
import { SqlSession } from "../sql_session.ts";

const SCHEMA = [
  "CREATE TABLE Typed (id INTEGER PRIMARY KEY, n INTEGER) /* ) */ Strict",
  "CREATE TABLE plain (id INTEGER PRIMARY KEY, n)",
  "CREATE TABLE lenient (id INTEGER PRIMARY KEY ON CONFLICT REPLACE)",
  "CREATE TABLE source (kind, list, n)",
  "CREATE INDEX kinds ON source (kind)",
  "CREATE TABLE sums (n)",
  "CREATE TABLE copied (n)",
  "CREATE TABLE keyed (n)",
  "CREATE TRIGGER copy AFTER INSERT ON copied BEGIN INSERT INTO typed (n) SELECT new.n; END",
  "CREATE TRIGGER key AFTER INSERT ON keyed BEGIN REPLACE INTO plain VALUES (new.n, 0); END",
  "INSERT INTO typed (n) VALUES (10), (20), (15)",
  "INSERT INTO plain VALUES (1, 5), (2, 'x')",
  "INSERT INTO source VALUES (1, '[1]', 1), (2, '[', 9223372036854775807), (2, '[2]', 5)",
];
const TABLES = ["typed", "plain", "lenient", "source", "sums", "copied", "keyed"];
const STATE = `SELECT * FROM (${
  TABLES.map((name) => `SELECT '${name}', rowid FROM ${name}`).join(" UNION ALL ")
}
  UNION ALL SELECT id, n FROM typed UNION ALL SELECT id, n FROM plain)`;

/** wa-sqlite lacks `median`. */
const REASONS =
  /datatype|cannot store|overflow|malformed|not numeric|BLOB|ntile|fts5: syntax|function: median/;

/** Each case has the statements that prepare it, and one that fails after its first row. */
const FAILURES = [
  ["UPDATE typed SET n = n * 1.5"],
  ["UPDATE typed SET n = n * 1.5 RETURNING n"],
  ["INSERT OR IGNORE INTO typed VALUES (7, 1), (8, 'x') -- not OR FAIL"],
  ["WITH v (n) AS (VALUES (1), ('x')) INSERT INTO copied SELECT n FROM v"],
  ["INSERT INTO plain VALUES (7, 1), ('x', 1) ON CONFLICT DO UPDATE SET n = 2"],
  ["REPLACE INTO plain SELECT n, 0 FROM plain"],
  ["UPDATE OR REPLACE plain SET id = n"],
  ["INSERT INTO lenient VALUES (1), ('x')"],
  ["INSERT INTO keyed VALUES ('x')"],
  ["INSERT INTO sums SELECT sum(n) FROM source GROUP BY kind"],
  ["INSERT OR IGNORE INTO plain (n) SELECT value FROM source, json_each(list)"],
  ["UPDATE plain SET n = (SELECT count(*) FROM JSON_TREE(plain.n))"],
  ["UPDATE source SET n = (SELECT median(n) FROM plain WHERE id = kind)"],
  ["INSERT INTO sums SELECT json_group_array(iif(id = 2, x'ff01', 1)) FROM plain GROUP BY id"],
  ["UPDATE plain SET n = iif(id = 1, 9, (SELECT 1 FROM source LIMIT 1 OFFSET 1.5))"],
  ["INSERT INTO sums SELECT (SELECT ntile(2 - id) OVER () FROM source) FROM plain"],
  ["INSERT OR FAIL INTO typed (n) VALUES (1), ('x')"],
  ["UPDATE OR FAIL typed SET n = n * 1.5"],
  [
    "CREATE TRIGGER summary AFTER INSERT ON sums BEGIN UPDATE source SET n = (SELECT median(n) FROM plain); END",
    "INSERT INTO sums VALUES (1)",
  ],
  [
    "CREATE VIRTUAL TABLE note USING fts5 (body)",
    "UPDATE source SET n = (SELECT count(*) FROM note(iif(kind = 1, 'c', 'c++')))",
  ],
  [
    "CREATE VIEW counts AS SELECT id, (SELECT count(*) FROM json_each(n)) AS n FROM plain",
    "UPDATE source SET n = (SELECT n + 7 FROM counts WHERE id = kind)",
  ],
];

const INDEXED = [
  "CREATE TABLE t (n INTEGER) STRICT",
  "CREATE VIRTUAL TABLE words USING fts5 (n)",
  "CREATE TRIGGER added AFTER INSERT ON t BEGIN INSERT INTO words (rowid, n) VALUES (new.rowid, new.n); END",
  "CREATE TRIGGER changed AFTER UPDATE ON t BEGIN UPDATE words SET n = new.n WHERE rowid = new.rowid; END",
];

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: a failed statement in a transaction changes nothing, even if SQLite expected no error`, async () => {
    for (const statements of FAILURES) {
      const database = await SqlDatabase.open({ engine });
      database.batch([...SCHEMA, ...statements.slice(0, -1)]);
      const state = async () => [await database.rows(STATE), await database.rows("SELECT n FROM source")];
      const before = await state();
      database.inside("UPDATE source SET n = n");
      throws(() => database.inside(statements.at(-1)!), REASONS);
      database.commitTransaction();
      deepEqual(await state(), before, statements.at(-1));
    }
  });

  Deno.test(`${engine}: a STRICT table is protected from its creation, and again after its drop is undone`, async () => {
    for (const temporary of ["", "TEMP"]) {
      const database = await SqlDatabase.open({ engine });
      database.batch(["CREATE TABLE counts (n)"]);
      const write = "INSERT INTO counts VALUES (NULL)";
      const attempt = (): void => {
        throws(() => database.inside("INSERT INTO t VALUES (1), ('x')"), /cannot store/);
        database.inside("INSERT INTO counts SELECT count(*) FROM t");
      };
      database.inside(write, `CREATE ${temporary} TABLE t (n INTEGER) STRICT`);
      attempt();
      database.inside("SAVEPOINT s", "DROP TABLE t", write, "ROLLBACK TO s");
      attempt();
      database.commitTransaction();
      deepEqual(await database.rows("SELECT n FROM counts WHERE n NOT NULL"), [[0], [0]]);
    }
  });

  Deno.test(`${engine}: FAIL keeps the earlier rows of a STRICT table, as in SQLite`, async () => {
    const database = await SqlDatabase.open({ engine });
    database.batch([
      "CREATE TABLE t (n INTEGER CHECK (n <> 4)) STRICT",
      "CREATE TABLE u (n INTEGER UNIQUE ON CONFLICT FAIL) STRICT",
    ]);
    const failures = [
      "INSERT OR FAIL INTO t VALUES (2), (3), (4)",
      "UPDATE OR FAIL t SET n = n + 1",
      "INSERT INTO u VALUES (1), (1)",
    ];
    for (const sql of failures) throws(() => database.inside(sql));
    database.commitTransaction();
    deepEqual(await database.rows("SELECT n FROM t UNION ALL SELECT n FROM u"), [[3], [3], [1]]);
  });

  Deno.test(`${engine}: the savepoint keeps changes(), although it makes a full-text index write`, async () => {
    const database = await SqlDatabase.open({ engine });
    database.batch([
      "CREATE TABLE t (n INTEGER) STRICT",
      "CREATE TABLE log (n INTEGER) STRICT",
      "CREATE VIRTUAL TABLE words USING fts5 (n)",
      "CREATE TRIGGER indexed AFTER INSERT ON t BEGIN INSERT INTO words VALUES (new.n); END",
    ]);
    for (const table of ["t", "words"]) {
      database.inside(`INSERT INTO ${table} VALUES (1), (2), (3)`, "INSERT INTO log VALUES (changes())");
    }
    deepEqual(database.inside("SELECT n FROM log").rows, [[3], [3]]);
  });

  Deno.test(`${engine}: total_changes() is SQLite's after writes to a full-text index`, async () => {
    const database = await SqlDatabase.open({ engine });
    database.batch(INDEXED);
    using native = new DatabaseSync(":memory:");
    native.exec([...INDEXED, "BEGIN"].join(";"));
    const nativeTotal = (): number => native.prepare("SELECT total_changes() AS n").get()!.n as number;
    const before = nativeTotal();
    const writes = [
      "INSERT INTO t VALUES (1)",
      "INSERT INTO t VALUES (2), (3)",
      "UPDATE t SET n = n + 1",
      "REPLACE INTO words (rowid, n) VALUES (8, 8), (9, 9)",
      "DELETE FROM words WHERE words MATCH '8'",
    ];
    for (const sql of writes) {
      native.exec(sql);
      database.inside(sql);
      deepEqual(database.inside("SELECT total_changes()").rows, [[nativeTotal() - before]], sql);
    }
  });

  Deno.test(`${engine}: a failed statement that also writes to a full-text index changes nothing`, async () => {
    const failures = [
      ["INSERT OR IGNORE INTO t VALUES (7), ('x')"],
      ["UPDATE OR IGNORE t SET n = n * 1.5"],
      ["REPLACE INTO words (rowid, n) VALUES (1, 7), ('x', 8)"],
      ["INSERT OR IGNORE INTO words SELECT key FROM t, json_each(iif(n = 2, '[1]', '['))"],
      ["CREATE TEMP TABLE words (n INTEGER) STRICT", "INSERT INTO words VALUES (7), ('x')"],
    ];
    for (const statements of failures) {
      const database = await SqlDatabase.open({ engine });
      database.batch(INDEXED);
      database.inside("INSERT INTO t VALUES (2), (3)", ...statements.slice(0, -1));
      const state = () => database.inside("SELECT n FROM t UNION ALL SELECT n FROM words").rows;
      const before = state();
      throws(() => database.inside(statements.at(-1)!), /datatype|cannot store|malformed/);
      deepEqual(state(), before, statements.at(-1));
    }
  });

  Deno.test(`${engine}: a row that exceeds the size limit does not remove the row that it would replace`, async () => {
    for (const [clause, verb] of [["ON CONFLICT REPLACE", "INSERT"], ["", "REPLACE"]]) {
      const database = await SqlDatabase.open({ engine, limits: { valueBytesMax: 1_000 } });
      database.batch([`CREATE TABLE t (k UNIQUE ${clause}, a, b)`, "INSERT INTO t VALUES (1, 2, 3)"]);
      const large = `'${"x".repeat(600)}'`;
      throws(() => database.inside(`${verb} INTO t VALUES (1, ${large}, ${large})`), /too big/);
      // SQLite 3.55 rolls back the whole transaction if it cannot undo the statement alone.
      if (database.writer.hasTransaction) database.commitTransaction();
      deepEqual(await database.rows("SELECT * FROM t"), [[1, 2, 3]]);
    }
  });
}

Deno.test("isOneRowInsert() accepts only a statement that it has read completely", () => {
  const accepted = ["INSERT INTO main.t (a, b) VALUES (?, (1));", "insert or ignore into t values ('), (')"];
  for (const sql of accepted) equal(isOneRowInsert(sql), true, sql);
  const rejected = [
    "INSERT INTO t VALUES (1), (2)",
    "INSERT INTO t VALUES (1) UNION ALL SELECT 2",
    "INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 1",
    "INSERT INTO t (a) SELECT (1)",
    "INSERT OR REPLACE INTO t VALUES (1)",
    "UPDATE t SET a = 1",
  ];
  for (const sql of rejected) equal(isOneRowInsert(sql), false, sql);
});

Deno.test("on SQLite 3.53, only a plain one-row insert needs no savepoint", async () => {
  const database = await SqlDatabase.open({ engine: "wa-sqlite" });
  database.batch(SCHEMA);
  const { internal } = SqlSession.prototype;
  using _ = { [Symbol.dispose]: () => SqlSession.prototype.internal = internal };
  let count = 0;
  SqlSession.prototype.internal = function (...given) {
    count++;
    return internal.apply(this, given) as never;
  };
  const counts = ["plain", "typed", "lenient", "copied"].map((table) => {
    count = 0;
    database.inside(`INSERT INTO ${table} (rowid) VALUES (9)`);
    return count;
  });
  deepEqual(counts.slice(1), [0, 2, 2]);
});
