import { deepStrictEqual, equal } from "node:assert/strict";
import { NodeCluster } from "../../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../../tests/support/open_access.ts";
import { fetchFrom } from "../../../embedded/app_fetch.ts";
import { createApp } from "../app.ts";

Deno.test("a lagging node does not let a revoked administrator create, list or revoke tokens", async () => {
  const cluster = await NodeCluster.start(3);
  const { clock } = cluster.network;
  const accesses = cluster.members.map(({ node }) => openAccess(node, clock, "admin"));
  const leaderAt = cluster.members.indexOf(cluster.leader!);
  const { tokens } = accesses[leaderAt]!;
  const follower = cluster.members[(leaderAt + 1) % 3]!.node.member;
  const fetch = fetchFrom(
    createApp({ clock, version: "test", extensions: [], access: accesses[(leaderAt + 1) % 3]! }),
  );
  const create = () =>
    cluster.finish(tokens.create({ role: "admin", grants: [], note: "", expiresMs: undefined }));
  const other = await create();
  for (
    const [method, path, body] of [
      ["POST", "", '{"role":"admin"}'],
      ["GET", ""],
      ["DELETE", `/${other.id}`],
    ] as const
  ) {
    const { id, token } = await create();
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    await cluster.advance(200);
    equal((await cluster.finish(fetch("http://127.0.0.1/v1/tokens", { headers }))).status, 200);
    const { onMessage } = follower;
    follower.onMessage = (message) =>
      message.kind === "append" ? undefined : onMessage.call(follower, message);
    await cluster.finish(tokens.revoke(id));
    const response = fetch(`http://127.0.0.1/v1/tokens${path}`, { method, headers, body: body ?? null });
    await cluster.advance(50);
    follower.onMessage = onMessage;
    equal((await cluster.finish(response)).status, 401, method);
  }
  deepStrictEqual((await cluster.finish(tokens.list())).map(({ id }) => id), [other.id]);
  await cluster.close();
});
