/**
 * Tests quotas on full nodes. A quota error gives the quota's name and value, and other databases are
 * unaffected.
 */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { ClientCluster } from "../support/client_cluster.ts";
import { type Member, NodeCluster } from "../support/node_cluster.ts";
import { type ErrorCode, NodeError } from "../../core/base/errors.ts";
import type { NodeId } from "../../core/base/ids.ts";
import { CREATE_QUOTAS } from "../../core/service/quota_table.ts";
import { SETTINGS_DATABASE } from "../../core/base/settings.ts";
import { LASTING_MS } from "../../core/group/read_failures.ts";

const MIB = 1024 * 1024;

type Limits = { readonly size?: number; readonly writes?: number; readonly percent?: number };

async function setQuota(
  cluster: NodeCluster,
  name: string,
  { size, writes, percent }: Limits,
): Promise<void> {
  const { node, id } = cluster.leader as Member;
  await cluster.finish(node.createDatabase(SETTINGS_DATABASE, false, 10_000));
  const row = "INSERT OR REPLACE INTO quotas VALUES (?, ?, ?, ?)";
  const parameters = [name, size ?? null, writes ?? null, percent ?? null];
  const statements = [{ sql: CREATE_QUOTAS, parameters: [] }, { sql: row, parameters }];
  await cluster.finish(cluster.write(id, "", { database: SETTINGS_DATABASE, kind: "batch", statements }));
}

function run(
  cluster: NodeCluster,
  database: string,
  sql: string,
  id: NodeId = 1,
  key?: string,
): Promise<unknown> {
  const idempotencyKey = key === undefined ? {} : { idempotencyKey: key };
  return cluster.finish(cluster.write(id, sql, { database, ...idempotencyKey }));
}

async function rejection(
  work: Promise<unknown>,
): Promise<{ code: ErrorCode; limit: unknown; error: NodeError }> {
  try {
    await work;
  } catch (error) {
    ok(error instanceof NodeError, String(error));
    return { code: error.code, limit: error.details.limit, error };
  }
  throw new Error("The request was not rejected");
}

const fill = (bytes: number): string => `INSERT INTO t VALUES (zeroblob(${bytes}))`;

Deno.test("a database at its size quota rejects growth but allows DELETE and VACUUM, and other databases are unaffected", async () => {
  const cluster = await NodeCluster.start(3);
  for (const name of ["full", "other"]) await run(cluster, name, "CREATE TABLE t (v)");
  await setQuota(cluster, "*", { size: MIB });
  await setQuota(cluster, "other", { size: 0 });
  await run(cluster, "full", fill(MIB / 2));
  await run(cluster, "full", "INSERT INTO t VALUES ('small')");
  for (const id of [1, 2]) {
    const { code, limit, error } = await rejection(run(cluster, "full", fill(MIB / 2), id));
    deepStrictEqual([code, limit], ["database_full", { name: "size_bytes", value: MIB }]);
    ok(error.message.includes(String(MIB)), error.message);
    await run(cluster, "other", fill(MIB));
  }
  deepStrictEqual(await cluster.rows(1, "SELECT length(v) FROM t", { database: "full" }), [[MIB / 2], [5]]);
  // With a quota below the current size, existing data stays and can be deleted.
  await setQuota(cluster, "full", { size: MIB / 8 });
  await rejection(run(cluster, "full", fill(5_000)));
  for (let i = 0; i < 200; i++) await run(cluster, "full", "DELETE FROM t WHERE v = 'none'", 1, `key ${i}`);
  // The returned rows are stored with the idempotency key, so they do not count toward the quota.
  const returning = "DELETE FROM t WHERE v = 'small' RETURNING hex(zeroblob(100000))";
  await run(cluster, "full", returning, 1, "large");
  await run(cluster, "full", "DELETE FROM t");
  await run(cluster, "full", "VACUUM");
  await run(cluster, "full", fill(5_000));
  const { limit } = await rejection(run(cluster, "full", fill(MIB / 8)));
  deepStrictEqual(limit, { name: "size_bytes", value: MIB / 8 });
  await cluster.close();
});

Deno.test("a database whose idempotency keys exceed its quota can be restored from its backup", async () => {
  const cluster = await NodeCluster.start(1);
  await run(cluster, "main", "CREATE TABLE t AS SELECT zeroblob(50000) AS v");
  await setQuota(cluster, "main", { size: MIB / 8 });
  for (let i = 0; i < 5; i++) await run(cluster, "main", "UPDATE t SET v = v RETURNING v", 1, `key ${i}`);
  const { chunks } = await cluster.finish(cluster.node(1).backup("main", 10_000));
  await cluster.finish(cluster.node(1).restore("main", chunks, 10_000));
  await cluster.untilInline(1, "writes", () => run(cluster, "main", "INSERT INTO t VALUES (1)"));
  await run(cluster, "main", fill(20_000));
  strictEqual((await rejection(run(cluster, "main", fill(MIB / 8)))).code, "database_full");
  await cluster.close();
});

