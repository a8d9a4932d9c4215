import { deepStrictEqual, equal, notEqual, ok, rejects } from "node:assert/strict";
import { deployment } from "../../../tests/support/module_text.ts";
import { CALL_MS, MountedFile, mountRequest, mountsOf } from "../../../tests/support/mounted_file.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { LIMITS } from "../../base/limits.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";

const TAKEN = { code: "database_mounted", message: /web1 has mounted/ };
const LOST = { code: "mount_lost" };
const TABLE = "CREATE TABLE t (x)";

function acquire(cluster: NodeCluster, holder: string, ...names: string[]) {
  return mountsOf(cluster).acquireMount(mountRequest(holder, ...names), CALL_MS);
}

/** Asserts that a standby can start one lease from now, and no earlier. */
async function takeOverAfterLease(cluster: NodeCluster): Promise<MountedFile> {
  await cluster.advance(LIMITS.mountLeaseMs - 200, 50);
  await rejects(acquire(cluster, "web2", "main"), TAKEN);
  await cluster.advance(2_000, 50);
  return await MountedFile.open(mountsOf(cluster), "main", "web2");
}

Deno.test("renewals keep a lease without log entries, and an expired owner cannot finish its commit", async () => {
  const cluster = await NodeCluster.start(3);
  const file = await MountedFile.open(mountsOf(cluster, 2));
  const [first, last] = file.partsFor(TABLE, 4_096);
  await file.send(first!);
  const { raft } = cluster.node(1).member.group.driver;
  const { lastIndex } = raft;
  await cluster.advance(6_000, 50);
  await file.renew();
  equal(raft.lastIndex, lastIndex);
  const next = await takeOverAfterLease(cluster);
  await rejects(file.send({ ...last!, fence: next.state.fence }), LOST);
  await rejects(file.renew(), LOST);
  await rejects(file.fence(), LOST);
  await file.release();
  await next.commit(TABLE);
  await cluster.close();
});

Deno.test("a new leader waits a full lease, and the deposed one neither renews nor ends it", async () => {
  const cluster = await NodeCluster.start(3);
  const file = await MountedFile.open(mountsOf(cluster, 1));
  await cluster.advance(5_000, 50);
  cluster.network.partition([1], [2, 3]);
  const calls = Promise.allSettled(
    [file.owner, "2.newer:main"].map((owner) => cluster.node(1).renewMount(owner, CALL_MS)),
  );
  await cluster.until(() => cluster.leaderId !== 1);
  await takeOverAfterLease(cluster);
  ok((await calls).every((call) => call.status === "rejected" && call.reason.retry === "safe"));
  await cluster.close();
});

Deno.test("a restarted leader protects a mounted database, and renews, before it has read the leases", async () => {
  const cluster = await NodeCluster.start(1);
  const file = await MountedFile.open(mountsOf(cluster));
  await cluster.execute(TABLE, "other");
  cluster.member(1).readerGate.hold();
  await cluster.restart(1);
  const drops = ["main", SETTINGS_DATABASE].map((name) => cluster.node(1).dropDatabase(name, CALL_MS));
  const changes = [cluster.write(1, TABLE), ...drops].map((change) => rejects(change, /web1 has mounted/));
  await cluster.advance(300);
  await file.renew();
  cluster.member(1).readerGate.release();
  await cluster.finish(Promise.all(changes));
  await file.fence();
  await file.commit(TABLE);
  await cluster.close();
});

Deno.test("a cancellation ends the mount immediately, survives a restart, and makes a standby wait", async () => {
  for (const restarts of [false, true]) {
    const cluster = await NodeCluster.start(1);
    const file = await MountedFile.open(mountsOf(cluster));
    await cluster.advance(5_000, 50);
    const { activities } = await cluster.finish(cluster.node(1).activity("main"));
    deepStrictEqual(activities.map(({ sql, state }) => [sql, state]), [['MOUNTED BY "web1"', "idle"]]);
    equal(await cluster.finish(cluster.node(1).cancel("main", activities[0]!.id)), "cancelled");
    await rejects(file.commit(TABLE), { ...LOST, message: /canceled/ });
    await cluster.advance(100);
    if (restarts) await cluster.restart(1);
    await rejects(file.fence(), LOST);
    await rejects(file.renew(), LOST);
    await file.release();
    await rejects(acquire(cluster, "web1", "main"), TAKEN);
    await takeOverAfterLease(cluster);
    await cluster.close();
  }
});

