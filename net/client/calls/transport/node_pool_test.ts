import { deepStrictEqual, equal, ok } from "node:assert/strict";
import { NodePool } from "./node_pool.ts";
import type { Dispatcher } from "./pool_transport.ts";
import type { NodeRequest } from "./transport.ts";

const REQUEST: NodeRequest = { method: "POST", headers: { accept: "a b" }, body: "{}" };

class Agent {
  readonly requests: object[] = [];

  dispatch({ origin, headers }: Parameters<Dispatcher["dispatch"]>[0]): void {
    this.requests.push({ origin, headers });
  }
}

/** Returns a pool in a process that looks like Node.js, until the result is disposed. */
function open() {
  const key = Symbol.for("undici.globalDispatcher.2");
  const { fetch } = globalThis;
  globalThis.fetch = () => Promise.reject(new Error("internal/deps/undici"));
  const agent = new Agent();
  const setDispatcher = (dispatcher: object | undefined) => Reflect.set(globalThis, key, dispatcher);
  setDispatcher(agent);
  const observed: string[] = [];
  const pool = new NodePool({}, async (url, init) => {
    observed.push(url);
    const { dispatcher } = await (init as { dispatcher: Dispatcher });
    const options = { origin: new URL(url).origin, headers: { "user-agent": "node" } };
    dispatcher.dispatch(options as never, {});
    throw new Error(`${url} was sent`);
  });
  const transportFor = (request: Partial<NodeRequest> = {}, path = "/v1/a?b=1") =>
    pool.transportFor("http://a", path, { ...REQUEST, ...request });
  const restore = (): void => {
    globalThis.fetch = fetch;
    Reflect.deleteProperty(globalThis, key);
  };
  return { pool, agent, observed, transportFor, setDispatcher, [Symbol.dispose]: restore };
}

Deno.test("NodePool uses the global dispatcher once fetch has shown its headers for the node", async () => {
  using fixture = open();
  const { agent, observed, transportFor } = fixture;
  deepStrictEqual([transportFor(), transportFor(), observed], [undefined, undefined, ["http://a/livez"]]);
  await undefined;
  transportFor()!("http://a", "/v1", REQUEST, () => undefined);
  deepStrictEqual(agent.requests, [{
    origin: "http://a",
    headers: { "user-agent": "node", accept: "a b" },
  }]);
});

Deno.test("NodePool leaves every unfamiliar request, dispatcher and fetch to fetch", async () => {
  using fixture = open();
  const { pool, agent, observed, transportFor, setDispatcher } = fixture;
  await transportFor();
  equal(transportFor({ body: new Blob([]) }), undefined);
  for (const value of [" a", "a\n", "é", ""]) equal(transportFor({ headers: { a: "b", value } }), undefined);
  for (const path of ["/v1/../a", "/v1/a b", "/v1/a?b=#"]) equal(transportFor({}, path), undefined);
  const composed = Object.assign(new Agent(), { dispatch() {} });
  for (const dispatcher of [undefined, new class MockAgent extends Agent {}(), composed]) {
    setDispatcher(dispatcher);
    equal(transportFor(), undefined);
  }
  setDispatcher(agent);
  ok(transportFor());
  for (let n = 0; n < 1_100; n++) pool.transportFor(`http://n${n}`, "/v1", REQUEST);
  equal(observed.length, 1_024);
  globalThis.fetch = Object.assign(() => Promise.reject(), { toString: () => "internal/deps/undici" });
  deepStrictEqual([transportFor(), transportFor()], [undefined, undefined]);
});

Deno.test("NodePool opens only in a version of Node.js whose undici is known", () => {
  const names = ["Deno", "process"];
  const descriptors = names.map((name) => Object.getOwnPropertyDescriptor(globalThis, name)!);
  const opens = (undici: string, getBuiltinModule?: () => object): boolean => {
    Object.defineProperty(globalThis, "process", { value: { versions: { undici }, getBuiltinModule } });
    return NodePool.open(fetch) instanceof NodePool;
  };
  try {
    equal(opens("8.0.0", Object), false);
    Reflect.deleteProperty(globalThis, "Deno");
    deepStrictEqual(
      [opens("8.0.0", Object), opens("80.0.0", Object), opens("7.0.0", Object)],
      [true, false, false],
    );
  } finally {
    names.forEach((name, at) => Object.defineProperty(globalThis, name, descriptors[at]!));
  }
});
