import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { Mover } from "../../../net/cli/fleet/mover.ts";
import { peersOf } from "../../../net/cli/fleet/peers.ts";
import { releaseCopies } from "../../../net/cli/fleet/release_copies.ts";
import { CapturedOutput } from "../../../tests/support/captured_context.ts";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import {
  CALL_MS,
  directoryRequest,
  mountDirectory,
  MountedFile,
  mountRequest,
  mountsOf,
  RECORD,
} from "../../../tests/support/mounted_file.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { LIMITS } from "../../base/limits.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { MountRecord, MountRequest } from "../../service/mounts.ts";
import type { MountDeps } from "./mount_deps.ts";
import { SELECT_RECORDS } from "./record_table.ts";
import { Records } from "./records.ts";

const RECORDED = {
  code: "statement_refused",
  message:
    /options --replicate data.db=shop --files files --exclude '\*.log' --exclude \/cache, but.*files upload/,
};
const PLAIN = mountRequest("web2", "shop");
const CHANGED: MountRecord = { ...RECORD, excludes: ["*.log"] };

/** Starts a mount and stops it. It stores its record only if `records` is set. */
async function visit(cluster: NodeCluster, request: MountRequest, records = false): Promise<void> {
  const mounts = mountsOf(cluster);
  const { owner } = await mounts.acquireMount(request, CALL_MS);
  if (records) await mounts.recordMount(owner, request.directory, CALL_MS);
  await mounts.releaseMount(owner, CALL_MS);
}

async function startRecorded(size = 1): Promise<NodeCluster> {
  const cluster = await NodeCluster.start(size);
  await (await mountDirectory(mountsOf(cluster))).shop.release();
  return cluster;
}

Deno.test("every other set of databases, paths or patterns is rejected, also on a standby and after an election", async () => {
  const cluster = await NodeCluster.start(3);
  const { shop } = await mountDirectory(mountsOf(cluster, 2));
  const others: MountRecord[] = [
    CHANGED,
    { ...RECORD, named: [] },
    { ...RECORD, database: "new" },
    { ...RECORD, named: [{ path: "other.db", database: "shop" }] },
    { ...RECORD, named: [...RECORD.named, { path: "new.db", database: "new" }] },
  ];
  const assertRejected = async (): Promise<void> => {
    const requests = [PLAIN, mountRequest("web2", "shop", "files")];
    for (const request of [...requests, ...others.map((each) => directoryRequest("web2", each))]) {
      await rejects(visit(cluster, request), RECORDED);
    }
  };
  await assertRejected();
  await shop.release();
  cluster.crash(1);
  await cluster.until(() => cluster.leaderId > 1);
  await assertRejected();
  equal(cluster.node(cluster.leaderId).changeIndex("new"), 0);
  await visit(cluster, directoryRequest("web2", { ...RECORD, excludes: ["/cache", "*.log", "/cache"] }));
  await cluster.boot(1);
  await cluster.close();
});

Deno.test("only recordMount() stores or changes a record, even of unwritten databases, and a repeat writes nothing", async () => {
  const cluster = await NodeCluster.start(1);
  const mounts = mountsOf(cluster);
  await visit(cluster, directoryRequest("web1"));
  await visit(cluster, PLAIN);
  await visit(cluster, directoryRequest("web1"), true);
  await rejects(visit(cluster, PLAIN), RECORDED);
  const changing = { ...directoryRequest("web1", CHANGED), changesRecord: true };
  await visit(cluster, changing);
  await rejects(visit(cluster, directoryRequest("web1", CHANGED)), RECORDED);

  const { owner } = await mounts.acquireMount(changing, CALL_MS);
  await rejects(mounts.recordMount(owner, { ...RECORD, named: [] }, CALL_MS), { code: "bad_request" });
  await mounts.recordMount(owner, CHANGED, CALL_MS);
  const { raft } = cluster.node(1).member.group.driver;
  const { lastIndex } = raft;
  await mounts.recordMount(owner, CHANGED, CALL_MS);
  equal(raft.lastIndex, lastIndex);
  await mounts.releaseMount(owner, CALL_MS);
  await rejects(mounts.recordMount(owner, RECORD, CALL_MS), { code: "mount_lost" });
  await rejects(visit(cluster, directoryRequest("web1")), /--exclude '\*.log', but this mount has/);

  await visit(cluster, { ...directoryRequest("web1", { ...RECORD, named: [] }), changesRecord: true }, true);
  await visit(cluster, PLAIN);
  await cluster.close();
});

Deno.test("a record is not stored after its lease has ended", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const { owner } = await mountsOf(cluster).acquireMount(directoryRequest("web1"), CALL_MS);
  cluster.member(1).readerGate.hold();
  const recording = rejects(node.recordMount(owner, RECORD, CALL_MS), { code: "mount_lost" });
  await cluster.advance(100);
  const releasing = node.releaseMount(owner, CALL_MS);
  await cluster.advance(100);
  cluster.member(1).readerGate.release();
  await cluster.finish(Promise.all([recording, releasing]));
  await visit(cluster, PLAIN);
  await cluster.close();
});

Deno.test("no mount starts while the records cannot be read", async () => {
  const cluster = await startRecorded();
  const { pool } = cluster.node(1).member;
  const read = pool.read;
  pool.read = (view, query) =>
    query.sql === SELECT_RECORDS ? Promise.reject(new Error("no executor")) : read.call(pool, view, query);
  await rejects(visit(cluster, PLAIN), { code: "timeout", message: /mount records.*no executor/ });
  // The reader is now pausing, and the error still gives the cause.
  await rejects(visit(cluster, PLAIN), { code: "timeout", message: /no executor/ });
  pool.read = read;
  await cluster.advance(1_000, 50);
  await rejects(visit(cluster, PLAIN), RECORDED);
  await cluster.close();
});

