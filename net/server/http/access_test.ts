/** Tests authorization on every route of the API. */
import assert from "node:assert/strict";
import { appFixture, bodyText, headerOf, request, send } from "../../../tests/support/http_fixture.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import type { Need } from "../api/route.ts";
import { ROUTES } from "../api/routes.ts";
import type { Grant, Role } from "../../common/principal.ts";

const CLIENTS: readonly (readonly [Role, readonly Grant[], readonly Need[]])[] = [
  ["client", [{ database: "other", right: "schema" }], ["nothing", "link", "token"]],
  ["client", [{ database: "shop", right: "call" }], ["nothing", "link", "token", "call"]],
  ["client", [{ database: "shop", right: "read" }], ["nothing", "link", "token", "call", "read"]],
  ["client", [{ database: "shop", right: "write" }], ["nothing", "link", "token", "call", "read", "write"]],
  [
    "client",
    [{ database: "*", right: "schema" }],
    ["nothing", "link", "token", "call", "read", "write", "schema"],
  ],
  ["monitor", [], ["nothing", "link", "token", "monitor"]],
  ["admin", [], ["nothing", "link", "token", "monitor", "call", "read", "write", "schema", "admin"]],
];

/** Minimal request bodies that pass validation. */
const BODIES: Readonly<Record<string, object>> = {
  create_database: { name: "shop" },
  query: { sql: "SELECT 1" },
  stream: { sql: "SELECT 1" },
  execute: { sql: "DELETE FROM t" },
  batch: { statements: [{ sql: "DELETE FROM t" }] },
  ready_jobs: { names: ["*"], databases: ["sh*"], wait_ms: 0 },
  restore_as_of: { as_of: 1 },
  branch: { name: "shop" },
  rollback: { as_of: 1 },
  erase: { confirm: true },
  take_over_archive: { fingerprint: "1-a" },
  add_member: { raft_address: "127.0.0.1:1", http_address: "127.0.0.1:2" },
  subscribe: { subscriptions: [{ database: "shop", sql: "SELECT 1" }] },
  fleet_step: { step: "survey" },
  create_token: { role: "monitor" },
};

Deno.test("every route admits exactly the tokens that have the required access", async () => {
  const cluster = await NodeCluster.start(1);
  const access = openAccess(cluster.node(1), cluster.network.clock, "first");
  const fixture = appFixture({ access });
  for (const [role, grants, given] of CLIENTS) {
    const { token } = await cluster.finish(
      access.tokens.create({ role, grants, note: "", expiresMs: undefined }),
    );
    for (const { id, method, path, takes, needs } of ROUTES) {
      const target = path.replace("{database}", "shop").replace("{member}", "9")
        .replace("{token}", "0".repeat(12)).replace("{id}", "1-1").replace("{consumer}", "search")
        .replace("{module}", "orders").replace("{procedure}", "buy") +
        (id === "backup_failure" ? "?id=1-1" : "");
      const body = takes === "body" ? JSON.stringify(BODIES[id] ?? {}) : undefined;
      const headers = { authorization: `Bearer ${token}` };
      const parts = { method, target, headers, ...(body === undefined ? {} : { body }) };
      const { status } = await cluster.finish(fixture.app(request(parts)));
      const who = `${method} ${path} by ${role} ${JSON.stringify(grants)}: ${status}`;
      // Creating a branch also requires schema permission on the name of the new database.
      const needed = id === "branch" ? "schema" : needs;
      assert.equal(status === 403, !(given.includes(needed) || seesState(role, id)), who);
      assert.notEqual(status, 401, who);
    }
  }
  await cluster.close();
});

Deno.test("/v1/me returns the token's permissions", async () => {
  const cluster = await NodeCluster.start(1);
  const access = openAccess(cluster.node(1), cluster.network.clock, "first");
  const fixture = appFixture({ access });
  const ask = async (token: string) => {
    const headers = { authorization: `Bearer ${token}` };
    return JSON.parse(
      await bodyText(await cluster.finish(fixture.app(request({ target: "/v1/me", headers })))),
    );
  };
  const grants = [{ database: "shop", right: "read" }] as const;
  const expiresMs = cluster.network.clock.wallMs() + 1_000_000;
  const { id, token } = await cluster.finish(
    access.tokens.create({ role: "client", grants, note: "", expiresMs }),
  );
  const expires = new Date(expiresMs).toISOString();
  assert.deepEqual(await ask(token), { needs_token: true, token_id: id, role: "client", grants, expires });
  const admin = { needs_token: true, token_id: null, role: "admin", grants: [], expires: null };
  assert.deepEqual(await ask("first"), admin);
  const { text } = await send(appFixture(), { target: "/v1/me" });
  assert.deepEqual(JSON.parse(text), { ...admin, needs_token: false });
  await cluster.close();
});

Deno.test("a link allows one backup download, using its creator's current permissions", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  const access = openAccess(cluster.node(1), cluster.network.clock, "first");
  const fixture = appFixture({ access });
  const grants = [{ database: "main", right: "read" }] as const;
  const made = await cluster.finish(
    access.tokens.create({ role: "client", grants, note: "", expiresMs: undefined }),
  );
  const headers = { authorization: `Bearer ${made.token}` };
  const ask = async (method: string, target: string, own = {}) => {
    const response = await cluster.finish(fixture.app(request({ method, target, headers: own })));
    return { response, text: await bodyText(response) };
  };
  const link = async (query = "") =>
    JSON.parse((await ask("POST", `/v1/databases/main/backup${query}`, headers)).text).path;
  const path = await link();
  assert.equal((await ask("HEAD", path)).response.status, 200);
  const { response, text } = await ask("GET", path);
  assert.match(text, /^SQLite format 3/);
  assert.equal(headerOf(response, "content-disposition"), 'attachment; filename="main.db"');
  assert.deepEqual(
    [headerOf(response, "cache-control"), headerOf(response, "referrer-policy")],
    ["no-store", "no-referrer"],
  );
  assert.equal((await ask("GET", path)).response.status, 404);
  const past = await ask("POST", "/v1/databases/main/backup?as_of=1", headers);
  assert.equal(past.response.status, 404, "creating a link fails if the backup does not exist");
  const unused = await link();
  await cluster.finish(access.tokens.revoke(made.id));
  assert.equal((await ask("GET", unused)).response.status, 401);
  await cluster.close();
});

/** A monitor token can see a database's size and activity, but not its data. */
function seesState(role: Role, id: string): boolean {
  return role === "monitor" && ["describe_database", "locate", "activity", "statistics"].includes(id);
}

Deno.test("a request without a token does not reveal whether a path or database exists", async () => {
  const fixture = appFixture({ token: "first" });
  for (const target of ["/v1/databases/main", "/v1/databases/none", "/nowhere"]) {
    assert.equal((await send(fixture, { target })).status, 401, target);
  }
});
