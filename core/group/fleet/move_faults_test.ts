/** Moves that meet a fault or an unusual database. `move_test.ts` has the ordinary cases. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import type { RunStep } from "../../../net/cli/fleet/move_database.ts";
import { before, FleetClusters } from "../../../tests/support/fleet_clusters.ts";
import { LIMITS as SMALL_LIMITS } from "../../../tests/support/large_transactions.ts";
import { MemoryObjectStore } from "../../../tests/support/memory_object_store.ts";
import type { NodeTuning } from "../../../tests/support/node_cluster.ts";
import { sleep } from "../../base/async/sleep.ts";
import { NodeError } from "../../base/errors.ts";

const AS_ARRAYS = { format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
const COUNT = "SELECT count(*) FROM t";
const INSERT = "INSERT INTO t VALUES ('next')";

async function withMain(sizes: Record<string, number>, tuning?: NodeTuning): Promise<FleetClusters> {
  const fleet = await FleetClusters.start(sizes, tuning);
  await fleet.execute("a", "main", "CREATE TABLE t AS SELECT 'first' AS body");
  return fleet;
}

function storeOf(fleet: FleetClusters, cluster: string, id = fleet.cluster(cluster).leaderId) {
  return fleet.cluster(cluster).node(id).member.group.options.store;
}

/** Calls `action` in the turn in which node 1 appends a placement in this state. */
function onPlaced(fleet: FleetClusters, cluster: string, state: string, action: () => void): void {
  const { placements } = storeOf(fleet, cluster, 1);
  const append = placements.append.bind(placements);
  placements.append = (index, change) => {
    append(index, change);
    if (change.placements?.[0]?.state === state) action();
  };
}

/** Returns the rows of whichever cluster owns the database once the move has an outcome. */
async function ownersRows(fleet: FleetClusters, sql: string): Promise<unknown[][]> {
  const { state } = await fleet.finish(fleet.service("a").locate("main", 10_000));
  return await fleet.rows(state === "away" ? "b" : "a", "main", sql);
}

Deno.test("a leader that is deposed while its seal commits does not report an empty last round", async () => {
  await using fleet = await withMain({ a: 3, b: 1 });
  const a = fleet.cluster("a");
  const { driver } = a.node(1).member.group;
  onPlaced(fleet, "a", "sealed", () =>
    queueMicrotask(() => {
      const { term, lastIndex, lastTerm } = driver.raft;
      const vote = { kind: "vote", from: 2, to: 1, preVote: false, transfer: true } as const;
      driver.step({ ...vote, term: term + 1, lastIndex, lastTerm });
    }));
  const source = before("seal", fleet.steps("a"), () => a.write(1, INSERT));
  await fleet.finish(fleet.beginMove("main", "a", "b", { source })).catch(() => {});
  deepStrictEqual(await ownersRows(fleet, COUNT), [[2]]);
});

Deno.test("a copy that delayed requests rebuilt in part is neither compared nor accepted", async () => {
  for (const [interrupted, delayedCount] of [["digest", 1], ["arrive", 2]] as const) {
    await using fleet = await withMain({ a: 1, b: 1 });
    const steps = fleet.steps("b");
    const sent: Parameters<RunStep>[] = [];
    const target: RunStep = async (step, request) => {
      if (step === interrupted) {
        await steps("close", request as { move: string });
        for (const delayed of sent.slice(0, delayedCount)) await steps(...delayed);
      }
      sent.push([step, request]);
      return await steps(step, request);
    };
    const source = before("digest", fleet.steps("a"), () => fleet.cluster("a").write(1, INSERT));
    await rejects(fleet.move("main", "a", "b", { source, target }), { code: "transaction_conflict" });
    deepStrictEqual(await ownersRows(fleet, COUNT), [[2]]);
  }
});

Deno.test("a database that the target cannot open stays where it is", async () => {
  await using fleet = await withMain({ a: 1, b: 1 });
  const { pool } = fleet.cluster("b").node(1).member;
  const read = pool.read.bind(pool);
  pool.read = (view, query) =>
    query.kind === "pages" ? read(view, query) : read(view, { ...query, sql: "SELECT * FROM nothing" });
  await rejects(fleet.move("main", "a", "b"), { code: "sql_error" });
  await fleet.execute("a", "main", INSERT);
});

