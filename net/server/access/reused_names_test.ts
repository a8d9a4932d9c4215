/** Tests which dropped databases a token can read after their names have been reused. */
import { deepStrictEqual } from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { SignJWT } from "jose";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import type { AsOf } from "../../../core/service/sql.ts";
import { ArchivingCluster, failStore } from "../../../tests/support/archiving_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { Access } from "./access.ts";
import { SignedTokens } from "./signed_tokens.ts";

const timeoutMs = 10_000;
const { publicKey, privateKey } = generateKeyPairSync("ed25519");
const DIFF = { rowsMax: 1, format: "json", timeoutMs } as const;

/** A cluster whose database `main` has an archived state at `index` and `wallMs`. */
async function start() {
  const bench = await ArchivingCluster.start(1, {}, { retainMs: 3_600_000 });
  const { cluster, leader } = bench;
  const { clock } = cluster.network;
  const signed = new SignedTokens([publicKey], clock);
  const access = new Access(leader, { clock, random: new SeededRandom(1), token: "admin", signed });
  const nodeOf = async (token: string) => access.nodeFor(await cluster.finish(access.admit(token)));
  const issue = async (role: "client" | "admin" = "client") => {
    const grants = [{ database: "*", right: "schema" }] as const;
    return nodeOf(
      (await cluster.finish(access.tokens.create({ role, grants, note: "", expiresMs: undefined }))).token,
    );
  };
  const sign = async (hasTime = true) => {
    const p = { rw: { ns: ["main", "kept", ...Array.from({ length: 50 }, (_, n) => `copy${n}`)] } };
    const claims = hasTime ? { p, iat: Math.floor(clock.wallMs() / 1_000) } : { p };
    return nodeOf(await new SignJWT(claims).setProtectedHeader({ alg: "EdDSA" }).sign(privateKey));
  };
  const { index } = await cluster.finish(cluster.write(1, "CREATE TABLE secret (a)"));
  await bench.settle();
  const wallMs = bench.wallMs;
  const succeeds = (attempt: unknown) =>
    cluster.finish(attempt).then(() => true, (error) => {
      if (error instanceof NodeError && error.code === "database_not_found") return false;
      throw error;
    });
  let count = 0;
  /** Returns the operations that let the client read the archived state. */
  const reached = async (node: NodeService, asOf: AsOf = { wallMs }) => {
    const attempts: Record<string, () => unknown> = {
      backup: async () => (await node.backup("main", timeoutMs, undefined, asOf)).chunks.return?.(),
      diff_from: async () => (await node.diff("main", { ...DIFF, fromAsOf: asOf })).rest.return?.(),
      diff_to: async () => (await node.diff("main", { ...DIFF, asOf })).rest.return?.(),
      branch: () => node.branch("main", { name: `copy${count++}`, asOf, timeoutMs }),
      restore: () => node.restoreAsOf(`copy${count++}`, { from: "main", asOf, replace: false, timeoutMs }),
    };
    const names = [];
    for (const [name, attempt] of Object.entries(attempts)) if (await succeeds(attempt())) names.push(name);
    const changes = await cluster.finish(node.changes("main"));
    return changes.some((change) => change.wallMs <= wallMs) ? [...names, "history"] : names;
  };
  const reuse = async () => {
    await bench.wait(1_100);
    await cluster.finish(leader.dropDatabase("main", timeoutMs));
    await bench.write("CREATE TABLE other (a)");
  };
  return { bench, index, wallMs, issue, sign, succeeds, reached, reuse };
}

const ALL = ["backup", "diff_from", "diff_to", "branch", "restore", "history"];

Deno.test("a token cannot access a database dropped before its creation, but older tokens and admins can", async () => {
  const { bench, index, issue, sign, succeeds, reached, reuse } = await start();
  const older = [await issue(), await sign()];
  await reuse();
  const newer = [await issue(), await sign(), await sign(false)];
  await bench.settle();
  // Wait until the nodes have discarded their records of the drop, so that only the archive knows about it.
  await bench.until(() => bench.leader.member.group.options.changed!.drops.size === 0);
  for (const node of [...older, await issue("admin")]) deepStrictEqual(await reached(node), ALL);
  for (const node of newer) {
    deepStrictEqual([await reached(node), await reached(node, { index })], [[], []]);
    deepStrictEqual(
      await succeeds(node.rollback("main", { target: { index }, keepAs: "kept", timeoutMs })),
      false,
    );
  }
  // Remove the archive's drop marker. The drop must still be detected, because a new database has the same
  // name.
  await bench.store.remove([...bench.store.objects.keys()].filter((name) => name.includes("/dropped/")));
  deepStrictEqual(await reached(newer[0]!), []);
  await bench.cluster.close();
});

Deno.test("a drop hides a database from new tokens before the archive has recorded it", async () => {
  const { bench, issue, sign, reached, reuse } = await start();
  const older = await sign();
  await bench.settle();
  bench.store.beforePut = () => failStore("it is down");
  await reuse();
  deepStrictEqual([await reached(await issue()), await reached(older)], [[], ALL]);
  bench.store.beforePut = () => {};
  await bench.cluster.close();
});

Deno.test("a new signed token reads the history from before a rollback, until the name is dropped and reused", async () => {
  const { bench, index, sign, succeeds, reached, reuse } = await start();
  await bench.wait(3_000);
  await bench.cluster.finish(
    bench.leader.rollback("main", { target: { index }, keepAs: "undone", timeoutMs }),
  );
  const query = {
    database: "main",
    sql: "SELECT * FROM secret",
    parameters: [],
    level: "as_of",
    asOf: { index },
  } as const;
  const fromLog = async (node: NodeService) => [
    await succeeds(node.query({ ...query, format: "json", rowShape: "arrays", timeoutMs })),
    await succeeds(node.openPages("main", index, timeoutMs).then((pages) => pages.close())),
  ];
  const afterRollback = await sign();
  deepStrictEqual([await reached(afterRollback), await fromLog(afterRollback)], [ALL, [true, true]]);
  await reuse();
  const afterDrop = await sign();
  deepStrictEqual([await reached(afterDrop), await fromLog(afterDrop)], [[], [false, false]]);
  await bench.cluster.close();
});

Deno.test("one database's tokens cannot use up all archive fetches", async () => {
  const { bench, wallMs, sign, reuse } = await start();
  const client = await sign();
  await reuse();
  const backUp = async (node: NodeService) =>
    (await node.backup("main", timeoutMs, undefined, { wallMs })).chunks.return?.();
  const nodes = [...Array.from({ length: LIMITS.archiveFetchesMax }, () => client), bench.leader];
  const results = await bench.cluster.finish(Promise.allSettled(nodes.map(backUp)));
  const rejected = results.flatMap((result) => result.status === "rejected" ? [result.reason.code] : []);
  deepStrictEqual([new Set(rejected), results.at(-1)?.status], [new Set(["queue_full"]), "fulfilled"]);
  await bench.cluster.close();
});
