/** Tests that a transaction takes effect exactly once, whatever happens to its COMMIT. */
import assert from "node:assert/strict";
import { atFirstCommit, ClientCluster } from "../../../tests/support/client_cluster.ts";
import golden from "../../../tests/formats/v1/keyed_transaction.json" with { type: "json" };
import { MemorySockets } from "../../../tests/support/memory_sockets.ts";
import { metric } from "../../../tests/support/node_cluster.ts";
import type { Fetch } from "../calls/runtime.ts";
import { Client, type ClientOptions } from "../client.ts";
import type { Database } from "../database.ts";
import type { WalraftError } from "../walraft_error.ts";

const SCHEMA =
  "CREATE TABLE t (id INTEGER PRIMARY KEY, v, parent REFERENCES t DEFERRABLE INITIALLY DEFERRED)";
const INSERT = "INSERT INTO t (v) VALUES (?)";
const NODE = "http://127.0.0.1:8001";

function test(name: string, size: number, body: (fixture: ClientCluster) => Promise<void>) {
  Deno.test(name, () => ClientCluster.with(size, SCHEMA, body));
  Deno.test(`${name} (call socket)`, () => ClientCluster.with(size, SCHEMA, body, true));
}

const values = async (db: Database) =>
  (await db.query("SELECT v FROM t ORDER BY id", [], { level: "index" })).rows.map(({ v }) => v);
const sleep = ({ runtime }: ClientCluster, ms: number) => runtime.sleep(ms, new AbortController().signal);
const failureOf = (work: Promise<unknown>) => work.then(() => assert.fail(), (error: WalraftError) => error);

function through({ runtime }: ClientCluster, fetch: Fetch, options: ClientOptions = {}, urls = [NODE]) {
  const callSockets = runtime.callSockets && new MemorySockets(() => ({ ...runtime, fetch }));
  return new Client(urls, { socket: true, ...options }, { ...runtime, fetch, callSockets }).database("main");
}

/** Inserts and returns the number of the run. */
function insertRun(db: Database, timeoutMs = 30_000) {
  let runs = 0;
  return db.transaction((tx) => tx.run(INSERT, [++runs]).then(() => runs), { timeoutMs });
}

test("a transaction returns its result if the leader dies after committing", 3, async (fixture) => {
  fixture.onResponse = atFirstCommit(() => fixture.kill(fixture.cluster.leader!));
  assert.equal(await insertRun(fixture.db), 1);
  assert.deepEqual(await values(fixture.db), [1]);
});

test("a transaction is rerun if the leader dies before committing", 3, async (fixture) => {
  fixture.onPipeline = atFirstCommit(() => fixture.kill(fixture.cluster.leader!));
  assert.equal(await insertRun(fixture.db), 2);
  assert.deepEqual(await values(fixture.db), [2]);
});

test("a transaction is rerun promptly if its COMMIT never arrives", 1, async (fixture) => {
  fixture.onPipeline = atFirstCommit();
  assert.equal(await insertRun(fixture.db, 2_000), 2);
  assert.deepEqual(await values(fixture.db), [2]);
});

test("a transaction is not rerun while a delayed COMMIT can still succeed", 1, async (fixture) => {
  const db = through(fixture, (url, init) => {
    if (!String(init.body).includes("close")) return fixture.runtime.fetch(url, init);
    if (String(init.body).includes("COMMIT")) {
      sleep(fixture, 3_000).then(() => fixture.runtime.fetch(url, init));
    }
    throw new TypeError("connection reset");
  });
  assert.equal(await insertRun(db), 1);
  assert.deepEqual(await values(db), [1]);
});

test("a transaction that only read ignores the loss of its COMMIT", 1, async (fixture) => {
  fixture.onPipeline = atFirstCommit(() => fixture.kill(fixture.cluster.leader!));
  assert.deepEqual(await fixture.db.transaction((tx) => tx.first("SELECT 1 AS n")), { n: 1 });
});

test("without a quorum, the error has a key that reveals the outcome later", 3, async (fixture) => {
  const { db, cluster: { network } } = fixture;
  const cut = (isCut: boolean) => (network.partition([1], [2, 3], isCut), network.partition([2], [3], isCut));
  fixture.onResponse = atFirstCommit(() => cut(true));
  const error = await failureOf(insertRun(db, 3_000));
  assert.deepEqual([error.mayHaveCommitted, error.details.key_confirmed], [true, true]);
  cut(false);
  assert.equal((await db.outcome(error.idempotencyKey!)).state, "committed");
});

