import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { decode } from "@msgpack/msgpack";
import { LIMITS } from "../../base/limits.ts";
import { withLaterTables } from "../../../tests/support/later_tables.ts";
import { MemoryPages } from "../../../tests/support/memory_pages.ts";
import {
  batchJob,
  codeOf,
  decodeJson,
  errorOf,
  job,
  SqlDatabase,
} from "../../../tests/support/sql_database.ts";
import { ENGINE_NAMES } from "../engine.ts";
import { KEY_TABLES } from "./key_table.ts";
import { hashRequest } from "./request_hash.ts";
import type { SqlParameters } from "../values.ts";

async function openTable(options: ConstructorParameters<typeof SqlDatabase>[0] = {}): Promise<SqlDatabase> {
  const database = await SqlDatabase.open(options);
  database.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, v)");
  return database;
}

const INSERT = "INSERT INTO t(v) VALUES (?) RETURNING id, v, 2.0 AS r";

Deno.test("a retry returns the original response and writes nothing, even in a new session (promise 5)", async () => {
  const database = await openTable();
  const write = { ...job(INSERT, ["once"]), idempotencyKey: "k1" };
  const first = database.runBatch([write]).results[0]!;
  assert.ok(first.ok && first.wrote && !first.replayed);
  const tip = database.pages.tip;
  for (let round = 0; round < 2; round += 1) {
    const again = database.runBatch([write]);
    const result = again.results[0]!;
    assert.ok(result.ok && result.replayed && !result.wrote);
    assert.deepEqual(result.fields.bytes, first.fields.bytes);
    assert.deepEqual(again.pages, []);
    await database.reopenWriter();
  }
  assert.equal(database.pages.tip, tip);
  assert.deepEqual(await database.rows("SELECT count(*) FROM t"), [[1]]);
});

Deno.test("a replayed response uses the retry's format and row shape", async () => {
  const database = await openTable();
  const statements: [string, (string | bigint)[]][] = [
    [INSERT, [2n ** 60n]],
    ["SELECT count(*) AS n FROM t", []],
  ];
  const write = { ...batchJob(statements), idempotencyKey: "k" };
  database.run(write);
  const objects = database.run({ ...write, rowShape: "objects" });
  assert.deepEqual((objects.results as { rows: unknown }[]).map((result) => result.rows), [
    [{ id: 1, v: { int64: String(2n ** 60n) }, r: 2 }],
    [{ n: 1 }],
  ]);
  const result = database.runBatch([{ ...write, format: "msgpack" }]).results[0]!;
  assert.ok(result.ok && result.replayed);
  const response = decode(Uint8Array.of(0x80 | result.fields.count, ...result.fields.bytes), {
    useBigInt64: true,
  });
  assert.deepEqual((response as { results: { rows: unknown[] }[] }).results[0]!.rows, [[1, 2n ** 60n, 2]]);
});

Deno.test("a request returns the same response with and without an idempotency key", async () => {
  const [keyed, plain] = [await openTable(), await openTable()];
  for (const format of ["json", "msgpack"] as const) {
    for (const rowShape of ["arrays", "objects"] as const) {
      const write = { ...job(INSERT, ["x"]), format, rowShape };
      const [a, b] = [
        keyed.runBatch([{ ...write, idempotencyKey: `${format} ${rowShape}` }]).results[0]!,
        plain.runBatch([write]).results[0]!,
      ];
      assert.ok(a.ok && b.ok);
      if (format === "json") assert.deepEqual(decodeJson(a.fields.bytes), decodeJson(b.fields.bytes));
      else {
        const header = Uint8Array.of(0x85);
        assert.deepEqual(
          decode(Uint8Array.of(...header, ...a.fields.bytes)),
          decode(Uint8Array.of(...header, ...b.fields.bytes)),
        );
      }
    }
  }
});

Deno.test("reusing a key for a different request is rejected", async () => {
  const database = await openTable();
  database.execute(INSERT, ["a"], { idempotencyKey: "k" });
  for (const other of [job(INSERT, ["b"]), job(`${INSERT} `, ["a"]), batchJob([[INSERT, ["a"]]])]) {
    assert.equal(codeOf(() => database.run({ ...other, idempotencyKey: "k" })), "idempotency_mismatch");
  }
  assert.equal(codeOf(() => database.execute(INSERT, ["a"], { idempotencyKey: "" })), "bad_request");
  assert.equal(
    codeOf(() => database.execute(INSERT, ["a"], { idempotencyKey: "k".repeat(257) })),
    "bad_request",
  );
});

