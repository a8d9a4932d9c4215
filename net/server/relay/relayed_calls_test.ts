import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { NodeError } from "../../../core/base/errors.ts";
import { AS_ROWS } from "../../../core/base/settings.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { RelayPeer } from "../../../tests/support/relay_peer.ts";
import { spyNode } from "../../../tests/support/spy_node.ts";
import { OwnerSettings } from "./owner_settings.ts";
import { RelayRoutes } from "./relay_routes.ts";
import { relayingNode } from "./relayed_calls.ts";

const REQUEST = { database: "shop", timeoutMs: 1_000, ...AS_ROWS } as const;
const STATEMENT = { sql: "SELECT 1", parameters: [] };
const QUERY = { ...REQUEST, ...STATEMENT, level: "linearizable" } as const;
const WRITE = { ...REQUEST, kind: "execute", statements: [STATEMENT] } as const;
const FIELDS = { bytes: new Uint8Array(), spooled: { holder: 1, id: 7, partCount: 2 } };
const RESULT = ["result", { holder: 1, id: 3, isOpen: true, fields: FIELDS }];
const error = (code: string, details = {}) => ["error", { code, message: code, details }];

/** Returns a node of cluster `a`, whose database is in `b`. Each call there gets the next of `responses`. */
function relay(...responses: unknown[]) {
  const clock = new ManualClock();
  const owner = { name: "b", clusterId: "1", state: "active", urls: ["http://b"] };
  const local = { changeIndex: 0 };
  const here = () =>
    local.changeIndex > 0
      ? Promise.resolve("local")
      : Promise.reject(new NodeError("database_moved", "Moved", { database: "shop", cluster: "b" }));
  const { node, calls } = spyNode({
    query: here,
    write: here,
    createDatabase: here,
    beginTransaction: here,
    locate: () => ({ state: "away", cluster: owner }),
    changeIndex: () => local.changeIndex,
    fleetView: () => ({ cluster: "a", clusters: [owner] }),
  });
  const sent: string[] = [];
  const dialed: { address: string; peer: RelayPeer }[] = [];
  const dial = (url: string, clusterId: string) => {
    const peer = new RelayPeer();
    dialed.push({ address: `${url} ${clusterId}`, peer });
    void peer.send(0, ["state", url.endsWith("leader") ? "leader" : "ready"]);
    peer.onFrame = (id, message) => {
      if (id === 0) return;
      const { method, request } = message as { method: string; request: { step?: string } };
      sent.push(request.step ?? method);
      const response = responses.shift() ?? RESULT;
      void (response === "lost" ? peer.close() : peer.send(id, response));
    };
    return Promise.resolve(peer);
  };
  const deps = { node, clock, routes: new RelayRoutes({ node, clock, dial }) };
  return { deps, node: relayingNode(deps, {}), clock, owner, local, calls, sent, dialed };
}

Deno.test("a change is sent again only if it has not run, and any call at most three times", async () => {
  const unserved = ["unserved"];
  const cases = [
    ["write", ["lost"], "commit_unknown", 1],
    ["create", ["lost"], "commit_unknown", 1],
    ["write", [unserved, "lost"], "commit_unknown", 2],
    ["write", [error("commit_unknown")], "commit_unknown", 1],
    ["write", [error("no_leader", { database: "shop", cluster: "b" })], "no_leader", 1],
    ["write", [error("database_moved", { database: "other", cluster: "b" })], "database_moved", 1],
    ["write", [unserved, unserved], "ok", 3],
    ["write", [["rejected", "no such user"]], "database_moved", 1],
    ["query", ["lost", "lost"], "ok", 3],
    ["query", ["lost", "lost", "lost"], "database_moved", 3],
  ] as const;
  for (const [method, responses, expected, count] of cases) {
    const { node, sent } = relay(...responses);
    const run = {
      write: () => node.write(WRITE),
      create: () => node.createDatabase("shop", true, 1_000),
      query: () => node.query(QUERY),
    }[method];
    const code = await Promise.resolve(run()).then(() => "ok", ({ code }) => code);
    deepStrictEqual([code, sent.length], [expected, count], JSON.stringify([method, responses]));
  }
});