Deno.test("a target whose disk fills up as the database arrives still gets it", async (test) => {
  await test.step("the disk has no space beyond its reserve", async () => {
    await using fleet = await withMain({ a: 1, b: 1 });
    const { driver } = fleet.cluster("b").node(1).member.group;
    onPlaced(fleet, "b", "arriving", () => Object.defineProperty(driver, "rejectsWrites", { value: true }));
    await fleet.move("main", "a", "b");
    deepStrictEqual(await fleet.rows("b", "main", COUNT), [[1]]);
  });
  await test.step("the entry waits for space", async () => {
    await using fleet = await withMain({ a: 1, b: 1 });
    const { log } = fleet.cluster("b").node(1).member.group.options;
    const append = log.append.bind(log);
    const target = before("arrive", fleet.steps("b"), () => {
      log.append = () => {
        throw new NodeError("disk_full", "No space left on device");
      };
      fleet.clock.after(100, () => log.append = append);
    });
    await fleet.finish(fleet.beginMove("main", "a", "b", { target })).catch(() => {});
    deepStrictEqual(await ownersRows(fleet, COUNT), [[1]]);
  });
});

Deno.test("a delayed release does not drop the copy of a later move", async () => {
  await using fleet = await withMain({ a: 1, b: 1 });
  await fleet.finish(fleet.beginMove("main", "a", "b"));
  const { moves: [first] } = await fleet.finish(fleet.steps("a")("unfinished", {}));
  await fleet.move("main", "b", "a");
  await fleet.finish(fleet.beginMove("main", "a", "b"));
  await fleet.finish(fleet.steps("a")("release", { name: "main", epoch: first!.epoch! }));
  ok(storeOf(fleet, "a").find("main"));
});

Deno.test("a transaction that a seal interrupts on a follower gets the move's outcome", async () => {
  await using fleet = await withMain({ a: 3, b: 1 });
  const begin = (access: "deferred" | "write") =>
    fleet.finish(fleet.service("a", 2).beginTransaction("main", { access, timeoutMs: 10_000 }));
  const [reader, holder] = [await begin("deferred"), await begin("write")];
  await fleet.finish(reader.run({ sql: COUNT, parameters: [] }, AS_ARRAYS));
  const moving = fleet.beginMove("main", "a", "b");
  await fleet.until(() => storeOf(fleet, "a").placements.sealing.size > 0);
  fleet.clock.after(500, () => void holder.rollback());
  const writing = reader.run({ sql: INSERT, parameters: [] }, { ...AS_ARRAYS, needsWriter: true });
  const [code] = await fleet.finish(
    Promise.all([Promise.resolve(writing).catch((error) => error.code), moving]),
  );
  strictEqual(code, "database_moved");
});

Deno.test("a seal includes queued and spilled writes, and stops a concurrent transaction", async () => {
  await using fleet = await withMain({ a: 1, b: 1 }, { limits: SMALL_LIMITS });
  const a = fleet.cluster("a");
  await a.execute("PRAGMA concurrent_transactions = ON");
  const transaction = await fleet.finish(
    fleet.service("a").beginTransaction("main", { access: "deferred", timeoutMs: 10_000 }),
  );
  const options = { ...AS_ARRAYS, needsWriter: true, mayRehearse: true };
  await fleet.finish(transaction.run({ sql: INSERT, parameters: [] }, options));
  ok(transaction.isConcurrent);
  const fill = `INSERT INTO t SELECT randomblob(1000) FROM json_each('[${Array(2_000).fill(0)}]')`;
  const source = before("seal", fleet.steps("a"), async () => {
    await a.write(1, fill, { isQueued: true, idempotencyKey: "large" });
    await a.write(1, INSERT, { isQueued: true, idempotencyKey: "small" });
  });
  await fleet.move("main", "a", "b", { source });
  await rejects(fleet.finish(transaction.commit(10_000)), { code: "database_moved" });
  deepStrictEqual(await fleet.rows("b", "main", `SELECT (${COUNT}), * FROM pragma_integrity_check`), [[
    2_002,
    "ok",
  ]]);
  const outcome = fleet.service("b").writeOutcome({
    database: "main",
    idempotencyKey: "small",
    ...AS_ARRAYS,
  });
  strictEqual((await fleet.finish(outcome)).state, "committed");
});