Deno.test("a failed request is not stored, so its retry can succeed", async () => {
  const database = await openTable();
  const insert = () => database.execute("INSERT INTO t VALUES (1, 'x')", [], { idempotencyKey: "k" });
  database.execute("INSERT INTO t VALUES (1, 'in the way')");
  assert.equal(codeOf(insert), "constraint_failed");
  database.execute("DELETE FROM t");
  assert.deepEqual(insert(), { changes: 1, last_insert_rowid: 1 });
  assert.deepEqual(insert(), { changes: 1, last_insert_rowid: 1 });
  assert.deepEqual(await database.rows("SELECT count(*) FROM t"), [[1]]);
});

Deno.test("the first keyed write can be rolled back and retried", async () => {
  const database = await openTable();
  assert.equal(
    codeOf(() => database.execute("INSERT INTO nowhere VALUES (1)", [], { idempotencyKey: "a" })),
    "sql_error",
  );
  assert.equal(codeOf(() => database.batch([[INSERT, [1]], "oops"], { idempotencyKey: "a" })), "sql_error");
  database.execute(INSERT, [1], { idempotencyKey: "a" });
  database.execute(INSERT, [2], { idempotencyKey: "b" });
  assert.deepEqual(await database.rows("SELECT v FROM t"), [[1], [2]]);
});

Deno.test("keys are not stored for reads, but are stored for writes that change no rows", async () => {
  const database = await openTable();
  const tip = database.pages.tip;
  assert.deepEqual(database.execute("SELECT count(*) FROM t", [], { idempotencyKey: "r" }).rows, [[0]]);
  assert.equal(database.pages.tip, tip);
  const update = () => database.execute("UPDATE t SET v = 'new'", [], { idempotencyKey: "w" });
  assert.equal(update().changes, 0);
  database.execute(INSERT, ["old"]);
  assert.deepEqual(database.execute("SELECT count(*) FROM t", [], { idempotencyKey: "r" }).rows, [[1]]);
  assert.equal(update().changes, 0);
  assert.deepEqual(await database.rows("SELECT v FROM t"), [["old"]]);
});

/** Lists tables the way drizzle-kit and similar tools do. */
const VISIBLE = String.raw`SELECT name FROM sqlite_schema WHERE tbl_name NOT LIKE 'sqlite\_%' ESCAPE '\'`;
const HIDDEN_FROM_TOOLS = [["t"]];
const SEEN_BY_TOOLS = [["t"], ["walraft_idempotency"], ["walraft_idempotency_created"]];

/** Inserts a row under the key, and returns whether the response was replayed. */
function insertOnce(database: SqlDatabase, idempotencyKey: string): boolean {
  const [result] = database.runBatch([{ ...job(INSERT, ["v"]), idempotencyKey }]).results;
  assert.ok(result!.ok, idempotencyKey);
  return result!.replayed;
}

/** Opens a database whose key table has its plain name, and the key `key 0`. */
async function openWithPlainKeys(): Promise<SqlDatabase> {
  const before = await openTable();
  insertOnce(before, "key 0");
  const file = Deno.makeTempFileSync();
  try {
    Deno.writeFileSync(file, before.pages.toFile(before.pages.tip));
    const older = new DatabaseSync(`${file}-plain`);
    older.exec(
      `ATTACH '${file}' AS new; CREATE TABLE t(id INTEGER PRIMARY KEY, v); INSERT INTO t SELECT * FROM new.t;
      ${KEY_TABLES.plain.sql}; ${KEY_TABLES.plain.index.sql};
      INSERT INTO walraft_idempotency SELECT * FROM new.sqlite_walraft_idempotency`,
    );
    older.close();
    return await SqlDatabase.open({ pages: MemoryPages.fromFile(Deno.readFileSync(`${file}-plain`), 1) });
  } finally {
    for (const path of [file, `${file}-plain`]) Deno.removeSync(path);
  }
}