Deno.test("endless redirects have no effect, but the last attempt's unknown outcome is reported", async () => {
  const moved = error("database_moved", { database: "shop", cluster: "b" });
  for (const [last, expected] of [[moved, "database_moving"], ["lost", "commit_unknown"]]) {
    const { node, clock, sent } = relay(...Array(15).fill(moved), last);
    let code;
    node.write(WRITE).then(() => code = "ok", (error) => code = error.code);
    while (code === undefined) await setImmediate(clock.advance(20));
    deepStrictEqual([code, sent.length], [expected, 16]);
  }
});

Deno.test("the owner's errors name its cluster if they concern it, and never its leader", async () => {
  const { node } = relay(error("not_leader", { leader: "b2" }), error("forbidden"), error("sql_error"));
  for (const cluster of ["b", "b", undefined]) {
    const { details } = await node.write(WRITE).catch((error) => error);
    deepStrictEqual([details.cluster, details.leader], [cluster, undefined]);
  }
});

Deno.test("a failed step is a conflict, unless it was a commit that may have run", async () => {
  const cases = [
    ["run", "lost", "transaction_conflict", false],
    ["run", ["rejected", "revoked"], "transaction_conflict", true],
    ["run", error("forbidden"), "forbidden", true],
    ["commit", ["rejected", "revoked"], "transaction_conflict", true],
    ["commit", "lost", "commit_unknown", false],
    ["commit", error("internal"), "commit_unknown", true],
  ] as const;
  for (const [step, response, code, sendsRollback] of cases) {
    const { node, sent } = relay(RESULT, RESULT, response);
    const transaction = await node.beginTransaction("shop", { access: "write", timeoutMs: 1_000 });
    const run = async () => await transaction.run(STATEMENT, { ...REQUEST, needsWriter: true });
    await run();
    await rejects(step === "run" ? run() : transaction.commit(1_000), { code });
    await setImmediate();
    deepStrictEqual([transaction.isOpen, sent.includes("rollback")], [false, sendsRollback], code);
  }
});

Deno.test("a spooled result is read and released where it was made, and fails if its link is lost", async () => {
  const { node, sent, calls } = relay(RESULT, error("forbidden"), RESULT, "lost");
  const spooled = (await node.query(QUERY)).fields.spooled!;
  await rejects(node.readSpooled(spooled, 0), { code: "forbidden" });
  node.closeSpooled(spooled);
  await rejects(node.readSpooled(spooled, 0), { code: "timeout" });
  deepStrictEqual(sent, ["query", "read_spooled", "close_spooled", "read_spooled"]);
  await node.readSpooled(FIELDS.spooled, 0);
  node.closeSpooled(FIELDS.spooled);
  deepStrictEqual(calls.slice(-2).map(([name]) => name), ["readSpooled", "closeSpooled"]);
});

Deno.test("links follow the roster and prefer the leader, and a database that returns is served here", async () => {
  const { node, owner, clock, dialed, local, deps } = relay();
  const afterChange = async (change: object) => {
    Object.assign(owner, change);
    clock.advance(1_000);
    await node.write(WRITE);
    await setImmediate();
    const before = dialed.map(({ peer }) => peer.received.length);
    await node.write(WRITE);
    return dialed.find(({ peer }, at) => peer.received.length > before[at]!)?.address;
  };
  equal(await afterChange({}), "http://b 1");
  equal(await afterChange({ urls: ["http://b", "http://leader"] }), "http://leader 1");
  equal(await afterChange({ urls: ["http://b"] }), "http://b 1");
  equal(await afterChange({ clusterId: "2" }), "http://b 2");
  local.changeIndex = 5;
  equal(await node.write(WRITE), "local");
  local.changeIndex = 0;
  await rejects(afterChange({ state: "left" }), /the roster has no URL/);
  deps.routes.close();
  await rejects(afterChange({ state: "active" }), { code: "database_moved" });
  equal(dialed.length, 3);
  ok(dialed.every(({ peer }) => peer.isClosed));
});

Deno.test("the owner's settings are cached, survive its outage, and are dropped when the database returns", async () => {
  const { deps, clock, sent, local } = relay(["result", { release: "0.4" }], error("no_leader"));
  const settings = new OwnerSettings(deps);
  await Promise.all([settings.refresh("shop"), settings.refresh("shop")]);
  await settings.refresh("shop");
  equal(sent.length, 1);
  clock.advance(1_000);
  await settings.refresh("shop");
  deepStrictEqual([sent.length, settings.get("shop")], [2, { release: "0.4" }]);
  local.changeIndex = 5;
  await settings.refresh("shop");
  equal(settings.get("shop"), undefined);
});
