import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { SignJWT } from "jose";
import { LIMITS } from "../../../core/base/limits.ts";
import { metric, NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { Subscription } from "../../../tests/support/subscription.ts";
import { SignedTokens } from "./signed_tokens.ts";

Deno.test("a subscription delivers nothing after its token is revoked or has expired", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE t (a)");
  const { clock } = cluster.network;
  const access = openAccess(cluster.node(1), clock, "first");
  const subscribe = async (expiresMs: number | undefined) => {
    const grants = [{ database: "main", right: "read" }] as const;
    const { token } = await cluster.finish(
      access.tokens.create({ role: "client", grants, expiresMs, note: "" }),
    );
    const principal = await cluster.finish(access.admit(token));
    const subscription = new Subscription(access.nodeFor(principal), "SELECT a FROM t");
    await cluster.until(() => subscription.hasStarted);
    return { id: principal.id!, subscription };
  };
  const all = [
    await subscribe(undefined),
    await subscribe(clock.wallMs() + 60_000),
    await subscribe(undefined),
  ];
  strictEqual(metric(cluster.node(1), "live_queries"), 1);
  await cluster.finish(access.tokens.revoke(all[0]!.id));
  clock.stepWall(60_000);
  await cluster.execute("INSERT INTO t VALUES (1)");
  await cluster.advance(200);
  deepStrictEqual(
    all.map(({ subscription: { rows, error } }) => [rows, error?.code]),
    [[[], "unauthorized"], [[], "unauthorized"], [[[1]], undefined]],
  );
  strictEqual(metric(cluster.node(1), "live_subscriptions"), 1);
  await cluster.close();
});

Deno.test("the per-client subscription limit applies to a signed token without a usable subject", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.execute("CREATE TABLE t (a)");
  const { clock } = cluster.network;
  const access = openAccess(cluster.node(1), clock, "first");
  const { publicKey, privateKey } = generateKeyPairSync("ed25519");
  const nodeFor = async (claims: object) => {
    const token = await new SignJWT({ ...claims }).setProtectedHeader({ alg: "EdDSA" }).sign(privateKey);
    // Use a new verifier, because the limit must not depend on its cache.
    return access.nodeFor(await new SignedTokens([publicKey], clock).verify(token));
  };
  const limitOf = async (claims: object) => {
    const subscription = new Subscription(await nodeFor(claims), "SELECT 1");
    await cluster.until(() => subscription.hasStarted);
    return subscription.error?.details.limit?.name;
  };
  for (const claims of [{}, { sub: "ann", id: "main", more: "x".repeat(LIMITS.claimsLengthMax) }]) {
    const node = await nodeFor(claims);
    for (let i = 0; i < LIMITS.liveSubscriptionsPerClientMax; i++) new Subscription(node, "SELECT 1");
    strictEqual(await limitOf(claims), "live_subscriptions_per_client");
    strictEqual(await limitOf({ ...claims, jti: "another token" }), undefined);
  }
  await cluster.close();
});
