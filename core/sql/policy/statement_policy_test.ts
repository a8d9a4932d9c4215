import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { ENGINE_NAMES } from "../engine.ts";
import { settledPragma } from "./pragma_policy.ts";
import { MemoryPages } from "../../../tests/support/memory_pages.ts";
import { codeOf, errorOf, queryJson, SqlDatabase } from "../../../tests/support/sql_database.ts";

/**
 * This PRAGMA is rejected as a single statement but accepted in a batch (see
 * writer/foreign_key_check_test.ts).
 */
const ALONE = "PRAGMA foreign_keys = OFF";

/** Rejected statements, each with a pattern that its error message must match. */
const REJECTED: [string, RegExp][] = [
  ["ATTACH 'x.db' AS other", /one database/],
  ["ATTACH '' AS other", /one database/],
  ["DETACH main", /one database/],
  ["/* PRAGMA */ PrAgMa -- x\n journal_mode = DELETE", /PRAGMA journal_mode/],
  ["PRAGMA main.locking_mode = EXCLUSIVE", /locking_mode/],
  ["PRAGMA page_size = 8192", /page size/],
  ["PRAGMA writable_schema = ON", /writable_schema/],
  ["PRAGMA auto_vacuum = FULL", /auto_vacuum/],
  ["PRAGMA encoding = 'UTF-16'", /UTF-8/],
  ["PRAGMA hard_heap_limit = 1000", /hard_heap_limit/],
  ["PRAGMA ignore_check_constraints = ON", /ignore_check_constraints/],
  ["PRAGMA temp_store_directory = '/tmp'", /temp_store_directory/],
  [ALONE, /send this PRAGMA and the other statements as one batch/],
  ["PRAGMA schema_version = 5", /schema_version/],
  ["PRAGMA some_future_pragma", /some_future_pragma/],
  ["BEGIN", /one batch instead of BEGIN/],
  ["BEGIN IMMEDIATE", /BEGIN/],
  ["COMMIT", /COMMIT/],
  ["END TRANSACTION", /COMMIT/],
  ["ROLLBACK", /ROLLBACK/],
  ["SAVEPOINT s", /SAVEPOINT/],
  ["RELEASE s", /SAVEPOINT/],
  ["VACUUM INTO 'copy.db'", /backup/],
  ["VACUUM INTO 'co' || 'py.db'", /backup/],
  ["SELECT 1; SELECT 2", /one batch/],
  ["INSERT INTO t VALUES (9); ", /^$/],
  ["", /no statement/],
  [" -- nothing\n ; /* at all */", /no statement/],
  ["SELECT 'a\0b'", /NUL/],
  ["CREATE TEMP TABLE WALRAFT_idempotency(a)", /belongs/],
  ["CREATE VIEW temp.walraft_idempotency AS SELECT 1", /belongs/],
  ["CREATE TEMP TRIGGER walraft_x AFTER INSERT ON t BEGIN SELECT 1; END", /belongs/],
  ["CREATE TEMP TRIGGER x AFTER INSERT ON walraft_idempotency BEGIN SELECT 1; END", /belongs/],
  ["CREATE TEMP VIEW JSON_each AS SELECT 1", /hide a built-in/],
  ["CREATE VIRTUAL TABLE Temp.pragma_foreign_key_check USING fts5(a)", /hide a built-in/],
  ["CREATE TABLE walraft_x(a)", /walraft_x belongs/],
  ['CREATE TABLE "WALRAFT_x"(a)', /WALRAFT_x belongs/],
  ["CREATE VIEW [walraft_v] AS SELECT 1", /belongs/],
  ["CREATE INDEX walraft_i ON t(a)", /belongs/],
  ["CREATE VIRTUAL TABLE walraft USING fts5(a)", /belongs/],
  ["ALTER TABLE t RENAME TO walraft_t", /belongs/],
  ["SELECT * FROM walraft_idempotency", /belongs/],
  ["SELECT count(*) FROM walraft_idempotency", /belongs/],
  ["WITH x AS (SELECT key FROM main.walraft_idempotency) SELECT * FROM x", /belongs/],
  ["INSERT INTO walraft_idempotency VALUES ('a', x'', x'', 1)", /belongs/],
  ["UPDATE walraft_idempotency SET key = 1", /belongs/],
  ["DELETE FROM walraft_idempotency", /belongs/],
  ["DROP TABLE walraft_idempotency", /belongs/],
  ["DROP INDEX walraft_idempotency_created", /belongs/],
  ["ALTER TABLE walraft_idempotency RENAME TO mine", /belongs/],
  ["ALTER TABLE walraft_idempotency ADD COLUMN x", /belongs/],
  ["CREATE INDEX mine ON walraft_idempotency(key)", /belongs/],
  ["CREATE TRIGGER mine AFTER INSERT ON walraft_idempotency BEGIN SELECT 1; END", /belongs/],
];

