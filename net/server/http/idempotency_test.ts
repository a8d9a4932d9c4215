/** Tests `Idempotency-Key` on routes other than SQL writes. */
import assert from "node:assert/strict";
import { appFixture, send } from "../../../tests/support/http_fixture.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { RollbackCluster } from "../../../tests/support/rollback_cluster.ts";

async function start(size: number) {
  const cluster = await RollbackCluster.start(size);
  const { clock } = cluster.network;
  const events: string[] = [];
  const apps = cluster.members.map(({ node }) =>
    appFixture({
      clock,
      access: openAccess(node, clock, "admin"),
      events: { event: (name) => void events.push(name) },
    })
  );
  let count = 0;
  /** Each request goes to the next node. */
  const ask = async (method: string, path: string, body?: object, key?: string, token = "admin") => {
    const headers = { authorization: `Bearer ${token}`, ...key !== undefined && { "idempotency-key": key } };
    const parts = { method, target: `/v1/${path}`, headers, ...body && { body: JSON.stringify(body) } };
    const { status, text } = await cluster.finish(send(apps[count++ % size]!, parts));
    return { status, ...JSON.parse(text) };
  };
  return { cluster, ask, events };
}

Deno.test("a retry gets the first response and does not undo later changes", async () => {
  const { cluster, ask } = await start(2);
  const requests: [method: string, path: string, body?: object][] = [
    ["POST", "databases", { name: "new" }],
    ["DELETE", "databases/new"],
    ["POST", "databases/main/branches", { name: "copy" }],
    ["POST", "databases/main/branches", { name: "old", as_of: cluster.past }],
    ["POST", "databases/main/rollback", { as_of: cluster.past }],
    ["POST", "databases/old/restore", { from: "main", as_of: cluster.past, replace: true }],
    ["POST", "quotas", { database: "main", size_bytes: 1 << 20 }],
    ["POST", "cluster/members/2", { weight: 5 }],
    ["POST", "cluster/transfer", {}],
  ];
  const sendAll = async () => {
    const responses = [];
    for (const [at, [method, path, body]] of requests.entries()) {
      responses.push(await ask(method, path, body, `k${at}`));
    }
    return responses;
  };
  const first = await sendAll();
  assert.deepEqual(first.filter(({ status }) => status >= 300), []);
  await cluster.advance(2_000, 50);
  await ask("DELETE", "databases/copy");
  await ask("POST", "quotas", { database: "main", size_bytes: 2 << 20 });
  await ask("POST", "cluster/members/2", { weight: 6 });
  for (const name of ["main", "old"]) await cluster.insert(9, name);
  const leader = cluster.leaderId;
  assert.deepEqual(await sendAll(), first);
  await cluster.expect({ main: [1, 9], old: [1, 9], [first[4].kept_as]: [1, 2] });
  assert.equal((await ask("GET", "quotas")).quotas[0].size_bytes, 2 << 20);
  assert.deepEqual([(await ask("GET", "cluster")).members[1].weight, cluster.leaderId], [6, leader]);
  assert.equal(
    (await ask("POST", "quotas", { database: "x", size_bytes: 1 << 20 }, "k6")).error.code,
    "idempotency_mismatch",
  );
  await cluster.close();
});

Deno.test("a retry returns the same token, which is not stored and stays revoked", async () => {
  const { cluster, ask } = await start(1);
  const tokenRequest = { grants: [{ database: "main", right: "read" }], lifetime_ms: 3_600_000 };
  const first = await ask("POST", "tokens", tokenRequest, "create");
  assert.deepEqual(await ask("POST", "tokens", tokenRequest, "create"), first);
  assert.equal((await ask("GET", "me", undefined, undefined, first.token)).token_id, first.id);
  assert.equal((await ask("POST", "tokens", tokenRequest, "create", first.token)).status, 403);
  assert.equal((await ask("POST", "tokens", { role: "admin" }, "create")).error.code, "idempotency_mismatch");
  const rows = await cluster.rows(1, "SELECT * FROM request_keys_1", { database: "_walraft" });
  assert.ok(!String(rows).includes(first.token.slice(-43)));
  const revoke = () => ask("DELETE", `tokens/${first.id}`, undefined, "revoke");
  assert.deepEqual([(await revoke()).status, (await revoke()).status], [200, 200]);
  assert.deepEqual(await ask("POST", "tokens", tokenRequest, "create"), first);
  assert.deepEqual((await ask("GET", "tokens")).tokens, []);
  await cluster.close();
});

Deno.test("an admin request uses a malformed key, and ignores an empty key with one warning", async () => {
  const { cluster, ask, events } = await start(1);
  for (const prefix of ["\xe9", "k".repeat(300)]) {
    for (
      const [method, path, body] of [
        ["POST", "databases", { name: "new" }],
        ["DELETE", "databases/new"],
        ["POST", "quotas", { database: "main", size_bytes: 1 << 20 }],
        ["POST", "tokens", { role: "admin" }],
      ] as const
    ) {
      const first = await ask(method, path, body, prefix + path);
      assert.ok(first.status < 300, path);
      assert.deepEqual(await ask(method, path, body, prefix + path), first);
    }
  }
  const create = () => ask("POST", "databases", { name: "new" }, "");
  assert.deepEqual([(await create()).status, (await create()).error.code], [201, "database_exists"]);
  assert.deepEqual(events, ["idempotency_key_ignored"]);
  await cluster.close();
});