Deno.test("a database whose idempotency keys exceed its quota can be copied and rolled back to", async () => {
  const cluster = await NodeCluster.start(2, { retainMs: 3_600_000 });
  const { client, db } = new ClientCluster(cluster);
  await run(cluster, "main", "CREATE TABLE t AS SELECT zeroblob(120000) AS v");
  await setQuota(cluster, "*", { size: MIB / 8 });
  await setQuota(cluster, "small", { size: MIB / 16 });
  for (let i = 0; i < 5; i++) await run(cluster, "main", "UPDATE t SET v = v RETURNING v", 1, `key ${i}`);
  const node = cluster.node(2);
  const upload = async (name: string) =>
    await node.restore(name, (await node.backup("main", 10_000)).chunks, 10_000);
  const branch = (name: string) => node.branch("main", { name, timeoutMs: 10_000 });
  for (const copy of [upload, branch]) {
    await cluster.finish<unknown>(copy(copy.name));
    strictEqual((await rejection(run(cluster, copy.name, fill(20_000)))).code, "database_full");
    strictEqual((await rejection(cluster.finish<unknown>(copy("small")))).code, "database_full");
  }
  await cluster.finish(client.createDatabase("tenant", { from: "main" }));
  const { index } = await cluster.finish(db.query("SELECT 1"));
  await cluster.finish(client.createDatabase("empty"));
  await cluster.finish(db.rollback({ to: "empty", keepAs: "kept" }));
  await cluster.finish(db.rollback({ to: "kept" }));
  await cluster.finish(db.branch("earlier", { asOf: index }));
  deepStrictEqual(await cluster.rows(1, "SELECT length(v) FROM t", { database: "earlier" }), [[120_000]]);
  await cluster.close();
});

Deno.test("the size quota also applies to interactive transactions and uploads (promise 5)", async () => {
  const cluster = await NodeCluster.start(1);
  await run(cluster, "full", "CREATE TABLE t (v)");
  await run(cluster, "large", "CREATE TABLE t (v)");
  await run(cluster, "large", fill(2 * MIB));
  await setQuota(cluster, "full", { size: MIB });
  const node = cluster.node(1);
  const options = { timeoutMs: 1_000, format: "json", rowShape: "arrays" } as const;
  const transaction = await cluster.finish(
    node.beginTransaction("full", { access: "write", timeoutMs: 1_000 }),
  );
  await cluster.finish(transaction.run({ sql: fill(2 * MIB), parameters: [] }, options));
  const committed = await rejection(cluster.finish(transaction.commit(1_000)));
  deepStrictEqual(committed.limit, { name: "size_bytes", value: MIB });
  strictEqual(transaction.isOpen, false);
  const { chunks } = await cluster.finish(node.backup("large", 10_000));
  const uploaded = await rejection(cluster.finish(node.restore("full", chunks, 10_000)));
  deepStrictEqual([uploaded.code, uploaded.limit], ["database_full", { name: "size_bytes", value: MIB }]);
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t", { database: "full" }), [[0]]);

  // Each upload takes disk space, so only one may run at a time.
  const { promise: left, resolve: leave } = Promise.withResolvers<void>();
  const slow = async function* (): AsyncGenerator<Uint8Array> {
    yield new Uint8Array(100);
    await left;
  };
  const first = rejection(node.restore("full", slow(), 10_000));
  strictEqual((await rejection(cluster.finish(node.restore("full", slow(), 10_000)))).code, "queue_full");
  leave();
  strictEqual((await cluster.finish(first)).code, "database_file_invalid");
  await cluster.close();
});

Deno.test("a branch must fit the quota of its own name", async () => {
  const cluster = await NodeCluster.start(1);
  await run(cluster, "main", "CREATE TABLE t AS SELECT randomblob(20000)");
  await setQuota(cluster, "small", { size: 8_192 });
  const branch = (name: string) =>
    cluster.finish(cluster.node(1).branch("main", { name, timeoutMs: 10_000 }));
  const { code, limit } = await rejection(branch("small"));
  deepStrictEqual([code, limit], ["database_full", { name: "size_bytes", value: 8_192 }]);
  await branch("other");
  await cluster.close();
});

