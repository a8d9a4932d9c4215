/** How history gives way to the log's limit, to a small disk and to time. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeCluster, type NodeTuning } from "../../../tests/support/node_cluster.ts";
import { LIMITS } from "../../base/limits.ts";

const MIB = 1024 * 1024;
const MINUTE_MS = 60_000;
const OVERWRITE = "REPLACE INTO t VALUES (1, randomblob(50000))";

async function start(size: number, tuning: NodeTuning) {
  const cluster = await NodeCluster.start(size, { retainMs: LIMITS.retainMsDefault, ...tuning });
  await cluster.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, bytes)");
  const { options: { store, log, reserve }, storage: { retention: { window } } } =
    cluster.node(1).member.group;
  return {
    ...{ cluster, store, log, reserve, window },
    historyFrom: () => store.find("main")!.historyFrom,
    async write(sql = OVERWRITE) {
      const { index } = await cluster.execute(sql);
      await cluster.advance(100);
      return index;
    },
    /** Lets the nodes look at the clock once per step, without simulating the ticks in between. */
    async pass(ms: number) {
      for (let left = ms; left > 0; left -= 10 * MINUTE_MS) {
        cluster.network.clock.stepWall(Math.min(left, 10 * MINUTE_MS));
        await cluster.advance(MINUTE_MS + 1_000, 200);
      }
    },
    isOnDisk(id: number, text: string): boolean {
      const { disk } = cluster.member(id);
      return disk.list("raft/log").some((name) => {
        const file = disk.openFile(`raft/log/${name}`, "read");
        const bytes = new Uint8Array(file.size());
        file.readAt(bytes, 0);
        file.close();
        return new TextDecoder("latin1").decode(bytes).includes(text);
      });
    },
    [Symbol.asyncDispose]: () => cluster.close(),
  };
}

Deno.test("a full log drops only the oldest history, and one large transaction drops none", async () => {
  await using scene = await start(1, { logBytesMax: 4 * MIB });
  const depths = [];
  for (let count = 0; count < 130; count++) {
    const index = await scene.write();
    if (count > 50) depths.push(index - scene.historyFrom());
    ok(scene.log.bytes < 3 * MIB);
  }
  ok(
    Math.min(...depths) >= 0.75 * Math.max(...depths),
    `between ${Math.min(...depths)} and ${Math.max(...depths)}`,
  );
  strictEqual(scene.window.limit, "log_bytes");

  const before = scene.historyFrom();
  await scene.write("INSERT INTO t SELECT NULL, randomblob(1000000) FROM json_each('[1, 2, 3, 4, 5, 6]')");
  await scene.cluster.advance(3_000);
  strictEqual(scene.historyFrom(), before);
});

Deno.test("an old view that fills the log expires without the recent history", async () => {
  await using scene = await start(1, { logBytesMax: 4 * MIB });
  await scene.write();
  const view = scene.store.find("main")!.openView();
  for (let count = 0; count < 80; count++) {
    const index = await scene.write();
    if (count > 20) ok(index - scene.historyFrom() >= 20);
  }
  ok(scene.cluster.events.some(({ name }) => name === "views_expired"));
  view.close();
});

Deno.test("a small disk shortens the history instead of rejecting a write", async () => {
  await using scene = await start(1, { logBytesMax: 64 * MIB });
  const { disk } = scene.cluster.member(1);
  disk.capacityBytes = disk.usedBytes + 8 * MIB;
  await scene.cluster.restart(1);
  for (let count = 0; count < 60; count++) await scene.write("REPLACE INTO t VALUES (1, randomblob(250000))");
  ok(!scene.cluster.events.some(({ name }) => name === "disk_full"));
  const { options: { store }, storage: { retention } } = scene.cluster.node(1).member.group;
  strictEqual(retention.window.limit, "disk");
  ok(store.publishedIndex - store.find("main")!.historyFrom >= 5);
});