for (const engine of ENGINE_NAMES) {
  Deno.test(`${engine}: a keyed write hides a plain key table, which keeps its contents`, async () => {
    const database = await openWithPlainKeys();
    await database.reopenWriter(engine);
    assert.equal(insertOnce(database, "key 0"), true);
    assert.deepEqual(await database.rows(VISIBLE), SEEN_BY_TOOLS);
    for (const step of [1, 2]) {
      assert.equal(insertOnce(database, `key ${step}`), false);
      for (let known = 0; known <= step; known++) assert.equal(insertOnce(database, `key ${known}`), true);
      assert.deepEqual(await database.rows(VISIBLE), HIDDEN_FROM_TOOLS);
      assert.deepEqual(await database.rows("PRAGMA integrity_check"), [["ok"]]);
    }
    database.execute("VACUUM");
    // This definition is stored in databases and must never change.
    assert.deepEqual(
      await database.rows("SELECT sql FROM sqlite_schema WHERE name = 'sqlite_walraft_idempotency'"),
      [[
        "CREATE TABLE sqlite_walraft_idempotency(key TEXT PRIMARY KEY, request_hash BLOB NOT NULL, " +
        "answer BLOB NOT NULL, created_at_ms INTEGER NOT NULL, UNIQUE(created_at_ms, key)) WITHOUT ROWID",
      ]],
    );
    database.execute("ALTER TABLE t RENAME COLUMN v TO w");
    await database.reopenWriter(engine);
    assert.deepEqual(await database.rows("PRAGMA integrity_check"), [["ok"]]);
    assert.equal(insertOnce(database, "key 0"), true);
    const remove = "DELETE FROM sqlite_walraft_idempotency";
    assert.equal(codeOf(() => database.execute(remove)), "statement_refused");
    assert.deepEqual(await database.rows("SELECT count(*) FROM t"), [[3]]);
  });
}

Deno.test("rolling back a write also undoes the key table's rename", async () => {
  const database = await openWithPlainKeys();
  database.execute("CREATE TABLE child(t REFERENCES t)");
  const orphan = ["PRAGMA defer_foreign_keys = ON", "INSERT INTO child VALUES (77)"];
  const code = codeOf(() => database.batch(orphan, { idempotencyKey: "orphan" }));
  assert.equal(code, "constraint_failed");
  assert.equal((await database.rows(VISIBLE)).length, SEEN_BY_TOOLS.length + 1);
  assert.equal(insertOnce(database, "key 0"), true);
  assert.equal(insertOnce(database, "second"), false);
});

Deno.test("keys are found under both names if a version 0.1 node created its own table", async () => {
  const before = await openTable();
  insertOnce(before, "new");
  const file = Deno.makeTempFileSync();
  try {
    Deno.writeFileSync(file, before.pages.toFile(before.pages.tip));
    const older = new DatabaseSync(file);
    // Create the table as version 0.1 does.
    older.exec(
      `CREATE TABLE walraft_idempotency(key TEXT PRIMARY KEY, request_hash BLOB NOT NULL, answer BLOB NOT NULL, created_at_ms INTEGER NOT NULL) WITHOUT ROWID;
      CREATE INDEX walraft_idempotency_created ON walraft_idempotency(created_at_ms);
      INSERT INTO walraft_idempotency SELECT 'old', request_hash, answer, created_at_ms FROM sqlite_walraft_idempotency`,
    );
    older.close();
    const database = await SqlDatabase.open({ pages: MemoryPages.fromFile(Deno.readFileSync(file), 1) });
    assert.equal(insertOnce(database, "newest"), false);
    for (const key of ["old", "new", "newest"]) assert.equal(insertOnce(database, key), true, key);
  } finally {
    Deno.removeSync(file);
  }
});

Deno.test("system tables from a newer version are left intact and cause no errors", async () => {
  const before = await openTable();
  insertOnce(before, "key");
  const pages = MemoryPages.fromFile(withLaterTables(before.pages.toFile(before.pages.tip)), 1);
  const database = await SqlDatabase.open({ pages });
  database.execute("ALTER TABLE t ADD COLUMN w");
  database.execute("ALTER TABLE t RENAME TO u");
  const rename = "ALTER TABLE u RENAME TO walraft_new";
  assert.match(errorOf(() => database.execute(rename)).message, /walraft_new belongs to walraft/);
  database.execute("ALTER TABLE u RENAME TO t");
  assert.equal(insertOnce(database, "key"), true);
  assert.equal(insertOnce(database, "another"), false);
  database.execute("VACUUM");
  const names = "SELECT name FROM sqlite_schema WHERE name LIKE '%walraft_later%' ORDER BY name";
  const kept = [["sqlite_walraft_later"], ["walraft_later"], ["walraft_later_a"]];
  assert.deepEqual(await database.rows(names), kept);
  assert.deepEqual(await database.rows("PRAGMA integrity_check"), [["ok"]]);
});

