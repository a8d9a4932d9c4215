/** Tests requests that reach a node before it has learned that their token or grant is gone. */
import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { AS_ROWS, toRows } from "../../../core/base/settings.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import type { Right } from "../../common/principal.ts";
import type { Tokens } from "./tokens.ts";

const OPTIONS = { ...AS_ROWS, timeoutMs: 20_000 } as const;
const SELECT = { sql: "SELECT a FROM t", parameters: [] };
const INSERT = { sql: "INSERT INTO t VALUES (1)", parameters: [] };
const WRITE = { ...OPTIONS, database: "shop", kind: "execute", statements: [INSERT] } as const;
const ID = "app@%";

const keep = (tokens: Tokens, right: Right | undefined, id = ID, isAdmin = false): Promise<void> => {
  const grants = right === undefined ? [] : [{ database: "shop", right }];
  return tokens.keepAccount({
    id,
    digest: new Uint8Array(32),
    role: isAdmin ? "admin" : "client",
    grants,
    note: "",
    expiresMs: undefined,
  });
};

/** Prepares a request, and returns the function that sends it. */
type Request = (node: NodeService) => Promise<() => unknown>;

const alone = (send: (node: NodeService) => unknown): Request => (node) => Promise.resolve(() => send(node));

const READS: Record<string, Request> = {
  query: alone((node) => node.query({ ...OPTIONS, ...SELECT, database: "shop", level: "linearizable" })),
  backup: alone(async (node) => await (await node.backup("shop", 20_000)).chunks.return?.()),
  async snapshot(node) {
    const transaction = await node.beginTransaction("shop", { access: "read", timeoutMs: 20_000 });
    return () => Promise.resolve(transaction.run(SELECT, OPTIONS)).finally(() => transaction.rollback());
  },
  async "read at the leader"(node) {
    const transaction = await node.beginTransaction("shop", { access: "deferred", timeoutMs: 20_000 });
    return () => Promise.resolve(transaction.run(SELECT, OPTIONS)).finally(() => transaction.rollback());
  },
};

const WRITES: Record<string, Request> = {
  write: alone((node) => node.write(WRITE)),
  "queued write": alone((node) =>
    node.write({ ...WRITE, isQueued: true, idempotencyKey: crypto.randomUUID() })
  ),
  async commit(node) {
    const transaction = await node.beginTransaction("shop", { access: "write", timeoutMs: 20_000 });
    await transaction.run(INSERT, { ...OPTIONS, needsWriter: true });
    return () => transaction.commit(20_000).finally(() => transaction.rollback());
  },
  create: alone((node) => node.createDatabase("shop", false, 20_000)),
};

/** Returns the outcome of each request on a follower that lacks `change`, and the number of rows afterward. */
async function outcomesAfter(
  change: (tokens: Tokens) => Promise<void>,
  requests: readonly Request[] = Object.values({ ...READS, ...WRITES }),
  isAdmin = false,
): Promise<[string[], number]> {
  const cluster = await NodeCluster.start(3);
  const accesses = cluster.members.map(({ node }) => openAccess(node, cluster.network.clock, "admin"));
  const leaderAt = cluster.members.indexOf(cluster.leader!);
  const [{ tokens }, access] = [accesses[leaderAt]!, accesses[(leaderAt + 1) % 3]!];
  const follower = cluster.members[(leaderAt + 1) % 3]!.node.member;
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)", { database: "shop" }));
  const outcomes: string[] = [];
  for (const prepare of requests) {
    await cluster.finish(keep(tokens, "schema", ID, isAdmin));
    await cluster.advance(200);
    const { principal } = (await cluster.finish(Promise.resolve(access.secretsOf(ID))))!;
    const send = await cluster.finish(prepare(access.nodeFor(principal)));
    // The follower misses entries, but can still call the leader.
    const { onMessage } = follower;
    follower.onMessage = (message) =>
      message.kind === "append" ? undefined : onMessage.call(follower, message);
    await cluster.finish(change(tokens));
    const outcome = Promise.try(send).then(() => "ok", (error) => error.code ?? String(error));
    await cluster.advance(50);
    follower.onMessage = onMessage;
    outcomes.push(await cluster.finish(outcome));
  }
  const query = { ...OPTIONS, ...SELECT, database: "shop", level: "linearizable" } as const;
  const { fields } = await cluster.finish(Promise.resolve(cluster.leader!.node.query(query)));
  await cluster.close();
  return [outcomes, toRows(fields.bytes).length];
}