Deno.test("a disk that fills suddenly gives up the retained history before a consumer's", async () => {
  await using scene = await start(1, { logBytesMax: 16 * MIB });
  for (let count = 0; count < 55; count++) await scene.write();
  const held = await scene.write();
  scene.store.holdHistory(() => held);
  for (let count = 0; count < 46; count++) await scene.write();
  const { disk } = scene.cluster.member(1);
  disk.capacityBytes = disk.usedBytes - MIB;
  scene.reserve.release();
  await scene.cluster.until(() => !scene.reserve.isFull);
  await scene.cluster.advance(5_000);
  strictEqual(scene.historyFrom(), held);
});

Deno.test("a quiet log expires within an hour after the history, even if a node is down", async () => {
  await using scene = await start(3, { retainMs: 10 * MINUTE_MS });
  const { cluster, isOnDisk } = scene;
  cluster.crash(3);
  await cluster.execute("CREATE TABLE t AS SELECT 'marker' || ' of a customer'", "dropped");
  await cluster.finish(cluster.node(1).dropDatabase("dropped", 5_000));
  const held = await scene.write("INSERT INTO t VALUES (1, 1)");
  const release = scene.store.holdPresent();
  await scene.write("UPDATE t SET bytes = 2");
  await scene.pass(10 * MINUTE_MS);
  deepStrictEqual([1, 2].map((id) => isOnDisk(id, "marker of a customer")), [true, true]);
  await scene.pass(50 * MINUTE_MS);
  deepStrictEqual([1, 2].map((id) => isOnDisk(id, "marker of a customer")), [true, false]);
  strictEqual(scene.historyFrom(), held);
  release();
  await cluster.advance(2_000);
  strictEqual(isOnDisk(1, "marker of a customer"), false);
  await cluster.boot(3);
  deepStrictEqual(await cluster.rows(3, "SELECT * FROM t"), [[1, 2]]);
});

Deno.test("a write that does not fit on the disk discards no history", async () => {
  await using scene = await start(1, { logBytesMax: 16 * MIB });
  for (let count = 0; count < 60; count++) await scene.write();
  const before = scene.historyFrom();
  const { disk } = scene.cluster.member(1);
  disk.capacityBytes = disk.usedBytes + 9 * MIB;
  const large = "INSERT INTO t SELECT NULL, randomblob(1000000) FROM json_each('[1, 2, 3, 4, 5, 6, 7]')";
  await rejects(scene.write(large), { code: "disk_full" });
  await scene.cluster.advance(15_000, 100);
  deepStrictEqual([scene.historyFrom(), scene.window.limit], [before, "retain"]);
  ok(!scene.cluster.events.some(({ name }) => name === "history_shortened"));
});

Deno.test("a full disk discards only the oldest history, and the node logs that", async () => {
  await using scene = await start(1, { logBytesMax: 16 * MIB });
  for (let count = 0; count < 140; count++) await scene.write();
  const before = scene.historyFrom();
  const { disk } = scene.cluster.member(1);
  disk.capacityBytes = disk.usedBytes;
  scene.reserve.release();
  await scene.cluster.until(() => !scene.reserve.isFull);
  await scene.cluster.advance(5_000);
  ok(scene.historyFrom() > before);
  ok(scene.store.publishedIndex - scene.historyFrom() >= 40, `from ${scene.historyFrom()}`);
  strictEqual(scene.cluster.events.filter(({ name }) => name === "history_shortened").length, 1);
});

Deno.test("an idle cluster's log expires although its last writes had the same time", async () => {
  await using scene = await start(1, { retainMs: 10 * MINUTE_MS });
  await scene.write();
  await scene.cluster.execute("REPLACE INTO t VALUES (1, 'a deleted value')");
  const { index } = await scene.cluster.execute("DELETE FROM t");
  const writtenMs = scene.cluster.network.clock.wallMs();
  await scene.pass(80 * MINUTE_MS);
  deepStrictEqual([scene.isOnDisk(1, "a deleted value"), scene.historyFrom()], [false, index]);
  deepStrictEqual(
    await scene.cluster.rows(1, "SELECT * FROM t", { asOf: { wallMs: writtenMs + 75 * MINUTE_MS } }),
    [],
  );
});
