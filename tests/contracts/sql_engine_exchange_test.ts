import assert from "node:assert/strict";
import { ENGINE_NAMES, type EngineName } from "../../core/sql/engine.ts";
import { ReaderSession } from "../../core/sql/reader_session.ts";
import { loadEngineModule } from "../../core/sql/wasm/load_engine.ts";
import { type WriteJob, WriterSession } from "../../core/sql/writer/writer_session.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { MemoryPages } from "../support/memory_pages.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { batchJob, job, queryJson } from "../support/sql_database.ts";

/**
 * Nodes in one cluster may run different engines, so each engine must work with pages that another engine
 * wrote.
 */

const ports = {
  clock: new ManualClock(),
  random: new SeededRandom(1),
  cancel: { isCancelled: () => false },
};

async function write(pages: MemoryPages, engine: EngineName, jobs: readonly WriteJob[]): Promise<void> {
  const writer = await WriterSession.open({
    ...ports,
    module: loadEngineModule(engine),
    pageSize: pages.pageSize,
    source: pages.source(),
  });
  const batch = writer.runBatch(jobs, 1);
  for (const result of batch.results) assert.ok(result.ok, result.ok ? "" : result.error.message);
  pages.append(pages.tip + 1, batch.pages, batch.pageCount);
  writer.close();
}

async function read(pages: MemoryPages, engine: EngineName, sql: string): Promise<unknown[][]> {
  const reader = await ReaderSession.open({
    ...ports,
    module: loadEngineModule(engine),
    source: pages.source(),
  });
  const { rows } = queryJson(reader, sql, [], pages.tip);
  reader.close();
  return rows!;
}

const ROUNDS = 12;
const QUERIES = [
  "PRAGMA integrity_check",
  "SELECT name, sql FROM sqlite_schema ORDER BY name",
  "SELECT id, kind, n, hex(data), body FROM item ORDER BY id",
  "SELECT kind, count(*), sum(n) FROM item GROUP BY kind ORDER BY kind",
  "SELECT rowid FROM found WHERE found MATCH 'fox' ORDER BY rowid",
  "SELECT id FROM item WHERE upper_kind = 'RED' ORDER BY n DESC, id",
];

Deno.test("engines alternate writing one database and read the same data at every index", async () => {
  const pages = new MemoryPages();
  const random = new SeededRandom(7);
  await write(pages, "sqlite-wasm", [batchJob([
    "CREATE TABLE item(id INTEGER PRIMARY KEY, kind TEXT, n REAL, data BLOB, body TEXT, " +
    "upper_kind AS (upper(kind)))",
    "CREATE INDEX item_upper ON item(upper_kind, n)",
    "CREATE VIRTUAL TABLE found USING fts5(body)",
    "CREATE TRIGGER finds AFTER INSERT ON item BEGIN INSERT INTO found VALUES (new.body); END",
  ])]);
  for (let round = 0; round < ROUNDS; round += 1) {
    const kinds = ["red", "green", "blué", "\u{1f98a}"];
    const insert = (): WriteJob =>
      job("INSERT INTO item(kind, n, data, body) VALUES (?, ?, zeroblob(?), ?)", [
        random.pick(kinds),
        random.next() * 1e6,
        random.integer(0, 9_000),
        random.pick(["the quick fox", "a slow snail", ""]),
      ]);
    const changes = [
      job("UPDATE item SET n = -n, kind = ? WHERE id % 3 = 1", [random.pick(kinds)]),
      job("DELETE FROM item WHERE id % 7 = ?", [random.integer(0, 6)]),
      job(`ALTER TABLE item ADD COLUMN c${round}`),
      job("VACUUM"),
      job("INSERT INTO found(found) VALUES ('optimize')"),
    ];
    await write(pages, ENGINE_NAMES[round % ENGINE_NAMES.length]!, [
      ...Array.from({ length: 20 }, insert),
      random.pick(changes),
    ]);
    const [first, ...others] = await Promise.all(
      ENGINE_NAMES.map((engine) => Promise.all(QUERIES.map((sql) => read(pages, engine, sql)))),
    );
    assert.deepEqual(first![0], [["ok"]]);
    for (const other of others) assert.deepEqual(other, first);
  }
  assert.ok((await read(pages, "wa-sqlite", "SELECT * FROM item")).length > 100);
});

