/** Tests when `TenantCreation` creates a database and retries a call, without a cluster. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { NodeError } from "../../../core/base/errors.ts";
import { databaseMoved } from "../../../core/base/failures/move_errors.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { type SpyMethods, spyNode } from "../../../tests/support/spy_node.ts";
import type { Principal } from "../../common/principal.ts";
import { TenantCreation } from "./tenant_creation.ts";

const FIRST_USE = { prefix: "team-", suffix: "", countMax: 1, perMinuteMax: 1 };
const SHARED = { database: "shared", right: "call" } as const;
const USER: Principal = {
  id: undefined,
  role: "client",
  grants: [SHARED, { database: "team-a", right: "call", template: { ...FIRST_USE, from: "base" } }],
};
const MISSING = new NodeError("database_not_found", "missing");
const CALL = { database: "team-a", sql: "CALL cart.list()" };
const failing = (error: Error) => () => Promise.reject(error);

function open(overrides: SpyMethods = {}) {
  const [clock, events] = [new ManualClock(), [] as unknown[]];
  const state = { exists: false, listeners: [] as ((update: unknown) => void)[], stopped: [] as number[] };
  const respond = () => state.exists ? Promise.resolve("result") : Promise.reject(MISSING);
  const spy = spyNode({
    query: respond,
    write: respond,
    describeDatabase: () => setImmediate().then(() => state.exists = true),
    live(_request, listener) {
      const count = state.listeners.push(listener as (update: unknown) => void);
      return () => state.stopped.push(count);
    },
    ...overrides,
  });
  const tenants = new TenantCreation(spy.node, clock, { event: (...given) => void events.push(given) });
  const node = tenants.nodeFor(USER);
  const query = async (change = {}) => await node.query({ ...CALL, ...change } as never);
  return {
    clock,
    events,
    state,
    spy,
    tenants,
    node,
    query,
    names: () => spy.calls.splice(0).map(([name]) => name),
  };
}

Deno.test("TenantCreation creates a missing database once for concurrent calls, and then retries them", async () => {
  const { state, spy, tenants, node, query, names } = open();
  const write = { database: "team-a", statements: [CALL] };
  deepStrictEqual(await Promise.all([query(), node.write(write as never)]), ["result", "result"]);
  const calls = [["query", CALL], ["write", { ...write, mustExist: true }]];
  const branch = ["branch", "base", {
    name: "team-a",
    isTemplate: true,
    firstUse: FIRST_USE,
    timeoutMs: 30_000,
  }];
  deepStrictEqual(spy.calls.splice(0, 2), calls);
  deepStrictEqual(spy.calls.splice(0), [branch, ["describeDatabase", "team-a"], ...calls]);
  deepStrictEqual([await query(), names()], ["result", ["query"]]);
  state.exists = false;
  deepStrictEqual([await query(), names()], ["result", ["query", "branch", "describeDatabase", "query"]]);
  strictEqual(tenants.nodeFor({ ...USER, grants: [SHARED] }), spy.node);
});

Deno.test("TenantCreation creates nothing for another error, another database or a malformed call", async () => {
  const imitation = Object.assign(new Error("a bug"), { code: MISSING.code });
  const cases = [
    [new NodeError("timeout", "late"), {}],
    [imitation, {}],
    [MISSING, SHARED],
    [MISSING, {
      sql: "CALL cart",
    }],
  ] as const;
  for (const [error, change] of cases) {
    const { query, names } = open({ query: failing(error) });
    await rejects(query(change), error);
    deepStrictEqual(names(), ["query"]);
  }
});

Deno.test("TenantCreation continues if another node was first, and redirects only a name without an owner", async () => {
  strictEqual(await open({ branch: failing(new NodeError("database_exists", "exists")) }).query(), "result");
  const branch = failing(databaseMoved("base", { name: "west", urls: ["http://west"] }));
  strictEqual(await open({ branch, locate: () => ({ state: "here" }) }).query(), "result");
  const { query, spy, events } = open({ branch, locate: () => ({ state: "unowned" }) });
  await rejects(query(), {
    code: "database_moved",
    details: { database: "team-a", cluster: "west", location: "http://west" },
  });
  deepStrictEqual([spy.calls.at(-1), events], [["locate", "team-a", 10_000], []]);
});

Deno.test("TenantCreation reports a failed creation as safe to retry, and logs one every ten seconds", async () => {
  await rejects(open({ branch: failing(new NodeError("commit_unknown", "lost")) }).query(), {
    code: "timeout",
    message: "lost",
  });
  await rejects(open({ branch: failing(new TypeError("a bug")) }).query(), TypeError);
  const { clock, events, query } = open({ branch: failing(new NodeError("disk_full", "full")) });
  for (const [byMs, count] of [[0, 1], [9_999, 1], [1, 2]] as const) {
    clock.advance(byMs);
    await rejects(query(), { code: "disk_full" });
    deepStrictEqual(
      events,
      Array.from({ length: count }, () => ["database_not_created", { database: "team-a", error: "full" }]),
    );
  }
});

Deno.test("TenantCreation restarts a subscription only if it has had no result and is still wanted", async () => {
  const cases = [
    { updates: [MISSING], stopsEarly: false, received: ["retried"], stopped: [2] },
    { updates: [MISSING], stopsEarly: true, received: [], stopped: [1, 1] },
    { updates: ["result", MISSING], stopsEarly: false, received: ["result", MISSING.code], stopped: [1] },
    { updates: [new NodeError("timeout", "late")], stopsEarly: false, received: ["timeout"], stopped: [1] },
    { updates: [new NodeError("timeout", "late")], stopsEarly: true, received: [], stopped: [1, 1] },
  ];
  for (const { updates, stopsEarly, ...expected } of cases) {
    const { node, state } = open();
    const received: unknown[] = [];
    const stop = node.live(
      CALL as never,
      (update) => void received.push(update instanceof NodeError ? update.code : update),
    );
    for (const update of updates) state.listeners[0]!(update);
    if (stopsEarly) stop();
    for (let turn = 0; turn < 3; turn++) await setImmediate();
    state.listeners[1]?.("retried");
    stop();
    deepStrictEqual({ received, stopped: state.stopped }, expected);
  }
});
