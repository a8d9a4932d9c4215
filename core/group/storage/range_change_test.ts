import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import type { Database } from "../../../net/client/mod.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { metric, NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { readRemains, recoverData } from "../../node/start/recover_data.ts";

const CREATE = "CREATE TABLE t (id INTEGER PRIMARY KEY)";
const INSERT = "INSERT INTO t VALUES (NULL)";
const COUNT = "SELECT count(*) FROM t";
const RETAINING = { retainMs: 3_600_000 };
const LARGE = 2 ** 40;

async function feedAfter(db: Database, after: number | string): Promise<string[]> {
  const changes = await Array.fromAsync(db.changes({ after, follow: false }));
  return changes.map((change) => change.op === "reset" ? change.reason : change.op);
}

async function insert(db: Database, count: number): Promise<number> {
  let index = 0;
  for (let i = 0; i < count; i++) ({ index } = await db.execute(INSERT));
  return index;
}

/** Checks that only 0 and the new log's indexes are valid in a database that has `rows` rows. */
async function checkPositions(db: Database, old: number, rows: number): Promise<void> {
  const first = await insert(db, 1);
  await insert(db, 20);
  ok(first > LARGE);
  deepStrictEqual(await feedAfter(db, old), ["replaced"]);
  deepStrictEqual(await feedAfter(db, `v1-0-${old}-0-0-0-0`), ["replaced"]);
  strictEqual((await feedAfter(db, 0)).length, rows + 21);
  strictEqual((await feedAfter(db, first)).length, 20);
  await rejects(db.query(COUNT, [], { asOf: old }), { code: "database_not_found" });
  deepStrictEqual((await db.query(COUNT, [], { asOf: first, rows: "arrays" })).rows, [[rows + 1]]);
  const bookmarked = await db.query(COUNT, [], { level: "index", index: old, rows: "arrays" });
  deepStrictEqual(bookmarked.rows, [[rows + 21]]);
}

Deno.test("a database restored after beginIndexRange() rejects the original cluster's indexes", async () => {
  const lost = await NodeCluster.start(1);
  const { db: original } = new ClientCluster(lost);
  await lost.finish(original.execute(CREATE));
  const old = await lost.finish(insert(original, 15));
  const file = await lost.finish(new Response(original.backup()).bytes());
  await lost.close();
  const cluster = await NodeCluster.start(1, RETAINING);
  const { client, db } = new ClientCluster(cluster);
  await cluster.finish(client.beginIndexRange());
  await cluster.finish(db.restore(file));
  await cluster.finish(checkPositions(db, old, 15));
  await cluster.close();
});

Deno.test("a recovered cluster rejects the former indexes, even for lost entries", async () => {
  const cluster = await NodeCluster.start(3, RETAINING);
  await cluster.execute(CREATE);
  const { index: kept } = await cluster.execute(INSERT);
  await cluster.advance(500);
  await cluster.finish(cluster.node(1).transferLeadership(2, 10_000));
  cluster.crash(1);
  await cluster.execute(INSERT);
  const { index: lost } = await cluster.execute(INSERT);
  for (const id of [2, 3]) cluster.crash(id);
  const { disk } = cluster.member(1);
  await recoverData(disk, await readRemains(disk), new SeededRandom(1), cluster.network.clock.wallMs());
  cluster.members.splice(1);
  await cluster.boot(1);
  const { db } = new ClientCluster(cluster);
  for (const index of [kept, lost]) deepStrictEqual(await cluster.finish(feedAfter(db, index)), ["replaced"]);
  await cluster.finish(checkPositions(db, lost, 1));
  await cluster.close();
});

Deno.test("beginIndexRange() keeps all data on every node, including one that is down (promise 4)", async () => {
  const cluster = await NodeCluster.start(3, RETAINING);
  await cluster.add(4, { role: "stand_by" });
  await cluster.execute(CREATE);
  await cluster.finish(cluster.node(1).createDatabase("empty", true, 10_000));
  await cluster.execute(INSERT);
  cluster.crash(3);
  for (let round = 0; round < 2; round++) {
    const start = await cluster.finish(cluster.node(2).beginIndexRange(10_000));
    ok(start > LARGE && (await cluster.execute(INSERT)).index > start);
  }
  await cluster.boot(3);
  await cluster.restart(1);
  for (const id of [1, 2, 3, 4]) deepStrictEqual(await cluster.rows(id, COUNT), [[3]]);
  deepStrictEqual(await cluster.rows(3, "SELECT 1", { database: "empty" }), [[1]]);
  strictEqual(metric(cluster.node(3), "voters"), 3);
  await cluster.close();
});

Deno.test("a crash at any step of beginIndexRange() loses no acknowledged write (promise 5)", async () => {
  for (let at = 1, isDone = false; !isDone; at += 2) {
    const cluster = await NodeCluster.start(3, {}, at);
    await cluster.execute(CREATE);
    const { disk } = cluster.member(1);
    disk.crashAtOperation(disk.operationCount + at);
    const { fatal } = cluster.member(1);
    cluster.node(1).beginIndexRange(10_000).then(() => isDone = fatal.length === 0, () => {});
    const acknowledged: number[] = [];
    const writes: Promise<unknown>[] = [];
    for (let id = 1; id <= 100 && !isDone && fatal.length === 0; id++) {
      const write = cluster.write(2, `INSERT INTO t VALUES (${id})`);
      writes.push(write.then(() => acknowledged.push(id), () => {}));
      await cluster.advance(10);
    }
    cluster.crash(1);
    // The other nodes must not elect a leader if node 1 may have skipped indexes.
    await cluster.advance(3_000, 50);
    await cluster.boot(1);
    fatal.length = 0;
    await cluster.finish(Promise.all(writes));
    await cluster.execute("INSERT INTO t VALUES (1000)");
    for (const id of [1, 2, 3]) {
      const stored = new Set((await cluster.rows(id, "SELECT id FROM t")).flat());
      deepStrictEqual([...acknowledged, 1000].filter((each) => !stored.has(each)), [], `crash at ${at}`);
    }
    await cluster.close();
  }
});

Deno.test("consumers from another cluster are not retired while their database is missing", async () => {
  const lost = await NodeCluster.start(1);
  const original = new ClientCluster(lost);
  await lost.finish(original.db.execute(CREATE));
  await lost.finish(original.db.consumers.create("search"));
  const [settings, main] = await lost.finish(
    Promise.all(
      ["_walraft", "main"].map((name) => new Response(original.client.database(name).backup()).bytes()),
    ),
  );
  await lost.close();
  const cluster = await NodeCluster.start(1, {}, 2);
  const { client, db } = new ClientCluster(cluster);
  await cluster.finish(client.database("_walraft").restore(settings!));
  await cluster.advance(11_000, 100);
  await cluster.finish(db.restore(main!));
  deepStrictEqual((await cluster.finish(db.consumers.list())).map(({ name }) => name), ["search"]);
  await cluster.close();
});