Deno.test("an idempotency key stored by one engine is recognized by the other", async () => {
  const pages = new MemoryPages();
  await write(pages, "sqlite-wasm", [job("CREATE TABLE t(a)")]);
  const insert = { ...job("INSERT INTO t VALUES (1) RETURNING a"), idempotencyKey: "once" };
  for (const engine of ENGINE_NAMES) {
    const writer = await WriterSession.open({
      ...ports,
      module: loadEngineModule(engine),
      pageSize: pages.pageSize,
      source: pages.source(),
    });
    const batch = writer.runBatch([insert], 1);
    if (batch.pages.length > 0) pages.append(pages.tip + 1, batch.pages, batch.pageCount);
    writer.close();
  }
  assert.deepEqual(await read(pages, "wa-sqlite", "SELECT count(*) FROM t"), [[1]]);
});

Deno.test("sqlite-wasm has R-Tree and math functions, and wa-sqlite reports them as missing", async () => {
  const pages = new MemoryPages();
  await write(pages, "sqlite-wasm", [batchJob([
    "CREATE TABLE t(a)",
    "INSERT INTO t VALUES (1)",
    "CREATE VIRTUAL TABLE places USING rtree(id, x0, x1, y0, y1)",
    "INSERT INTO places VALUES (1, 0, 2, 0, 2), (2, 5, 6, 5, 6)",
    "CREATE VIEW roots AS SELECT sqrt(a + 3) AS root FROM t",
  ])]);
  const near = "SELECT id FROM places WHERE x0 < 3 AND y1 < 3";
  assert.deepEqual(await read(pages, "sqlite-wasm", near), [[1]]);
  assert.deepEqual(await read(pages, "sqlite-wasm", "SELECT root FROM roots"), [[2]]);
  await assert.rejects(() => read(pages, "wa-sqlite", near), /no such module: rtree/);
  await assert.rejects(() => read(pages, "wa-sqlite", "SELECT root FROM roots"), /no such function: sqrt/);
  await assert.rejects(() => write(pages, "wa-sqlite", [job("DROP TABLE places")]), /no such module: rtree/);
  assert.deepEqual(await read(pages, "wa-sqlite", "SELECT a FROM t"), [[1]]);
  assert.deepEqual(await read(pages, "wa-sqlite", "PRAGMA integrity_check"), [["ok"]]);
});

Deno.test("sqlite-wasm: local time is UTC on every date", async () => {
  const pages = new MemoryPages();
  await write(pages, "sqlite-wasm", [job("CREATE TABLE t(a)")]);
  const differing = "WITH RECURSIVE day(s) AS (SELECT 0 UNION ALL SELECT s + 86399 FROM day LIMIT 24000) " +
    "SELECT count(*), max(s) FROM day " +
    "WHERE datetime(s, 'unixepoch', 'localtime') <> datetime(s, 'unixepoch')";
  assert.deepEqual(await read(pages, "sqlite-wasm", differing), [[0, null]]);
  const before1970 = "SELECT datetime(-1, 'unixepoch', 'localtime')";
  assert.deepEqual(await read(pages, "sqlite-wasm", before1970), [["1969-12-31 23:59:59"]]);
});

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: double-quoted strings work in a schema, but are unknown columns in a query`, async () => {
    const pages = new MemoryPages();
    const say = (...statements: string[]) => write(pages, engine, [batchJob(statements)]);
    await say(
      'CREATE TABLE t(a CHECK (a <> "bad"), b DEFAULT "x", c AS (a || "!"))',
      "CREATE TABLE log(a)",
      'CREATE TRIGGER r AFTER INSERT ON t WHEN new.a <> "quiet" BEGIN INSERT INTO log VALUES ("new"); END',
      'CREATE VIEW v AS SELECT a, "fixed" AS kind FROM t',
    );
    await say("INSERT INTO t(a) VALUES ('one')", "INSERT INTO t(a) VALUES ('quiet')");
    assert.deepEqual(await read(pages, engine, "SELECT * FROM log"), [["new"]]);
    assert.deepEqual(await read(pages, engine, "SELECT kind, t.* FROM v JOIN t USING (a) WHERE a = 'one'"), [
      ["fixed", "one", "x", "one!"],
    ]);
    await assert.rejects(() => say("INSERT INTO t(a) VALUES ('bad')"), /CHECK constraint failed/);

    const misspelt = /no such column: "nme"/;
    await assert.rejects(() => read(pages, engine, 'SELECT "nme" FROM t'), misspelt);
    for (const sql of ['DELETE FROM t WHERE "nme" = 1', 'INSERT INTO t(a) VALUES (1) RETURNING "nme"']) {
      // Run the statement twice: before and after the connection compiles the trigger.
      await assert.rejects(() => say(sql), misspelt);
      await assert.rejects(() => say("INSERT INTO t(a) VALUES ('two')", sql), misspelt);
    }
    await say("ALTER TABLE log RENAME COLUMN a TO what");
    await say("INSERT INTO t(a) VALUES ('three')");
    assert.deepEqual(await read(pages, engine, "SELECT count(what) FROM log"), [[2]]);
  });
}
