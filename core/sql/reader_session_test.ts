import assert from "node:assert/strict";
import { decode } from "@msgpack/msgpack";
import { NodeError } from "../base/errors.ts";
import { LIMITS } from "../base/limits.ts";
import { MemoryPages } from "../../tests/support/memory_pages.ts";
import { errorOf, queryJson, SqlDatabase } from "../../tests/support/sql_database.ts";
import { ENGINE_NAMES } from "./engine.ts";
import type { ReaderSession } from "./reader_session.ts";

/** Creates the table at index 1 and adds row n at index n + 1. */
async function openWithHistory(rows: number, pages = new MemoryPages()): Promise<SqlDatabase> {
  const database = await SqlDatabase.open({ pages });
  database.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v TEXT)");
  for (let row = 1; row <= rows; row += 1) database.execute("INSERT INTO t(v) VALUES (?)", [`v${row}`]);
  return database;
}

const count = (reader: ReaderSession, index: number) =>
  queryJson(reader, "SELECT count(*) FROM t", [], index).rows![0]![0];

Deno.test("a reader moves forward and backward between views and sees each one unchanged (promise 2)", async () => {
  const database = await openWithHistory(40);
  const reader = await database.openReader();
  for (const index of [41, 1, 20, 20, 20, 5, 41, 40, 2]) {
    assert.equal(count(reader, index), index - 1);
    assert.deepEqual(queryJson(reader, "PRAGMA integrity_check", [], index).rows, [["ok"]]);
  }
});

Deno.test("a view is unaffected by later writes", async () => {
  const database = await openWithHistory(3);
  const reader = await database.openReader();
  assert.equal(count(reader, 4), 3);
  database.execute("DELETE FROM t");
  database.execute("DROP TABLE t");
  assert.equal(count(reader, 4), 3);
  assert.equal(errorOf(() => count(reader, 6)).code, "sql_error");
  assert.equal(count(reader, 5), 0);
});

Deno.test("the schema and a cached statement's columns follow the view", async () => {
  const database = await openWithHistory(1);
  database.execute("ALTER TABLE t ADD COLUMN extra DEFAULT 7");
  database.execute("CREATE TABLE other(x)");
  const reader = await database.openReader();
  const columns = (index: number) => queryJson(reader, "SELECT * FROM t", [], index).columns;
  for (const index of [2, 3, 2, 4, 2]) {
    assert.deepEqual(columns(index), index === 2 ? ["id", "v"] : ["id", "v", "extra"]);
  }
  assert.equal(errorOf(() => queryJson(reader, "SELECT * FROM other", [], 3)).code, "sql_error");
  assert.deepEqual(queryJson(reader, "SELECT * FROM other", [], 4).rows, []);
});

for (const engine of ENGINE_NAMES) {
  Deno.test(`statements compile against their view's schema, regardless of the one loaded before: ${engine}`, async () => {
    const database = await SqlDatabase.open();
    database.batch(["CREATE TABLE t(a)", "CREATE TABLE wide(a, b)", "INSERT INTO t VALUES (1)"]);
    database.batch(["ALTER TABLE t ADD COLUMN b DEFAULT 2", "CREATE TABLE new(a UNIQUE REFERENCES t)"]);
    const reader = await database.openReader({}, engine);
    const ask = (sql: string, index: number): unknown => {
      try {
        return queryJson(reader, sql, [], index).rows;
      } catch (error) {
        return (error as NodeError).code;
      }
    };
    const responses: [sql: string, atFirst: unknown, later: unknown][] = [
      ["SELECT * FROM t UNION ALL SELECT * FROM wide", "sql_error", [[1, 2]]],
      ["SELECT a FROM t UNION ALL SELECT * FROM t", [[1], [1]], "sql_error"],
      ["SELECT * FROM t ORDER BY 2", "sql_error", [[1, 2]]],
      ["PRAGMA index_list(new)", [], [[0, "sqlite_autoindex_new_1", 1, "u", 0]]],
      ["PRAGMA foreign_key_list(new)", [], [[0, 0, "t", "a", null, "NO ACTION", "NO ACTION", "NONE"]]],
      ["EXPLAIN SELECT * FROM t ORDER BY 2 LIMIT 0", "sql_error", "rows"],
    ];
    for (const [sql, atFirst, later] of responses) {
      // Repeat some indexes, because a second query on the same view leaves a transaction open.
      for (const index of [1, 1, 2, 2, 1, 2]) {
        const response = ask(sql, index);
        const expected = index === 1 ? atFirst : later;
        assert.deepEqual(expected === "rows" && Array.isArray(response) ? "rows" : response, expected, sql);
      }
    }
  });
}