Deno.test("a mount gets all of its databases or none, a retry gets the same lease, and an ID is never reused", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const attempts = [["a", "b"], ["b", "a"]].map((names) =>
    node.acquireMount(mountRequest("web1", ...names), CALL_MS)
  );
  const [lease, concurrent] = await cluster.finish(Promise.all(attempts));
  deepStrictEqual([concurrent, await acquire(cluster, "web1", "a", "b")], [lease, lease]);
  await rejects(acquire(cluster, "web1", "a"), TAKEN);
  await rejects(acquire(cluster, "web2", "b", "c"), TAKEN);
  const databases = [{ name: "c", mayCreate: true }, { name: "d", mayCreate: false }];
  await rejects(
    mountsOf(cluster).acquireMount({ ...mountRequest("web2", "c", "d"), databases }, CALL_MS),
    /no database d/,
  );
  deepStrictEqual([node.changeIndex("c"), node.changeIndex("d")], [0, 0]);
  await mountsOf(cluster).releaseMount(lease!.owner, CALL_MS);
  notEqual((await acquire(cluster, "web1", "a", "b")).owner, lease!.owner);
  const many = Array.from({ length: LIMITS.mountDatabasesMax + 1 }, (_, at) => `d${at}`);
  for (const names of [[], many, ["x", "x"], ["x", "y,z"], [SETTINGS_DATABASE]]) {
    await rejects(acquire(cluster, "web2", ...names), { code: "bad_request" });
  }
  await rejects(acquire(cluster, "two\nlines", "x"), /printable/);
  equal(node.changeIndex("x"), 0);
  await cluster.close();
});

Deno.test("restoring the settings keeps the current leases, and brings back no earlier one", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const earlier = await MountedFile.open(mountsOf(cluster), "earlier");
  const { chunks } = await cluster.finish(node.backup(SETTINGS_DATABASE, CALL_MS));
  await earlier.release();
  const current = await MountedFile.open(mountsOf(cluster));
  await cluster.finish(node.restore(SETTINGS_DATABASE, chunks, CALL_MS));
  await cluster.restart(1);
  await current.renew();
  await rejects(earlier.fence(), LOST);
  await cluster.close();
});

Deno.test("a mount waits for an open transaction, and needs a database without scheduled work", async () => {
  const cluster = await NodeCluster.start(2);
  const node = cluster.node(1);
  await cluster.execute(TABLE, "free");
  const statements = [{
    sql: "CALL modules.deploy(?)",
    parameters: [deployment("m", "run: () => 1", [], { run: { every_ms: 60_000 } })],
  }];
  await cluster.finish(cluster.write(1, "", { database: "timed", statements }));
  await rejects(acquire(cluster, "web1", "free", "timed"), /Cannot mount timed: it has timers/);
  const transaction = await cluster.finish(
    node.beginTransaction("main", { access: "write", timeoutMs: CALL_MS }),
  );
  const waiting = rejects(node.acquireMount(mountRequest("web1", "main"), CALL_MS), /it has pending jobs/);
  const add = { sql: "CALL jobs.add(?)", parameters: ['{"name": "mail.send"}'] };
  await cluster.finish(transaction.run(add, { format: "json", rowShape: "arrays", timeoutMs: CALL_MS }));
  await cluster.finish(Promise.all([transaction.commit(CALL_MS), waiting]));
  await cluster.execute("INSERT INTO t VALUES (1)", "free");
  await cluster.close();
});

Deno.test("a takeover works while a node has been down since the leader started", async () => {
  const cluster = await NodeCluster.start(3);
  await (await MountedFile.open(mountsOf(cluster))).release();
  cluster.crash(3);
  for (const id of [1, 2]) await cluster.restart(id);
  await acquire(cluster, "web2", "main");
  await cluster.boot(3);
  await cluster.close();
});
