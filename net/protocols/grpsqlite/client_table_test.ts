import { equal, rejects } from "node:assert/strict";
import { LIMITS } from "../../../core/base/limits.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { PagesClient } from "./client.ts";
import { ClientTable } from "./client_table.ts";
import { PageWriters } from "./page_writers.ts";

Deno.test("ClientTable rejects an existing session after its token is revoked", async () => {
  const cluster = await NodeCluster.start(1);
  const { clock } = cluster.network;
  const access = openAccess(cluster.node(1), clock, "first");
  const grants = [{ database: "shop", right: "schema" }] as const;
  const tokenRequest = { role: "client", grants, expiresMs: undefined, note: "" } as const;
  const { id, token } = await cluster.finish(access.tokens.create(tokenRequest));
  const writers = new PageWriters(cluster.node(1), access);
  const clients = new ClientTable(PagesClient, { clock, writers }, access);
  const session = clients.newSession(token);
  const caller = { address: "here", isAdmitted: false };
  const client = await cluster.finish(clients.find(session, caller));
  equal(await cluster.finish(clients.find(session, caller)), client);
  await cluster.finish(access.tokens.revoke(id));
  await rejects(cluster.finish(clients.find(session, caller)), { code: "unauthorized" });
  await cluster.close();
});

Deno.test("ClientTable: a token with many sessions does not evict the clients of other tokens", async () => {
  const cluster = await NodeCluster.start(1);
  const { clock } = cluster.network;
  const access = openAccess(cluster.node(1), clock, "first");
  const tokenRequest = { role: "client", grants: [], expiresMs: undefined, note: "" } as const;
  const { token } = await cluster.finish(access.tokens.create(tokenRequest));
  const clients = new ClientTable(
    PagesClient,
    { clock, writers: new PageWriters(cluster.node(1), access) },
    access,
  );
  const caller = { address: "here", isAdmitted: false };
  const session = clients.newSession("first");
  const client = await clients.find(session, caller);
  await cluster.finish(clients.find(clients.newSession(token), caller));
  for (let i = 0; i < LIMITS.pagesClientsMax; i++) await clients.find(clients.newSession(token), caller);
  equal(await clients.find(session, caller), client);
  await cluster.close();
});