Deno.test("a view of a database without pages is an empty database", async () => {
  const database = await SqlDatabase.open();
  const reader = await database.openReader();
  assert.deepEqual(queryJson(reader, "SELECT count(*) FROM sqlite_schema", [], 0).rows, [[0]]);
  database.execute("CREATE TABLE t(a)");
  assert.deepEqual(queryJson(reader, "SELECT count(*) FROM sqlite_schema", [], 1).rows, [[1]]);
  assert.deepEqual(queryJson(reader, "SELECT count(*) FROM sqlite_schema", [], 0).rows, [[0]]);
  assert.deepEqual(queryJson(reader, "SELECT count(*) FROM sqlite_schema", [], 1).rows, [[1]]);
});

Deno.test("every page size works, including long values in overflow pages", async () => {
  for (const pageSize of [512, 1024, 8192, 65_536]) {
    const database = await openWithHistory(2, new MemoryPages(pageSize));
    const long = "0123456789".repeat(30_000);
    database.execute("INSERT INTO t(v) VALUES (?)", [long]);
    const reader = await database.openReader();
    assert.deepEqual(queryJson(reader, "PRAGMA page_size", [], 4).rows, [[pageSize]]);
    assert.deepEqual(queryJson(reader, "SELECT v FROM t WHERE id = 3", [], 4).rows, [[long]]);
    assert.deepEqual(queryJson(reader, "PRAGMA integrity_check", [], 4).rows, [["ok"]]);
    assert.equal(count(reader, 3), 2);
  }
});

Deno.test("repeated queries on one view use cached pages, and moving to another view rereads them", async () => {
  const database = await openWithHistory(5);
  const reader = await database.openReader();
  for (let round = 0; round < 3; round += 1) count(reader, 6);
  const before = database.pages.reads;
  for (let round = 0; round < 50; round += 1) count(reader, 6);
  assert.equal(database.pages.reads, before);
  count(reader, 5);
  assert.ok(database.pages.reads > before);
});

Deno.test("a query supports each result format and row shape", async () => {
  const database = await openWithHistory(1);
  const reader = await database.openReader();
  const sql = "SELECT id, v, id, NULL AS n, 2.0 AS r FROM t UNION ALL SELECT 2.5, x'01', 1, NULL, 1";
  assert.deepEqual(queryJson(reader, sql, [], 2), {
    columns: ["id", "v", "id", "n", "r"],
    types: ["INTEGER", "TEXT", "INTEGER", null, null],
    rows: [[1, "v1", 1, null, 2], [2.5, { base64: "AQ==" }, 1, null, 1]],
  });
  const objects = queryJson(reader, sql, [], 2, "objects");
  assert.deepEqual(objects.columns, ["id", "v", "id_2", "n", "r"]);
  assert.deepEqual(objects.rows![0], { id: 1, v: "v1", id_2: 1, n: null, r: 2 } as unknown);
  for (const rowShape of ["arrays", "objects"] as const) {
    const { fields } = reader.query({
      sql,
      parameters: [],
      viewIndex: 2,
      deadlineMs: Infinity,
      format: "msgpack",
      rowShape,
    });
    const response = decode(Uint8Array.of(0x80 | fields.count, ...fields.bytes)) as { rows: unknown[] };
    const expected = rowShape === "arrays"
      ? [2.5, Uint8Array.of(1), 1, null, 1]
      : { id: 2.5, v: Uint8Array.of(1), id_2: 1, n: null, r: 1 };
    assert.deepEqual(response.rows[1], expected);
  }
});