test(
  "a transaction is never rerun after a COMMIT whose key the node ignored or never got",
  1,
  async (fixture) => {
    const { fetch } = fixture.runtime;
    const older: Fetch = (url, init) =>
      fetch(
        url,
        init.body ? { ...init, body: String(init.body).replace("transaction_key", "unknown") } : init,
      );
    for (const db of [through(fixture, older), through(fixture, fetch, { idempotencyKeys: false })]) {
      fixture.onResponse = atFirstCommit();
      const { code, mayHaveCommitted, details } = await failureOf(insertRun(db));
      assert.deepEqual([code, mayHaveCommitted, details.key_confirmed], ["network_error", true, false]);
    }
    assert.deepEqual(await values(fixture.db), [1, 1]);
  },
);

test(
  "a key is stored once, only by a transaction that wrote, even after a failed COMMIT",
  3,
  async (fixture) => {
    const errors = async (...statements: string[]) => {
      const requests = [...statements.map((sql) => ({ type: "execute", stmt: { sql } })), { type: "close" }];
      const response = await fixture.fetch(2, "/v1/databases/other/v3/pipeline", {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ transaction_key: "key", requests }),
      });
      const { results } = await response.json() as { results: { error?: { code: string } }[] };
      return results.flatMap(({ error }) => error?.code ?? []);
    };
    const db = fixture.client.database("other");
    assert.deepEqual(await errors(SCHEMA, "BEGIN IMMEDIATE", "SELECT 1", "COMMIT"), []);
    assert.equal((await db.outcome("key")).state, "not_done");
    const repaired = ["INSERT INTO t VALUES (1, 'a', 9)", "COMMIT", "UPDATE t SET parent = 1", "COMMIT"];
    assert.deepEqual(await errors("BEGIN", ...repaired), ["SQLITE_CONSTRAINT"]);
    assert.deepEqual(await errors("BEGIN", "DELETE FROM t", "COMMIT"), ["IDEMPOTENCY_MISMATCH"]);
    assert.equal((await db.outcome("key")).state, "committed");
    assert.deepEqual(await values(db), ["a"]);
  },
);

test("a transaction stays on the node that responded", 1, async (fixture) => {
  const db = through(fixture, fixture.runtime.fetch, { discover: false }, ["http://127.0.0.1:8009", NODE]);
  let runs = 0;
  await db.transaction(async (tx) => {
    await tx.run(INSERT, [++runs]);
    await sleep(fixture, 6_000);
  });
  assert.deepEqual(await values(db), [1]);
});

test("a transaction continues through another node if its follower stops", 3, async (fixture) => {
  const follower = "http://127.0.0.1:8002";
  let isStopped = false;
  const fetch: Fetch = (url, init) =>
    isStopped && url.startsWith(follower)
      ? Promise.reject(new TypeError("fetch failed", { cause: { syscall: "connect" } }))
      : fixture.runtime.fetch(url, init);
  const db = through(fixture, fetch, { discover: false }, [follower, NODE]);
  const tx = await db.begin();
  await tx.run(INSERT, [1]);
  isStopped = true;
  await tx.commit();
  assert.deepEqual(await values(db), [1]);
});

test("a callback that awaits a write through db is not rerun", 1, async (fixture) => {
  const { db } = fixture;
  const writes = [
    () => db.execute(INSERT, ["db"]),
    () => Promise.all([db.batch([{ sql: INSERT, params: ["db"] }])]),
    () => fixture.client.database("main").transaction((inner) => inner.run(INSERT, ["db"])),
  ];
  for (const write of writes) {
    const work = db.transaction(async (tx) => {
      await tx.run(INSERT, ["tx"]);
      await write();
      await sleep(fixture, 100);
    });
    await assert.rejects(work, { retry: "never", message: /use tx instead of db/ });
  }
  assert.deepEqual(await values(db), ["db", "db", "db"]);
});

