import assert from "node:assert/strict";
import { idle } from "../../../tests/support/call_script.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { Client } from "../client.ts";
import { Probes } from "./probe.ts";
import { type Fetch, webRuntime } from "./runtime.ts";
import { REQUESTS_PROTOCOL } from "../../common/socket_requests.ts";
import { RequestSockets } from "./request_sockets.ts";

Deno.test("a probe never follows a redirect", () => {
  const runtime = new ManualRuntime();
  const requests: unknown[] = [];
  runtime.fetch = (url, init) => {
    requests.push([url, init?.redirect]);
    return Promise.resolve(new Response());
  };
  const stop = new Probes(runtime).watch({ url: "http://a", isReplaced: undefined, onDead: () => {} });
  runtime.advance(1_000);
  stop();
  assert.deepEqual(requests, [["http://a/livez", "manual"]]);
});

Deno.test("a call that outlasts pauses still abandons a leader that was replaced", async () => {
  const runtime = new ManualRuntime();
  runtime.fetch = () => new Promise(() => {});
  let deadCount = 0;
  const isReplaced = () => Promise.resolve(true);
  new Probes(runtime).watch({ url: "http://a", isReplaced, onDead: () => deadCount++, outlastsPauses: true });
  runtime.advance(1_000);
  runtime.advance(250);
  await idle();
  assert.equal(deadCount, 1);
});

Deno.test("a node that rejects connections gets time to drain, unless its machine is gone", async () => {
  for (const [code, deadCount] of [["ECONNREFUSED", 0], ["EHOSTUNREACH", 1]] as const) {
    const runtime = new ManualRuntime();
    runtime.fetch = () =>
      Promise.reject(new TypeError("fetch failed", { cause: new Error(`connect ${code}`) }));
    let count = 0;
    new Probes(runtime).watch({
      url: "http://a",
      isReplaced: () => Promise.resolve(true),
      onDead: () => count++,
    });
    for (const ms of [1_000, 5_500]) {
      runtime.advance(ms);
      await idle();
      assert.equal(count, deadCount);
    }
    runtime.advance(500);
    assert.equal(count, 1);
  }
});

Deno.test("a transaction with a long timeout abandons an unresponsive node, and is rerun", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ runtime }) => {
    let isPaused = false;
    let runCount = 0;
    const fetch: Fetch = (url, init) =>
      !isPaused ? runtime.fetch(url, init) : new Promise((_, reject) => {
        init.signal!.addEventListener("abort", () => {
          if (url.endsWith("/pipeline")) isPaused = false;
          reject(init.signal!.reason);
        });
      });
    const db = new Client("http://127.0.0.1:8001", {}, { ...runtime, fetch }).database("main");
    await db.transaction(async (tx) => {
      await tx.query("SELECT * FROM t");
      isPaused = ++runCount === 1;
      await tx.execute("INSERT INTO t VALUES (1)");
    }, { timeoutMs: 600_000 });
    assert.equal(runCount, 2);
  }));

Deno.test("a browser whose six connections are busy probes the node with a WebSocket", async () => {
  await using server = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    (request) =>
      request.url.includes("/down/")
        ? new Response(null, { status: 502 })
        : Deno.upgradeWebSocket(request, { protocol: REQUESTS_PROTOCOL }).response,
  );
  for (const [prefix, callCount, deadCount] of [["", 5, 5], ["", 6, 0], ["/down", 6, 6]] as const) {
    const manual = new ManualRuntime();
    manual.fetch = () => new Promise(() => {});
    const sockets = new RequestSockets(webRuntime());
    const handshakes: Promise<boolean>[] = [];
    const isAccepted = sockets.isAccepted.bind(sockets);
    sockets.isAccepted = (...args) => handshakes[handshakes.length] = isAccepted(...args);
    const probes = new Probes(Object.assign(manual, { sockets }));
    const url = `http://127.0.0.1:${server.addr.port}${prefix}`;
    let count = 0;
    for (let n = 0; n < callCount; n++) probes.watch({ url, isReplaced: undefined, onDead: () => count++ });
    manual.advance(1_000);
    manual.advance(250);
    await Promise.all(handshakes);
    manual.advance(2_750);
    assert.equal(count, deadCount);
  }
});