Deno.test("parameters bind by position and by name, and every binding error is a parameter_mismatch", async () => {
  const database = await openWithHistory(1);
  const one = async (sql: string, parameters: Parameters<typeof queryJson>[2]) =>
    (await database.rows(sql, parameters))[0];
  assert.deepEqual(await one("SELECT ?, ?2, ?", [1, true, 2.5]), [1, 1, 2.5]);
  assert.deepEqual(await one("SELECT :a, @b, $c, :a", { a: 1, "@b": "two", c: null }), [1, "two", null, 1]);
  assert.deepEqual(await one("SELECT typeof(?), typeof(?), typeof(?)", [3, { real: 3 }, -0]), [
    "integer",
    "real",
    "real",
  ]);
  assert.deepEqual(await one("SELECT ? = 9223372036854775807", [2n ** 63n - 1n]), [1]);
  const wrong: [string, Parameters<typeof queryJson>[2], RegExp][] = [
    ["SELECT ?", [], /1 parameters, 0 values/],
    ["SELECT ?", [1, 2], /1 parameters, 2 values/],
    ["SELECT :a", { b: 1 }, /no value was given for :a/],
    ["SELECT :a", { a: 1, b: 2 }, /no parameter b/],
    ["SELECT ?", { a: 1 }, /has no name/],
    ["SELECT ?", [NaN], /NaN/],
    ["SELECT ?", [2n ** 63n], /64 bits/],
  ];
  for (const [sql, parameters, message] of wrong) {
    await assert.rejects(
      database.query(sql, parameters),
      (error: NodeError) => error.code === "parameter_mismatch" && message.test(error.message),
    );
  }
});

Deno.test("timeouts, cancellation, and row and byte limits each stop a query with a specific error", async () => {
  const database = await openWithHistory(5);
  const reader = await database.openReader({ resultRowsMax: 3, resultBytesMax: 2_000 });
  const endless = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) SELECT max(i) FROM c";
  const run = (sql: string, deadlineMs = Infinity) => () =>
    reader.query({ sql, parameters: [], viewIndex: 6, deadlineMs, format: "json", rowShape: "arrays" });
  database.clock.stepMs = 1;
  assert.equal(errorOf(run(endless, database.clock.nowMs() + 20)).code, "statement_timeout");
  database.clock.stepMs = 0;
  database.isCancelled = true;
  assert.equal(errorOf(run(endless, database.clock.nowMs() + 20)).code, "cancelled");
  database.isCancelled = false;
  assert.deepEqual(errorOf(run("SELECT * FROM t")).details.limit, { name: "result_rows", value: 3 });
  assert.deepEqual(errorOf(run("SELECT hex(zeroblob(5000))")).details.limit, {
    name: "result_bytes",
    value: 2_000,
  });
  const long = errorOf(run(`SELECT 'a' LIKE '${"a".repeat(LIMITS.likePatternBytesMax + 1)}'`));
  assert.deepEqual(long.details.limit, { name: "like_pattern_bytes", value: LIMITS.likePatternBytesMax });
  assert.equal(count(reader, 6), 5);
});

Deno.test("a sort that exceeds the temporary space fails, and the reader remains usable", async () => {
  const database = await openWithHistory(1);
  const reader = await database.openReader({ temporaryBytesMax: 128 * 1024, cacheKib: 64 });
  const sort = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 60000) " +
    "SELECT count(*) FROM (SELECT hex(randomblob(200)) AS x FROM c ORDER BY x LIMIT 60000 OFFSET 1)";
  assert.deepEqual(errorOf(() => queryJson(reader, sort, [], 2)).details.limit, {
    name: "temporary_bytes",
    value: 128 * 1024,
  });
  assert.equal(count(reader, 2), 1);
});

Deno.test("a page source error kills the session and reaches the caller with its original code", async () => {
  const database = await openWithHistory(1);
  const source = database.pages.source();
  let broken = false;
  const { ReaderSession } = await import("./reader_session.ts");
  const { loadEngineModule } = await import("./wasm/load_engine.ts");
  const reader = await ReaderSession.open({
    module: loadEngineModule(),
    clock: database.clock,
    random: database.random,
    cancel: { isCancelled: () => false },
    source: {
      pageSize: source.pageSize,
      get at() {
        return source.at;
      },
      set at(index) {
        source.at = index;
      },
      pageCount: () => source.pageCount(),
      readPage: (pageNumber, into) => {
        if (broken && pageNumber > 1) throw new NodeError("view_expired", "Cannot read page: gone");
        return source.readPage(pageNumber, into);
      },
    },
  });
  assert.equal(count(reader, 2), 1);
  broken = true;
  assert.equal(errorOf(() => count(reader, 1)).code, "view_expired");
  assert.equal(reader.isDead, true);
});