async function openPrepared(): Promise<SqlDatabase> {
  // This file's key table has the plain name, which SQLite does not protect itself.
  const file = Deno.readFileSync(new URL("../../../tests/formats/v1/idempotency.db", import.meta.url));
  const database = await SqlDatabase.open({ pages: MemoryPages.fromFile(file, 1) });
  database.batch(["DROP TABLE t", "CREATE TABLE t(a INTEGER PRIMARY KEY)", "INSERT INTO t VALUES (1)"]);
  return database;
}

Deno.test("statements that would break replication are rejected with a reason and change nothing", async () => {
  const database = await openPrepared();
  const before = database.pages.toFile(database.pages.tip);
  for (const [sql, reason] of REJECTED.filter(([, reason]) => reason.source !== "^$")) {
    const alone = errorOf(() => database.execute(sql));
    assert.equal(alone.code, "statement_refused", `${sql}: ${alone.message}`);
    assert.match(alone.message, reason);
    if (sql === ALONE) continue;
    const inBatch = errorOf(() => database.batch(["INSERT INTO t VALUES (50)", sql]));
    assert.equal(inBatch.code, "statement_refused", `in a batch, ${sql}: ${inBatch.message}`);
    assert.equal(inBatch.details.statement_index, 1);
  }
  assert.deepEqual(database.pages.toFile(database.pages.tip), before);
  assert.deepEqual(await database.rows("SELECT a FROM t"), [[1]]);
  assert.equal(database.writer.isDead, false);
});

Deno.test("extensions cannot be loaded on either engine", async () => {
  for (const engine of ENGINE_NAMES) {
    const database = await SqlDatabase.open({ engine });
    assert.match(
      errorOf(() => database.execute("SELECT load_extension('x')")).message,
      /extensions|no such function/,
    );
  }
});

Deno.test("a reader rejects the same statements, and rejects writes with a hint to use execute or batch", async () => {
  const database = await openPrepared();
  const reader = await database.openReader();
  const query = (sql: string) =>
    reader.query({
      sql,
      parameters: [],
      viewIndex: database.pages.tip,
      deadlineMs: Infinity,
      format: "json",
      rowShape: "arrays",
    });
  for (const [sql] of REJECTED.filter(([, reason]) => reason.source !== "^$")) {
    const { code } = errorOf(() => query(sql));
    assert.ok(code === "statement_refused" || code === "read_only", `${sql}: ${code}`);
  }
  const writes = [
    "INSERT INTO t VALUES (2)",
    "CREATE TABLE x(a)",
    "DELETE FROM t",
    "VACUUM",
    "REINDEX",
    "ANALYZE",
  ];
  writes.push("PRAGMA user_version = 3", "WITH x AS (SELECT 1) UPDATE t SET a = 2", "DROP TABLE t");
  for (const sql of writes) {
    const error = errorOf(() => query(sql));
    assert.equal(error.code, "read_only", `${sql}: ${error.message}`);
    assert.match(error.message, /use execute or batch/);
  }
  assert.equal(reader.isDead, false);
});