const HOUR_MS = 3_600_000;

/** Simulates keyed writes over several days. */
class KeyedDays {
  readonly database: SqlDatabase;
  readonly #perHour: number;
  hours = 0;

  constructor(database: SqlDatabase, perHour: number = LIMITS.idempotencyWritesPerRemoval) {
    this.database = database;
    this.#perHour = perHour;
  }

  pass(hours: number): void {
    for (let hour = 0; hour < hours; hour++, this.hours++) {
      const writes = Array.from({ length: this.#perHour }, (_, n) => ({
        ...job(INSERT, [n]),
        idempotencyKey: `hour ${this.hours}, ${n}`,
      }));
      assert.ok(this.database.runBatch(writes).results.every((result) => result.ok && !result.replayed));
      this.database.clock.advance(HOUR_MS);
    }
  }

  isKnown(hour: number, n: number): boolean {
    const write = { ...batchJob(["oops"]), idempotencyKey: `hour ${hour}, ${n}` };
    return codeOf(() => this.database.run(write)) === "idempotency_mismatch";
  }

  /** The number of past hours whose keys are still stored. Asserts that they are the most recent hours. */
  get hoursKnown(): number {
    const known = Array.from({ length: this.hours }, (_, hour) => this.isKnown(hour, this.#perHour - 1));
    assert.deepEqual(
      known,
      known.toSorted((a, b) => Number(a) - Number(b)),
      "an older key outlives a newer one",
    );
    return known.filter(Boolean).length;
  }
}

Deno.test("keys are kept for a day and expire soon after, across sessions", async () => {
  const days = new KeyedDays(await openTable());
  days.pass(24);
  assert.equal(days.hoursKnown, 24);
  for (let day = 0; day < 3; day++) {
    days.pass(24);
    assert.equal(days.hoursKnown, LIMITS.idempotencyKeyHours);
    await days.database.reopenWriter();
  }
});

for (const step of [-25, 25, -24 * 365 * 30, 24 * 365 * 30]) {
  Deno.test(`keys are kept for a day when the clock is temporarily off by ${step} hours (promise 5)`, async () => {
    const days = new KeyedDays(await openTable());
    days.pass(12);
    for (const by of [step, -step]) {
      days.database.clock.stepWall(by * HOUR_MS);
      days.pass(2);
      // Simulate a new leader with the same clock.
      await days.database.reopenWriter();
      days.pass(4);
    }
    assert.equal(days.hoursKnown, 24);
    days.pass(48);
    const { hoursKnown } = days;
    assert.ok(hoursKnown >= 24 && hoursKnown <= 30, `keys are stored for ${hoursKnown} hours`);
  });
}

Deno.test("keys are kept for a day when the clock jumps forward again and again", async () => {
  const days = new KeyedDays(await openTable());
  for (let hour = 0; hour < 24; hour++) {
    days.pass(1);
    for (let jump = 0; jump < 3; jump++) {
      days.database.clock.stepWall(2 * HOUR_MS);
      insertOnce(days.database, `jump ${hour}, ${jump}`);
    }
  }
  assert.equal(days.hoursKnown, 24);
});

Deno.test("keys expire after a fast clock was corrected, even if every write has a new session", async () => {
  const database = await openTable();
  database.clock.stepWall(9_000.7 * HOUR_MS);
  insertOnce(database, "first");
  database.clock.stepWall(-9_000.7 * HOUR_MS);
  for (let third = 1; third <= 3 * 29; third++) {
    database.clock.advance(HOUR_MS / 3);
    database.writer.close();
    await database.reopenWriter();
    insertOnce(database, `key ${third}`);
    if (third === 3 * 24) assert.ok(insertOnce(database, "first"));
  }
  assert.ok(!insertOnce(database, "first"));
});

Deno.test("a database whose session keeps closing deletes expired keys on some writes, and keeps up", async () => {
  const count = 4 * LIMITS.idempotencyKeysPerRemoval;
  const days = new KeyedDays(await openTable(), count);
  days.pass(1);
  const others = new KeyedDays(days.database, 1);
  others.hours = 1;
  others.pass(LIMITS.idempotencyKeyHours - 1);
  const { database } = days;
  const knownOld = () => Array.from({ length: count }, (_, n) => n).filter((n) => days.isKnown(0, n)).length;
  const known: number[] = [];
  for (let n = 1; n <= 48; n++) {
    await database.reopenWriter();
    insertOnce(database, `key ${n}`);
    // A steady interval must not keep the cleanup from coming due.
    database.clock.advance(1_600);
    if (n === 1 || n === 8 || n === 48) known.push(knownOld() / LIMITS.idempotencyKeysPerRemoval);
  }
  assert.ok(known[0] === 3 && known[1]! >= 2 && known[2] === 0, `${known}`);
  assert.ok(others.isKnown(1, 0));
});

Deno.test("expired keys are deleted in bounded batches", async () => {
  const count = LIMITS.idempotencyKeysPerRemoval + LIMITS.idempotencyWritesPerRemoval;
  const days = new KeyedDays(await openTable(), count);
  days.pass(1);
  const others = new KeyedDays(days.database, 1);
  others.hours = 1;
  others.pass(LIMITS.idempotencyKeyHours);
  const knownOld = () => Array.from({ length: count }, (_, n) => n).filter((n) => days.isKnown(0, n)).length;
  assert.equal(knownOld(), count);
  others.pass(LIMITS.idempotencyWritesPerRemoval);
  assert.equal(knownOld(), LIMITS.idempotencyWritesPerRemoval);
});

Deno.test("a write whose response is too large to store commits once (promise 5)", async () => {
  const database = await openTable({ limits: { idempotencyAnswerBytesMax: 1_000 } });
  const options = { idempotencyKey: "k" };
  const value = "x".repeat(2_000);
  assert.deepEqual(database.execute(INSERT, [value], options).rows, [[1, value, 2]]);
  await database.reopenWriter();
  assert.equal(codeOf(() => database.execute(INSERT, [value], options)), "response_not_stored");
  assert.equal(codeOf(() => database.execute(INSERT, ["other"], options)), "idempotency_mismatch");
  for (let round = 0; round < 2; round++) {
    assert.deepEqual(database.execute("SELECT v FROM t", [], { ...options, idempotencyKey: "read" }).rows, [[
      value,
    ]]);
  }
  const stored = database.execute("CALL writes.answer(?)", ['{"key":"k"}']).rows![0]![0] as string;
  assert.deepEqual(decode(Uint8Array.fromBase64(JSON.parse(stored).answer)), { results: [] });
});

Deno.test("a response that exceeds the result limit only in the client's format rolls back the write", async () => {
  const database = await openTable({ limits: { idempotencyAnswerBytesMax: 100, resultBytesMax: 2_000 } });
  const options = { idempotencyKey: "k" };
  // JSON needs six bytes for each of these characters.
  assert.equal(codeOf(() => database.execute(INSERT, ["\x01".repeat(1_000)], options)), "result_too_large");
  assert.deepEqual(database.execute("SELECT count(*) FROM t").rows, [[0]]);
});

Deno.test("request hashes are equal for equivalent values and differ otherwise", () => {
  const hash = (kind: "execute" | "batch", sql: string, parameters: SqlParameters) =>
    hashRequest(kind, [{ sql, parameters }]).join(" ");
  const base = hash("execute", "SELECT ?", [1]);
  assert.equal(hash("execute", "SELECT ?", [1n]), base);
  assert.equal(hash("execute", "SELECT ?", [true]), base);
  assert.equal(hash("execute", "x", { a: 1, b: 2 }), hash("execute", "x", { b: 2, a: 1 }));
  const different = [
    hash("batch", "SELECT ?", [1]),
    hash("execute", "SELECT  ?", [1]),
    hash("execute", "SELECT ?", [2]),
    hash("execute", "SELECT ?", ["1"]),
    hash("execute", "SELECT ?", [{ real: 1 }]),
    hash("execute", "SELECT ?", [null]),
    hash("execute", "SELECT ?", [new Uint8Array([1])]),
    hash("execute", "SELECT ?", [1, 1]),
    hash("execute", "SELECT ?", { 1: 1 }),
  ];
  assert.equal(new Set([base, ...different]).size, different.length + 1);
  // This hash is stored in databases and must never change.
  assert.equal(base, "214 112 99 81 18 5 74 114");
});