const expected = (read: string, write: string): string[] => [
  ...Object.keys(READS).map(() => read),
  ...Object.keys(WRITES).map(() => write),
];

Deno.test("a lagging node neither reads nor writes for a revoked token", async () => {
  deepStrictEqual(await outcomesAfter((tokens) => tokens.revoke(ID)), [
    expected("unauthorized", "unauthorized"),
    0,
  ]);
});

Deno.test("a lagging node rejects the connections of a user that was dropped and created again", async () => {
  const recreate = (tokens: Tokens) => tokens.revoke(ID).then(() => keep(tokens, "schema"));
  deepStrictEqual(await outcomesAfter(recreate), [expected("unauthorized", "unauthorized"), 0]);
});

Deno.test("a lagging node rejects exactly the requests that need a dropped grant", async () => {
  deepStrictEqual(await outcomesAfter((tokens) => keep(tokens, undefined)), [
    expected("forbidden", "forbidden"),
    0,
  ]);
  deepStrictEqual(await outcomesAfter((tokens) => keep(tokens, "read")), [expected("ok", "forbidden"), 0]);
});

Deno.test("a lagging node changes no schema for an account that may now only write", async () => {
  const drop = { sql: "DROP TABLE t", parameters: [] };
  const requests = [WRITES.write!, alone((node) => node.write({ ...WRITE, statements: [drop] }))];
  deepStrictEqual(await outcomesAfter((tokens) => keep(tokens, "write"), requests), [["ok", "forbidden"], 1]);
});

Deno.test("a lagging node neither runs a checkpoint nor serves a lease for a revoked token", async () => {
  const owner = "1.a:shop";
  const requests = [
    alone((node) => node.checkpoint("shop", "full", 20_000)),
    alone((node) => node.renewMount(owner, 20_000)),
    alone((node) => node.recordMount(owner, {} as never, 20_000)),
    alone((node) => node.accessMount(owner, "shop", undefined, 20_000)),
    alone((node) => node.fenceMount(owner, "shop", 20_000)),
    alone((node) => node.releaseMount(owner, 20_000)),
  ];
  const [outcomes] = await outcomesAfter((tokens) => tokens.revoke(ID), requests, true);
  deepStrictEqual(outcomes, requests.map(() => "unauthorized"));
});

Deno.test("a change to another token rejects nothing on a lagging node", async () => {
  const changeOther = (tokens: Tokens) =>
    keep(tokens, "read", "other@%").then(() => tokens.revoke("other@%"));
  deepStrictEqual(await outcomesAfter(changeOther), [expected("ok", "ok"), 3]);
});

Deno.test("a dropped grant stops an open connection's commit on the leader", async () => {
  const cluster = await NodeCluster.start(1);
  const access = openAccess(cluster.leader!.node, cluster.network.clock, "admin");
  await cluster.finish((async () => {
    await cluster.write(1, "CREATE TABLE t (a)", { database: "shop" });
    await keep(access.tokens, "write");
    const node = access.nodeFor((await access.secretsOf(ID))!.principal);
    const commit = await WRITES.commit!(node);
    await keep(access.tokens, "read");
    await rejects(Promise.try(commit), { code: "forbidden" });
    await rejects(node.write(WRITE), { code: "forbidden" });
    await keep(access.tokens, "write");
    equal((await node.write(WRITE)).replayed, false);
  })());
  await cluster.close();
});