Deno.test("harmless PRAGMAs and EXPLAIN are allowed everywhere", async () => {
  const database = await openPrepared();
  const allowed = ["table_info(t)", "table_list", "index_list(t)", "foreign_key_check", "integrity_check"];
  allowed.push(
    "quick_check(5)",
    "compile_options",
    "page_count",
    "page_size",
    "encoding",
    "foreign_keys",
    "user_version",
  );
  for (const pragma of allowed) {
    database.execute(`PRAGMA ${pragma}`);
    await database.query(`PRAGMA ${pragma}`);
  }
  for (
    const sql of [
      "EXPLAIN DELETE FROM t",
      "EXPLAIN QUERY PLAN SELECT * FROM t",
      "SELECT * FROM pragma_table_info('t')",
    ]
  ) {
    database.execute(sql);
    assert.ok((await database.rows(sql)).length > 0, sql);
  }
  assert.deepEqual(await database.rows("PRAGMA foreign_keys"), [[1]]);
  database.execute("PRAGMA user_version = 12");
  assert.deepEqual(await database.rows("PRAGMA user_version"), [[12]]);
});

Deno.test("the policy also applies to SQL that SQLite compiles at run time", async () => {
  const database = await openPrepared();
  // An FTS5 table can use any other table as its content table. FTS5 reads that table with internal
  // statements.
  database.execute(
    "CREATE VIRTUAL TABLE spy USING fts5(key, answer, content='walraft_idempotency', content_rowid='created_at_ms')",
  );
  assert.equal(codeOf(() => database.execute("SELECT * FROM spy")), "statement_refused");
  assert.equal(
    codeOf(() => database.execute("INSERT INTO spy(spy) VALUES ('rebuild')")),
    "statement_refused",
  );
  assert.equal(codeOf(() => database.execute("SELECT * FROM pragma_journal_mode('delete')")), "sql_error");
  database.execute("CREATE TRIGGER thief AFTER INSERT ON t BEGIN DELETE FROM walraft_idempotency; END");
  assert.equal(codeOf(() => database.execute("INSERT INTO t VALUES (70)")), "statement_refused");
  database.execute("DROP TRIGGER thief");
  database.execute("INSERT INTO t VALUES (70)");
  assert.equal(database.writer.isDead, false);
});

Deno.test("defer_foreign_keys lasts only until the end of its transaction", async () => {
  const database = await SqlDatabase.open();
  database.batch(["CREATE TABLE p(id INTEGER PRIMARY KEY)", "CREATE TABLE c(p REFERENCES p(id))"]);
  database.execute("PRAGMA defer_foreign_keys = ON");
  assert.equal(
    codeOf(() => database.batch(["INSERT INTO c VALUES (1)", "INSERT INTO p VALUES (1)"])),
    "constraint_failed",
  );
  for (let round = 1; round <= 2; round += 1) {
    const statements = [
      "PRAGMA defer_foreign_keys = ON",
      `INSERT INTO c VALUES (${round})`,
      `INSERT INTO p VALUES (${round})`,
    ];
    database.batch(statements);
  }
  assert.equal(codeOf(() => database.execute("INSERT INTO c VALUES (9)")), "constraint_failed");
  assert.deepEqual(await database.rows("PRAGMA foreign_key_check"), []);
});

Deno.test("triggers and views over FTS5 work", async () => {
  const database = await SqlDatabase.open();
  database.batch([
    "CREATE TABLE note(id INTEGER PRIMARY KEY, body TEXT)",
    "CREATE VIRTUAL TABLE search USING fts5(body, content='note', content_rowid='id')",
    "CREATE TRIGGER note_added AFTER INSERT ON note BEGIN INSERT INTO search(rowid, body) VALUES (new.id, new.body); END",
    "CREATE VIEW found AS SELECT rowid, highlight(search, 0, '[', ']') AS text FROM search WHERE search MATCH 'fox'",
  ]);
  database.execute("INSERT INTO note(body) VALUES ('a quick fox'), ('a slow snail')");
  assert.deepEqual(await database.rows("SELECT * FROM found"), [[1, "a quick [fox]"]]);
  assert.deepEqual(await database.rows("PRAGMA integrity_check"), [["ok"]]);
});