Deno.test("a change to the settings just after a check has begun does not fail it", async () => {
  const cluster = await startRecorded();
  const { store } = cluster.node(1).member.group.options;
  const records = new Records({ store } as MountDeps);
  const find = store.find;
  // The settings appear before the check's next microtask.
  store.find = () => undefined;
  const checking = records.check(PLAIN);
  store.find = find;
  deepStrictEqual(await checking, []);
  await cluster.close();
});

Deno.test("an invalid record is rejected", async () => {
  const cluster = await NodeCluster.start(2);
  const large = { ...RECORD, excludes: ["x".repeat(LIMITS.mountRecordBytesMax)] };
  await rejects(visit(cluster, directoryRequest("web1", large)), /use fewer patterns/);
  await rejects(visit(cluster, { ...PLAIN, directory: RECORD }), /must name each of the mount's databases/);
  await visit(cluster, PLAIN);
  await cluster.close();
});

Deno.test("the record outlasts restores and rollbacks of its databases, and a restore of older settings", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const plain = await MountedFile.open(mountsOf(cluster), "shop");
  await plain.commit("CREATE TABLE t (x)");
  await plain.release();
  await cluster.finish(node.branch("shop", { name: "earlier", timeoutMs: CALL_MS }));
  const { chunks } = await cluster.finish(node.backup(SETTINGS_DATABASE, CALL_MS));
  const settings = await cluster.finish(Array.fromAsync({ [Symbol.asyncIterator]: () => chunks }));
  await (await mountDirectory(mountsOf(cluster))).shop.release();
  const changes = [
    () => node.rollback("shop", { target: { database: "earlier" }, keepAs: "undone", timeoutMs: CALL_MS }),
    () => node.restore("shop", ReadableStream.from([plain.bytes.slice()]), CALL_MS),
    () => node.restore(SETTINGS_DATABASE, ReadableStream.from(settings), CALL_MS),
    () => node.clearMark("shop", CALL_MS),
    () => node.dropDatabase("shop", CALL_MS),
  ];
  for (const change of changes) {
    await cluster.finish<unknown>(change());
    await rejects(visit(cluster, PLAIN), RECORDED);
  }
  await cluster.close();
});

Deno.test("a copy under another name has no record, and a database keeps its journal mode", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const plain = await MountedFile.open(mountsOf(cluster), "shop");
  await plain.commit("CREATE TABLE t (x)");
  await plain.release();
  await visit(cluster, directoryRequest("web1"), true);
  const { shop } = await mountDirectory(mountsOf(cluster));
  deepStrictEqual(shop.bytes.subarray(18, 20), plain.bytes.subarray(18, 20));
  for (const name of ["shop", "files"]) {
    await cluster.finish(node.branch(name, { name: `${name}-test`, timeoutMs: CALL_MS }));
  }
  const named = [{ path: "data.db", database: "shop-test" }];
  await visit(cluster, directoryRequest("web2", { ...RECORD, database: "files-test", named }));
  await cluster.close();
});

Deno.test("dropping the files' database and then unmarking ends the use of --files", async () => {
  const cluster = await startRecorded();
  await cluster.finish(cluster.node(1).dropDatabase("files", CALL_MS));
  await rejects(visit(cluster, PLAIN), RECORDED);
  await cluster.finish(cluster.node(1).clearMark("shop", CALL_MS));
  await visit(cluster, PLAIN);
  await visit(cluster, PLAIN);
  await visit(cluster, mountRequest("web2", "files"));
  await cluster.close();
});

Deno.test("dropping all of a mount's databases frees their names", async () => {
  const cluster = await startRecorded();
  for (const name of ["shop", "files"]) await cluster.finish(cluster.node(1).dropDatabase(name, CALL_MS));
  for (const request of [PLAIN, PLAIN, directoryRequest("web2", CHANGED)]) await visit(cluster, request);
  await cluster.close();
});

Deno.test("the record moves with each database of a fleet", async () => {
  await using clients = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = clients;
  await fleet.finish(mountDirectory(fleet.service("a")).then(({ shop }) => shop.release()));
  const [client, { signal }] = [clients.client("a"), new AbortController()];
  const { clusters } = (await fleet.finish(client.fleet()))!;
  const [a, b] = peersOf(clusters, { client, signal, output: new CapturedOutput() });
  const mover = new Mover(b!, signal);
  const acquire = (request: MountRequest) => fleet.finish(fleet.service("b").acquireMount(request, CALL_MS));
  await fleet.finish(mover.move("shop", a!, () => {}));
  await rejects(acquire(PLAIN), RECORDED);
  // This cluster must not take the database that has moved for a dropped one.
  await fleet.finish(releaseCopies([a!], [a!, b!], () => true, { signal }));
  await fleet.finish(fleet.service("a").dropDatabase("files", CALL_MS));
  await rejects(
    fleet.finish(fleet.service("a").acquireMount(mountRequest("web2", "files"), CALL_MS)),
    RECORDED,
  );
  await fleet.execute("a", "files", "CREATE TABLE t (x)");
  await fleet.finish(mover.move("files", a!, () => {}));
  await rejects(acquire(directoryRequest("web2", CHANGED)), RECORDED);
  await acquire(directoryRequest("web2"));
});