test("a callback is not rerun if it awaits a wrapped write through db", 1, async ({ db }) => {
  const wrappers = [
    (write: Promise<unknown>) =>
      new Promise((resolve, reject) => write.then((value) => resolve(value), reject)),
    (write: Promise<unknown>) => (write.catch(() => {}), write),
  ];
  for (const [at, wrap] of wrappers.entries()) {
    const work = db.transaction(async (tx) => {
      await tx.run(INSERT, ["tx"]);
      await wrap(db.execute(INSERT, ["db"]));
      if (at === 0) await tx.run(INSERT, ["tx"]);
    });
    await assert.rejects(work, { retry: "never", message: /use tx instead of db/ });
  }
  assert.deepEqual(await values(db), ["db", "db"]);
});

test("a slow callback is rerun if it did not await the write that took its lock", 1, async (fixture) => {
  const { db } = fixture;
  let runs = 0;
  await db.transaction(async (tx) => {
    await tx.run(INSERT, [++runs]);
    if (runs > 1) return;
    db.execute(INSERT, ["other"]);
    await sleep(fixture, 11_000);
    await fixture.client.database("main2").execute(SCHEMA);
  });
  assert.deepEqual(await values(db), ["other", 2]);
});

test("an explicit transaction reports its settled outcome", 1, async (fixture) => {
  const { db } = fixture;
  const inserting = async (value: string) => {
    const tx = await db.begin();
    await tx.run(INSERT, [value]);
    return tx;
  };
  fixture.onResponse = atFirstCommit();
  await (await inserting("kept")).commit();
  fixture.onPipeline = atFirstCommit();
  await assert.rejects((await inserting("lost")).commit(), { retry: "safe", mayHaveCommitted: false });
  const tx = await inserting("rolled back");
  await tx.rollback();
  await tx.rollback();
  await assert.rejects(tx.commit(), { code: "invalid_argument" });
  await assert.rejects(tx.run(INSERT, ["late"]), { code: "invalid_argument" });
  await assert.rejects((await db.begin({ mode: "read" })).run(INSERT, ["read"]), { code: "read_only" });
  for (
    const options of [
      { mode: "write" },
      { mod: "read" },
      "read",
      { readOnly: true },
      { idempotencyKey: "k" },
      () => {},
    ]
  ) {
    await assert.rejects(db.begin(options as never), { code: "invalid_argument" });
  }
  assert.deepEqual(await values(db), ["kept"]);
});

test("a libSQL URL is not blamed on an older node", 1, async (fixture) => {
  const db = through(fixture, fixture.runtime.fetch, {}, [`${NODE}/v1/databases/main/`]);
  await assert.rejects(db.first("SELECT 1"), /use http:..127.0.0.1:8001 with the database name "main"/);
});

test("keyed transactions match their golden file", 1, async (fixture) => {
  const headers = { "content-type": "application/json", "idempotency-key": golden.transaction_key };
  const send = async (path: string, init: RequestInit) =>
    await (await fixture.fetch(1, `/v1/databases/main/${path}`, { headers, ...init })).json();
  let stream: object = { transaction_key: golden.transaction_key };
  for (const step of golden.steps) {
    const body = JSON.stringify({ ...stream, requests: [{ type: "execute", stmt: { sql: step.sql } }] });
    const { baton, commit } = await send("v3/pipeline", { method: "POST", body });
    assert.equal(commit, step.commit);
    stream = { baton };
  }
  const { outcome, results } = await send("outcome", { method: "GET" });
  assert.deepEqual({ outcome, results }, golden.outcome);
});

test(
  "keys are stored by transactions on the main thread, including a database's first key",
  1,
  async (fixture) => {
    const plain = new Client(NODE, { idempotencyKeys: false }, fixture.runtime).database("other");
    const keyed = fixture.client.database("other");
    await plain.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, v)");
    const inlineCount = () => metric(fixture.cluster.node(1), "short_writes_total");
    let count = 0;
    for (const db of [plain, keyed]) {
      for (const before = inlineCount(); inlineCount() < before + 5; count++) {
        assert.ok(count < 400, "the transactions never ran inline");
        await insertRun(db);
        await sleep(fixture, 20);
      }
      fixture.onResponse = atFirstCommit();
      assert.equal(await insertRun(keyed), 1);
    }
    assert.equal((await values(keyed)).length, count + 2);
  },
);