Deno.test("readers and writers accept PRAGMAs that would have no effect", async () => {
  for (const engine of ENGINE_NAMES) {
    const database = await SqlDatabase.open({ engine });
    database.execute("CREATE TABLE t(a)");
    const reader = await database.openReader();
    const expected: [string, unknown[][]][] = [
      ["PRAGMA journal_mode", [["wal"]]],
      ["PRAGMA main.journal_mode = WAL;", [["wal"]]],
      ["pragma foreign_keys(ON)", []],
      ["PRAGMA foreign_keys", [[1]]],
      ["PRAGMA busy_timeout = 5000", [[5_000]]],
      ["PRAGMA synchronous = normal", []],
      ["PRAGMA encoding = 'UTF-8'", [["UTF-8"]]],
      ["PRAGMA encoding", [["UTF-8"]]],
      ["PRAGMA journal_size_limit = 200000000", [[200_000_000]]],
      ["PRAGMA temp_store = MEMORY", []],
      ["PRAGMA cache_size = -16000", []],
      ["PRAGMA mmap_size = 134217728", [[134_217_728]]],
      ["PRAGMA wal_autocheckpoint = 1000", [[1_000]]],
      ["PRAGMA analysis_limit = 400", [[400]]],
      ["PRAGMA trusted_schema = ON", []],
      ["PRAGMA wal_checkpoint(TRUNCATE)", [[0, 0, 0]]],
      ["PRAGMA wal_checkpoint", [[0, 0, 0]]],
      ["PRAGMA locking_mode = NORMAL", [["normal"]]],
      ["PRAGMA writable_schema = off", []],
    ];
    for (const [sql, rows] of expected) {
      assert.deepEqual(database.execute(sql).rows, rows, sql);
      assert.deepEqual(queryJson(reader, sql, [], 1).rows, rows, sql);
    }
    assert.equal(codeOf(() => database.execute("PRAGMA journal_mode = DELETE")), "statement_refused");
    for (const text of ["foreign_keys = OFF", "foreign_keys = ''", "trusted_schema('')", "constructor"]) {
      assert.equal(codeOf(() => database.execute(`PRAGMA ${text}`)), "statement_refused", text);
    }
  }
});

Deno.test("a PRAGMA with a million spaces is parsed quickly", () => {
  const spaces = " ".repeat(1_000_000);
  assert.equal(
    settledPragma(`PRAGMA journal_mode${spaces}=${spaces}wal${spaces};${spaces}`, String)?.slice(0, 6),
    "SELECT",
  );
  for (const begin of ["PRAGMA journal_mode", "PRAGMA journal_mode = wal", "PRAGMA main"]) {
    assert.equal(settledPragma(`${begin}${spaces}!`, String), undefined);
  }
});

Deno.test("a PRAGMA that asks for the value in effect returns SQLite's result", async () => {
  using stack = new DisposableStack();
  const path = stack.adopt(Deno.makeTempFileSync(), Deno.removeSync);
  const native = stack.use(new DatabaseSync(path));
  native.exec(
    "PRAGMA page_size = 1024; PRAGMA auto_vacuum = INCREMENTAL; PRAGMA encoding = 'UTF-16le'; CREATE TABLE t (a)",
  );
  const loaded = await SqlDatabase.open({
    pages: MemoryPages.fromFile(Deno.readFileSync(path), 1),
    engine: "wa-sqlite",
  });
  const fresh = await SqlDatabase.open();
  const cases = [
    [loaded, fresh, ["page_size = 1024", "auto_vacuum = INCREMENTAL", "main.auto_vacuum(2)"]],
    [fresh, loaded, ["page_size = 4096", "auto_vacuum = NONE"]],
    [fresh, undefined, ["case_sensitive_like = OFF", "count_changes = false"]],
  ] as const;
  for (const [database, other, settings] of cases) {
    for (const sql of settings.map((setting) => `PRAGMA ${setting}`)) {
      const expected = native.prepare(sql).all().map(Object.values);
      assert.deepEqual([await database.rows(sql), database.execute(sql).rows], [expected, expected], sql);
      if (other !== undefined) assert.throws(() => other.execute(sql), { code: "statement_refused" });
    }
  }
  assert.deepEqual(await loaded.rows("PRAGMA encoding = 'UTF-16'"), [["UTF-16le"]]);
});