Deno.test("an arriving copy survives a snapshot, a restart and a new leader", async () => {
  await using fleet = await withMain({ a: 1, b: 1 });
  const b = fleet.cluster("b");
  const source = before("seal", fleet.steps("a"), () => fleet.cluster("a").write(1, INSERT));
  const target = before("arrive", fleet.steps("b"), () => fleet.store.isDown = true);
  await rejects(fleet.move("main", "a", "b", { source, target }), { code: "fleet_unavailable" });
  fleet.cluster("a").crash(1);
  await fleet.finish(b.node(1).beginIndexRange(10_000));
  await b.add(2);
  await fleet.advance(2_000);
  await b.restart(2);
  await fleet.ready("b");
  await fleet.finish(b.node(1).transferLeadership(2, 10_000));
  fleet.store.isDown = false;
  await fleet.cluster("a").boot(1);
  deepStrictEqual(await fleet.rows("b", "main", COUNT, 2), [[2]]);
});

Deno.test("empty databases and every page size move, and are archived before their release", async () => {
  await using fleet = new FleetClusters();
  const archives = { a: new MemoryObjectStore(), b: new MemoryObjectStore() };
  for (const [name, store] of Object.entries(archives)) {
    await fleet.add(name, 1, {
      archive: { store, everyMs: 60_000, keepMs: 86_400_000, requestsPerSecond: 100 },
    });
    await (name === "a" ? fleet.found(name) : fleet.join(name));
  }
  await fleet.finish(fleet.service("a").createDatabase("empty", true, 10_000));
  await fleet.move("empty", "a", "b");
  await fleet.execute("b", "empty", "CREATE TABLE t (a)");
  await fleet.add("c", 1);
  await fleet.join("c");
  await rejects(fleet.move("empty", "b", "c"), /has an archive, but c has none/);
  for (const size of [512, 65_536]) {
    const name = `size${size}`;
    const plain = new DatabaseSync(":memory:");
    plain.exec(`PRAGMA page_size = ${size}; PRAGMA auto_vacuum = FULL;
      CREATE TABLE t AS SELECT randomblob(5000) AS body FROM json_each('[${Array(300).fill(0)}]')`);
    await fleet.finish(fleet.service("a").restore(name, ReadableStream.from([plain.serialize()]), 10_000));
    plain.close();
    const shrink = () => fleet.cluster("a").write(1, "DELETE FROM t WHERE rowid % 3", { database: name });
    await fleet.move(name, "a", "b", { source: before("seal", fleet.steps("a"), shrink) });
    ok(archives.b.objects.keys().some((object) => object.startsWith(`${name}/`)));
    deepStrictEqual(await fleet.rows("b", name, `SELECT (${COUNT}), * FROM pragma_integrity_check`), [[
      100,
      "ok",
    ]]);
  }
});

Deno.test("a database that is replaced or mounted just before the seal stays where it is", async () => {
  await using fleet = await withMain({ a: 1, b: 1 });
  const service = fleet.service("a");
  const { timeoutMs } = AS_ARRAYS;
  const races = {
    rollback: async () => {
      await service.branch("main", { name: "copy", timeoutMs });
      await service.rollback("main", { target: { database: "copy" }, keepAs: "old", timeoutMs });
    },
    upload: async () => service.restore("main", (await service.backup("main", timeoutMs)).chunks, timeoutMs),
    recreation: async () => {
      await service.dropDatabase("main", timeoutMs);
      await fleet.cluster("a").write(1, "CREATE TABLE t AS SELECT 1");
    },
    mount: () => service.openPageWriter("main", { holder: "test", holdMs: 60_000, timeoutMs }),
  };
  for (const [name, race] of Object.entries(races)) {
    const source = before("seal", fleet.steps("a"), race);
    await rejects(fleet.move("main", "a", "b", { source }), { code: "transaction_conflict" }, name);
    deepStrictEqual(await fleet.rows("a", "main", COUNT), [[1]]);
  }
});

Deno.test("a move whose view expires before the comparison can start over, even if the database shrank", async () => {
  await using fleet = await withMain({ a: 1, b: 1 }, { logBytesMax: 1024 * 1024 });
  const a = fleet.cluster("a");
  await a.execute("CREATE TABLE large AS SELECT randomblob(500000) AS body");
  const database = storeOf(fleet, "a").find("main")!;
  const source = before("digest", fleet.steps("a"), async () => {
    await a.write(1, "DROP TABLE large");
    await a.write(1, "VACUUM");
    const { published } = database;
    while (database.checkpoint.index < published) {
      await a.write(1, "UPDATE t SET body = randomblob(100000)");
      await sleep(fleet.clock, 5);
    }
  });
  await rejects(fleet.finish(fleet.beginMove("main", "a", "b", { source })), { code: "view_expired" });
  await fleet.move("main", "a", "b");
  deepStrictEqual(await fleet.rows("b", "main", COUNT), [[1]]);
});