Deno.test("EXPLAIN reflects the current schema", async () => {
  const database = await openWithHistory(1);
  const reader = await database.openReader();
  const plan = (index: number) =>
    JSON.stringify(queryJson(reader, "EXPLAIN QUERY PLAN SELECT id FROM t WHERE v = 'v1'", [], index).rows);
  assert.match(plan(2), /SCAN t/);
  database.execute("CREATE INDEX t_v ON t (v)");
  assert.equal(count(reader, 3), 1);
  assert.match(plan(3), /USING COVERING INDEX t_v/);
});

Deno.test("a cached query still works after its view is redefined with a double-quoted string", async () => {
  const database = await SqlDatabase.open();
  database.execute("CREATE VIEW v AS SELECT 'old' AS a");
  assert.deepEqual(await database.rows("SELECT * FROM v"), [["old"]]);
  database.batch(["DROP VIEW v", 'CREATE VIEW v AS SELECT "new" AS a']);
  assert.deepEqual(await database.rows("SELECT * FROM v"), [["new"]]);
});

Deno.test("the time limit applies while a single operation reads many pages", async () => {
  const database = await SqlDatabase.open();
  const rows =
    "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 300) SELECT zeroblob(3000) FROM c";
  database.execute(`CREATE TABLE t AS ${rows}`);
  const reader = await database.openReader({ progressOperations: 1_000_000 });
  const sql = "SELECT count(*) FROM t";
  const count = (deadlineMs: number) =>
    reader.query({ sql, parameters: [], viewIndex: 1, deadlineMs, format: "json", rowShape: "arrays" });
  database.clock.stepMs = 1;
  assert.equal(errorOf(() => count(database.clock.nowMs() + 50)).code, "statement_timeout");
  assert.match(new TextDecoder().decode(count(Infinity).fields.bytes), /\[\[300\]\]/);
});

Deno.test("the time limit applies while SQLite compiles deeply nested views", async () => {
  const database = await SqlDatabase.open();
  const views = ["CREATE VIEW v0 AS SELECT 1 AS a"];
  for (let level = 1; level <= 9; level++) {
    const below = `SELECT a FROM v${level - 1}`;
    views.push(`CREATE VIEW v${level} AS ${below} WHERE a IN (${below})`);
  }
  database.batch(views);
  const reader = await database.openReader({ progressOperations: 20 });
  database.clock.stepMs = 1;
  // The program itself is short, so only compilation can time out.
  const job = { sql: "EXPLAIN QUERY PLAN SELECT 1 FROM v9 LIMIT 0", parameters: [], viewIndex: 1 };
  const query = {
    ...job,
    deadlineMs: database.clock.nowMs() + 5,
    format: "json",
    rowShape: "arrays",
  } as const;
  assert.equal(errorOf(() => reader.query(query)).code, "statement_timeout");
  assert.equal(reader.isDead, false);
});

Deno.test("integrity_check accepts a full-text index that was merged since the reader last used it", async () => {
  const database = await SqlDatabase.open();
  database.batch([
    "CREATE VIRTUAL TABLE f USING fts5 (a)",
    "INSERT INTO f (f, rank) VALUES ('crisismerge', 2)",
  ]);
  for (
    const sql of ["PRAGMA integrity_check", "pragma QUICK_CHECK", "SELECT * FROM pragma_integrity_check"]
  ) {
    database.execute("INSERT INTO f VALUES ('word')");
    await database.query("SELECT rowid FROM f WHERE f MATCH 'word'");
    for (let count = 0; count < 4; count++) database.execute("INSERT INTO f VALUES ('word')");
    assert.deepEqual((await database.query(sql)).rows, [["ok"]], sql);
  }
});