Deno.test("a write rate quota holds across leader changes, affects only its database, and updates immediately (promise 5)", async () => {
  const cluster = await NodeCluster.start(3);
  for (const name of ["busy", "other"]) await run(cluster, name, "CREATE TABLE t (v)");
  await setQuota(cluster, "busy", { writes: 2 });
  const assertRateLimited = async (): Promise<void> => {
    const { id } = cluster.leader as Member;
    const writes = Array.from({ length: 5 }, () => cluster.write(id, fill(1), { database: "busy" }));
    const responses = await cluster.finish(Promise.allSettled(writes));
    const rejected = responses.filter(({ status }) => status === "rejected") as PromiseRejectedResult[];
    strictEqual(rejected.length, 3);
    const { code, retry, details } = rejected[0]!.reason as NodeError;
    deepStrictEqual(
      [code, retry, details.limit],
      ["rate_limited", "safe", {
        name: "writes_per_second",
        value: 2,
      }],
    );
    for (let i = 0; i < 5; i++) await run(cluster, "other", fill(1), id);
    await cluster.advance(500);
    await run(cluster, "busy", fill(1), id);
  };
  await assertRateLimited();
  const old = cluster.leader as Member;
  cluster.crash(old.id);
  await cluster.until(() => cluster.leader !== undefined && cluster.leader.id !== old.id);
  await cluster.advance(1_000);
  await assertRateLimited();
  await setQuota(cluster, "busy", { writes: 1_000 });
  const { id } = cluster.leader as Member;
  for (let i = 0; i < 20; i++) await run(cluster, "busy", fill(1), id);
  // Rejected writes had no effect, so they are safe to retry.
  deepStrictEqual(await cluster.rows(id, "SELECT count(*) FROM t", { database: "busy" }), [[2 * 3 + 20]]);
  await cluster.boot(old.id);
  await cluster.close();
});

Deno.test("quotas apply after a restart", async () => {
  const cluster = await NodeCluster.start(1);
  await run(cluster, "busy", "CREATE TABLE t (v)");
  await setQuota(cluster, "*", { writes: 1 });
  await cluster.restart(1);
  await cluster.advance(1_000);
  const writes = [1, 2, 3].map(() => cluster.write(1, fill(1), { database: "busy" }));
  const responses = await cluster.finish(Promise.allSettled(writes));
  deepStrictEqual(responses.map(({ status }) => status), ["fulfilled", "rejected", "rejected"]);
  await cluster.close();
});

Deno.test("a raised quota takes effect on an idle node even if the first attempt to read it failed", async () => {
  const cluster = await NodeCluster.start(1);
  await setQuota(cluster, "full", { size: MIB / 4 });
  await run(cluster, "full", "CREATE TABLE t (v)");
  await rejection(run(cluster, "full", fill(MIB / 2)));
  const { readerGate } = cluster.member(1);
  readerGate.hold();
  await setQuota(cluster, "full", { size: MIB });
  const isLogged = () => cluster.events.some(({ name }) => name.endsWith("_unreadable"));
  readerGate.release();
  await cluster.advance(LASTING_MS);
  await run(cluster, "full", fill(MIB / 2));
  readerGate.hold();
  await setQuota(cluster, "full", { size: 2 * MIB });
  ok(!isLogged(), "a short failure is not an error");
  await cluster.advance(2 * LASTING_MS);
  ok(cluster.events.some(({ name }) => name === "quotas_unreadable"));
  readerGate.release();
  await cluster.close();
});

Deno.test("a rollback applies the size quota to a chosen name, but not to the default name", async () => {
  const cluster = await NodeCluster.start(1, { retainMs: 60_000 });
  for (const name of ["big", "small"]) await run(cluster, name, "CREATE TABLE t (v)");
  const { index } = await cluster.finish(cluster.write(1, fill(MIB), { database: "big" }));
  await setQuota(cluster, "*", { size: MIB });
  await setQuota(cluster, "big", { size: 0 });
  const rollBack = (keepAs: string, target: { index: number } | { database: string } = { index }) =>
    cluster.finish(cluster.node(1).rollback("big", { target, keepAs, timeoutMs: 10_000 }));
  for (const keepAs of ["copy", "other-undone-20261220-101500"]) {
    const { code, limit } = await rejection(rollBack(keepAs));
    deepStrictEqual([code, limit], ["database_full", { name: "size_bytes", value: MIB }]);
  }
  strictEqual((await rejection(rollBack("small", { database: "small" }))).code, "database_full");
  await rollBack("big-undone-20261220-101500");
  await cluster.close();
});
