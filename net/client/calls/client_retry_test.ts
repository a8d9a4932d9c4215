/** Tests retries across dead nodes, elections and unknown outcomes, using real requests and a manual clock. */
import assert from "node:assert/strict";
import { ManualRuntime } from "../../../tests/support/manual_runtime.ts";
import { MemorySockets } from "../../../tests/support/memory_sockets.ts";
import {
  answer,
  clusterResponse,
  deadUrl,
  failure,
  type Script,
  ScriptedNode,
  type SeenRequest,
  silence,
} from "../../../tests/support/scripted_node.ts";
import { Client, type ClientOptions } from "../client.ts";
import { isWalraftError } from "../walraft_error.ts";

const EXECUTE = "/v1/databases/main/execute";
const QUERY = "/v1/databases/main/query";
const WRITTEN = { changes: 1, last_insert_rowid: 1, index: 3, time_ms: 1 };
const READ = { columns: ["a"], types: [null], rows: [[1]], index: 3, level: "stale", time_ms: 1 };

interface Scene extends AsyncDisposable {
  readonly nodes: readonly [ScriptedNode, ScriptedNode, ScriptedNode];
  readonly runtime: ManualRuntime;
  client(options?: ClientOptions, urls?: readonly string[]): Client;
}

/** Starts three nodes that reject every request until a test gives them responses to send. */
function scene(hasSockets = false): Scene {
  const nodes = [new ScriptedNode(), new ScriptedNode(), new ScriptedNode()] as const;
  const runtime = new ManualRuntime();
  if (hasSockets) runtime.callSockets = new MemorySockets(() => runtime);
  return {
    nodes,
    runtime,
    client: (options = {}, urls = nodes.map((node) => node.url)) =>
      new Client(urls, { socket: true, ...options }, runtime),
    async [Symbol.asyncDispose]() {
      for (const node of nodes) await node[Symbol.asyncDispose]();
      assert.equal(runtime.timerCount, 0, "finished calls leave no timers running");
    },
  };
}

function test(name: string, body: (scene: Scene) => Promise<void>): void {
  for (const hasSockets of [false, true]) {
    Deno.test(`${name} (${hasSockets ? "call socket" : "HTTP"})`, async () => {
      await using s = scene(hasSockets);
      await body(s);
    });
  }
}

const keys = (requests: readonly SeenRequest[]) =>
  requests.map((request) => request.headers.get("idempotency-key"));
const bodies = (requests: readonly SeenRequest[]) =>
  requests.map((request) => new TextDecoder().decode(request.bytes));

test("the first write discovers the leader, even if it is not among the given URLs", async (s) => {
  const [a, b, c] = s.nodes;
  a.script = () => clusterResponse(s.nodes, c);
  c.script = () => answer(WRITTEN);
  const client = s.client({}, [a.url]);
  await client.database("main").execute("DELETE FROM t");
  await client.database("main").execute("DELETE FROM t");
  assert.deepEqual([a.requests.length, b.requests.length, c.seen(EXECUTE).length], [1, 0, 2]);
  assert.deepEqual(client.nodes, { urls: s.nodes.map((node) => node.url), leader: c.url });
});

test("a write follows a leader hint immediately and keeps its idempotency key", async (s) => {
  const [a, b] = s.nodes;
  a.script = () => failure("not_leader", { leader: b.address });
  b.script = () => answer(WRITTEN);
  const client = s.client({ discover: false });
  await client.database("main").execute("DELETE FROM t");
  assert.deepEqual(keys([...a.seen(EXECUTE), ...b.seen(EXECUTE)]), ["key-1", "key-1"]);
  assert.deepEqual(s.runtime.pauses, []);
  await client.database("main").execute("DELETE FROM t");
  assert.equal(a.seen(EXECUTE).length, 1, "the next write goes straight to the leader");
});

test("periodic discovery notices a leadership transfer that caused no error", async (s) => {
  const [a, b] = s.nodes;
  let leader = a;
  for (const node of s.nodes) {
    node.script = (request) =>
      request.path === "/v1/cluster" ? clusterResponse(s.nodes, leader) : answer(WRITTEN);
  }
  const db = s.client().database("main");
  await db.execute("DELETE FROM t");
  leader = b;
  await db.execute("DELETE FROM t");
  s.runtime.advance(30_000);
  await db.execute("DELETE FROM t");
  assert.deepEqual([a.seen(EXECUTE).length, b.seen(EXECUTE).length], [2, 1]);
});

test("a call waits for an election with exponential backoff", async (s) => {
  let rejections = 5;
  for (const node of s.nodes) node.script = () => rejections-- > 0 ? failure("no_leader") : answer(WRITTEN);
  await s.client({ discover: false }).database("main").execute("DELETE FROM t", [], {
    idempotencyKey: false,
  });
  assert.deepEqual(s.runtime.pauses, [38, 75, 150, 300, 600]);
});

test("view_expired makes the client try each other node once, without backoff", async (s) => {
  const [a, b, c] = s.nodes;
  for (const node of s.nodes) node.script = () => failure("view_expired", {}, 410);
  const db = s.client({ discover: false }).database("main");
  await assert.rejects(db.query("SELECT 1", [], { asOf: 2 }), (error) => {
    assert.ok(isWalraftError(error, "view_expired"));
    return true;
  });
  assert.deepEqual(s.nodes.map((node) => node.seen(QUERY).length), [1, 1, 1]);
  c.script = () => answer({ ...READ, level: "as_of" });
  for (let i = 0; i < 3; i++) assert.equal((await db.query("SELECT 1", [], { asOf: 2 })).level, "as_of");
  assert.deepEqual(s.runtime.pauses, []);
  const asked = a.seen(QUERY).length + b.seen(QUERY).length;
  assert.ok(asked > 4, "nodes that lack the history are not marked as failed");
});

test("commit_unknown is retried with the same key and body", async (s) => {
  const [a] = s.nodes;
  let seen = 0;
  a.script = () => ++seen === 1 ? failure("commit_unknown", {}, 504) : answer({ ...WRITTEN, replayed: true });
  const result = await s.client({ discover: false }, [a.url]).database("main").execute(
    "INSERT INTO t VALUES (?)",
    [1n],
  );
  assert.equal(result.replayed, true);
  assert.deepEqual(keys(a.seen(EXECUTE)), ["key-1", "key-1"]);
  assert.equal(new Set(bodies(a.seen(EXECUTE))).size, 1);
});

test("commit_unknown is not retried without an idempotency key", async (s) => {
  const [a] = s.nodes;
  a.script = () => failure("commit_unknown", {}, 504);
  const client = s.client({ discover: false, idempotencyKeys: false }, [a.url]);
  await assert.rejects(client.database("main").execute("DELETE FROM t"), (error) => {
    assert.ok(isWalraftError(error, "commit_unknown"));
    assert.deepEqual(
      [error.mayHaveCommitted, error.retry, error.idempotencyKey],
      [true, "with_key", undefined],
    );
    return true;
  });
  assert.equal(a.requests.length, 1);
});

test("a dead first URL costs reads and writes one attempt", async (s) => {
  const [a] = s.nodes;
  a.script = (request, node) =>
    request.path === "/v1/cluster"
      ? clusterResponse([node], node)
      : answer(request.path === QUERY ? READ : WRITTEN);
  const urls = [await deadUrl(), a.url];
  await s.client({ discover: false }, urls).database("main").query("SELECT 1");
  await s.client({ discover: false }, urls).database("main").execute("DELETE FROM t");
  await s.client({}, urls).database("main").execute("DELETE FROM t");
  assert.deepEqual(s.runtime.pauses, []);
});

test("a write without a key is not retried after a network error and reports mayHaveCommitted", async (s) => {
  const [a] = s.nodes;
  a.script = () => answer(WRITTEN);
  const client = s.client({ discover: false, idempotencyKeys: false }, [await deadUrl(), a.url]);
  await assert.rejects(
    client.database("main").execute("DELETE FROM t"),
    (error) => isWalraftError(error, "network_error") && error.mayHaveCommitted && error.status === 0,
  );
  assert.equal(a.requests.length, 0);
});

test("a failed TLS handshake is retried on another node but not on the same one", async (s) => {
  const [a, b] = s.nodes;
  b.script = () => answer(WRITTEN);
  const options = { discover: false, idempotencyKeys: false };
  const wrong = a.url.replace("http:", "https:");
  await s.client(options, [wrong, b.url]).database("main").execute("DELETE FROM t");
  assert.equal(b.seen(EXECUTE).length, 1);
  await assert.rejects(s.client(options, [wrong]).database("main").execute("DELETE FROM t"), (error) => {
    assert.ok(isWalraftError(error, "tls_error") && !error.mayHaveCommitted);
    assert.match(error.message, /does not use TLS; use http:\/\/ in the URL$/, "after one attempt");
    return true;
  });
});

test("mayHaveCommitted reflects the first attempt even if the last one was rejected", async (s) => {
  const [a] = s.nodes;
  let seen = 0;
  a.script = () => ++seen === 1 ? failure("commit_unknown", {}, 504) : failure("no_leader");
  const client = s.client({ discover: false, attemptsMax: 3 }, [a.url]);
  await assert.rejects(client.database("main").execute("DELETE FROM t"), (error) => {
    assert.ok(isWalraftError(error, "no_leader"));
    assert.deepEqual(
      [error.mayHaveCommitted, error.retry, error.idempotencyKey],
      [true, "with_key", "key-1"],
    );
    assert.match(error.message, /after 3 attempts/);
    return true;
  });
});

Deno.test("a read fails over when a node is stopping, stale, lagging or out of connections", async () => {
  for (const code of ["stopping", "too_stale", "index_not_reached", "too_many_connections"] as const) {
    await using s = scene();
    const [a, b] = s.nodes;
    a.script = () => failure(code);
    b.script = () => answer(READ);
    await s.client({ discover: false }).database("main").query("SELECT 1", [], { level: "index", index: 3 });
    assert.deepEqual([a.requests.length, b.requests.length, s.runtime.pauses.length], [1, 1, 0], code);
  }
});

test("stale reads are spread over all nodes and linearizable reads go to the leader", async (s) => {
  for (const node of s.nodes) {
    node.script = (request) => request.path === QUERY ? answer(READ) : clusterResponse(s.nodes, s.nodes[1]);
  }
  const db = s.client().database("main");
  for (let i = 0; i < 6; i++) await db.query("SELECT 1", [], { level: "stale" });
  assert.deepEqual(s.nodes.map((node) => node.seen(QUERY).length), [2, 2, 2]);
  for (let i = 0; i < 3; i++) await db.query("SELECT 1");
  assert.deepEqual(s.nodes.map((node) => node.seen(QUERY).length), [2, 5, 2]);
});

test("retries stop at the attempt limit and before the timeout", async (s) => {
  for (const node of s.nodes) node.script = () => failure("no_leader");
  const rejected = (error: unknown) => isWalraftError(error, "no_leader") && !error.mayHaveCommitted;
  await assert.rejects(
    s.client({ discover: false, attemptsMax: 4 }).database("main").query("SELECT 1"),
    rejected,
  );
  assert.equal(s.nodes.reduce((sum, node) => sum + node.requests.length, 0), 4);
  await assert.rejects(
    s.client({ discover: false, timeoutMs: 1_000 }).database("main").query("SELECT 1"),
    rejected,
  );
  assert.ok(s.runtime.pauses.slice(3).reduce((sum, ms) => sum + ms, 0) < 1_000);
});

test("a write fails over from an unresponsive node with the same key", async (s) => {
  const [a, b] = s.nodes;
  a.script = silence;
  b.script = () => answer(WRITTEN);
  const arrived = a.next(EXECUTE);
  const probed = a.next("/livez");
  const call = s.client({ discover: false }, [a.url, b.url]).database("main").execute("DELETE FROM t");
  await arrived;
  s.runtime.advance(1_000);
  await probed;
  s.runtime.advance(3_000);
  await call;
  assert.deepEqual(keys(b.seen(EXECUTE)), ["key-1"]);
});

test("a call abandons an unresponsive leader as soon as another node reports a new one", async (s) => {
  const [a, b, c] = s.nodes;
  let leader: ScriptedNode = a;
  for (const node of s.nodes) {
    node.script = ({ path }) => path === "/v1/cluster" ? clusterResponse(s.nodes, leader) : answer(WRITTEN);
  }
  const db = s.client({}, [a.url, b.url]).database("main");
  await db.execute("DELETE FROM t");
  a.script = silence;
  const arrived = a.next(EXECUTE);
  const probed = a.next("/livez");
  const call = db.execute("DELETE FROM t");
  await arrived;
  s.runtime.advance(1_000);
  await probed;
  // The election is not over yet.
  const asked = b.next("/v1/cluster");
  s.runtime.advance(250);
  await asked;
  while (!s.runtime.dueInMs.includes(250)) await new Promise((resolve) => setTimeout(resolve));
  leader = c;
  s.runtime.advance(250);
  await call;
  assert.deepEqual(keys(c.seen(EXECUTE)), ["key-2"]);
});

test("a call keeps waiting for a slow statement on a live node", async (s) => {
  const [a, b] = s.nodes;
  const done = Promise.withResolvers<Response>();
  a.script = (request) => request.path === "/livez" ? answer({}) : done.promise;
  const arrived = a.next(QUERY);
  const call = s.client({ discover: false }, [a.url, b.url]).database("main").query("SELECT 1");
  await arrived;
  for (let i = 0; i < 3; i++) {
    const probed = a.next("/livez");
    s.runtime.advance(1_000);
    await probed;
    // Wait until the client has processed the probe's response. It then cancels the 3,000 ms probe timeout
    // and schedules the next probe in 1,000 ms.
    while (!s.runtime.dueInMs.includes(1_000)) await new Promise((resolve) => setTimeout(resolve));
  }
  done.resolve(answer(READ));
  assert.deepEqual((await call).rows, [{ a: 1 }]);
  assert.equal(b.requests.length, 0);
});

test("calls share one probe, and any response shows that the node is alive", async (s) => {
  const [a, b] = s.nodes;
  const ends = Array.from({ length: 20 }, () => Promise.withResolvers<void>());
  a.script = async (request) =>
    request.path === QUERY ? (await ends[a.seen(QUERY).length - 1]?.promise, answer(READ)) : silence(request);
  const db = s.client({ discover: false }, [a.url, b.url]).database("main");
  const calls = [];
  for (const _ of ends) {
    const arrived = a.next(QUERY);
    calls.push(db.query("SELECT 1"));
    await arrived;
  }
  // The node is too busy to respond to the probe and completes only one call every 3 s.
  for (const [i, { resolve }] of ends.slice(0, 3).entries()) {
    const probed = a.next("/livez");
    s.runtime.advance(1_000);
    await probed;
    s.runtime.advance(2_000);
    resolve();
    await calls[i];
  }
  for (const { resolve } of ends) resolve();
  await Promise.all(calls);
  assert.deepEqual([a.seen("/livez").length, b.requests.length], [3, 0]);
});

test("a request that an older node does not support fails over or reports that node", async (s) => {
  const [a, b] = s.nodes;
  a.script = ({ path }) =>
    path === EXECUTE
      ? failure(
        "bad_request",
        { message: 'Unknown field "guard"', field: "guard", unrecognized: "field" },
        400,
      )
      : failure("not_found", {
        message: `There is no ${path}; see /v1/openapi.json for what there is`,
        unrecognized: "route",
      }, 404);
  b.script = () => answer(WRITTEN);
  const guarded = (urls: string[]) =>
    s.client({ discover: false }, urls).database("main").execute("DELETE FROM t WHERE 1", [], {
      guard: true,
    });
  await guarded([a.url, b.url]);
  assert.deepEqual([a.requests.length, b.requests.length, s.runtime.pauses], [1, 1, []]);
  const older = `: ${a.url} runs an older version of walraft that does not support it; upgrade that node`;
  await assert.rejects(guarded([a.url]), {
    code: "bad_request",
    message: `Cannot use the option guard${older}`,
  });
  await assert.rejects(s.client({ discover: false }, [a.url]).database("main").module("shop").buy!(), {
    message: `Cannot use POST /v1/databases/main/call/shop/buy${older}`,
  });
});

test("a call that gets no response times out", async (s) => {
  const [a] = s.nodes;
  a.script = silence;
  const arrived = a.next(EXECUTE);
  const call = s.client({ discover: false, timeoutMs: 1_500 }, [a.url]).database("main").execute(
    "DELETE FROM t",
  );
  await arrived;
  s.runtime.advance(1_750);
  await assert.rejects(call, {
    code: "timeout",
    message: /^No response from .* within 1500 ms; the statement may be slow/,
    mayHaveCommitted: true,
    idempotencyKey: "key-1",
  });
});

test("a call that the node does not time ends exactly at its timeout", async (s) => {
  const [a] = s.nodes;
  a.script = silence;
  const arrived = a.next("/v1/cluster");
  const call = s.client({ discover: false, timeoutMs: 1_500 }, [a.url]).cluster();
  await arrived;
  s.runtime.advance(1_500);
  await assert.rejects(call, { code: "timeout", message: /within 1500 ms$/ });
});

test("a timeout gives the node's explanation if that arrives just afterward", async (s) => {
  const [a] = s.nodes;
  const db = s.client({ discover: false, timeoutMs: 1_500 }, [a.url]).database("main");
  const after = (ms: number, response: () => Response) => {
    a.script = ({ path }) => {
      if (path === "/livez") return answer({});
      s.runtime.advance(ms);
      return response();
    };
  };
  const slow = () => failure("statement_timeout", { message: "too slow", retry: "never" }, 400);
  for (const call of [() => db.query("SELECT 1"), () => db.execute("DELETE FROM t"), () => db.checkpoint()]) {
    after(1_700, slow);
    const error = await call().catch((error) => error);
    assert.deepEqual(
      [error.code, error.message, error.retry, error.mayHaveCommitted, error.cause.code],
      ["timeout", "Timed out after 1500 ms: too slow", "safe", false, "statement_timeout"],
    );
    after(1_400, slow);
    await assert.rejects(call(), { code: "statement_timeout" });
  }
  after(1_700, () => failure("commit_unknown"));
  await assert.rejects(db.execute("DELETE FROM t"), {
    code: "timeout",
    mayHaveCommitted: true,
    retry: "with_key",
  });
  after(1_700, () => new Response("gateway", { status: 504 }));
  await assert.rejects(db.execute("DELETE FROM t"), { code: "timeout", mayHaveCommitted: true });
  after(1_700, () => answer(WRITTEN));
  assert.equal((await db.execute("DELETE FROM t")).changes, 1);

  const aborter = new AbortController();
  after(1_700, () => (aborter.abort(), slow()));
  await assert.rejects(db.query("SELECT 1", [], { signal: aborter.signal }), { code: "timeout" });
});

Deno.test("aborting during backoff stops the retries", async () => {
  await using node = new ScriptedNode(() => failure("no_leader"));
  const controller = new AbortController();
  // This test uses the real clock, to check that the abort interrupts the backoff.
  const client = new Client(node.url, { discover: false });
  let asked = 0;
  node.script = () => {
    if (++asked === 2) queueMicrotask(() => controller.abort());
    return failure("no_leader");
  };
  await assert.rejects(
    client.database("main").query("SELECT 1", [], { signal: controller.signal }),
    (error) => isWalraftError(error, "cancelled"),
  );
  assert.equal(asked, 2);
});

test("a gateway error leaves a write's outcome unknown and is retried only with a key", async (s) => {
  const [a] = s.nodes;
  let seen = 0;
  const script: Script = () => ++seen === 1 ? new Response("Bad Gateway", { status: 502 }) : answer(WRITTEN);
  a.script = script;
  await s.client({ discover: false }, [a.url]).database("main").execute("DELETE FROM t");
  seen = 0;
  await assert.rejects(
    s.client({ discover: false, idempotencyKeys: false }, [a.url]).database("main").execute("DELETE FROM t"),
    (error) => isWalraftError(error, "invalid_answer") && error.mayHaveCommitted && error.status === 502,
  );
});

test("an invalid token is reported by the call, not by leader discovery", async (s) => {
  const [a] = s.nodes;
  a.script = () => failure("unauthorized", {}, 401);
  await assert.rejects(
    s.client({}, [a.url]).database("main").execute("DELETE FROM t"),
    (error) => isWalraftError(error, "unauthorized"),
  );
  assert.deepEqual(a.requests.map((request) => request.path), ["/v1/cluster", EXECUTE]);
});

test("VACUUM is sent without an idempotency key", async (s) => {
  const [a] = s.nodes;
  a.script = () => answer(WRITTEN);
  const db = s.client({ discover: false }, [a.url]).database("main");
  for (const sql of ["VACUUM", "-- all of it\n vacuum;", "DELETE FROM vacuum"]) await db.execute(sql);
  assert.deepEqual(keys(a.seen(EXECUTE)).map((key) => key === null), [true, true, false]);
});

Deno.test("in a browser, a CORS rejection is distinguished from an unreachable node after one attempt", async () => {
  await using s = scene();
  const [a, b] = s.nodes;
  a.script = b.script = () => answer(READ);
  s.runtime.pageOrigin = "https://shop.example";
  const { fetch } = s.runtime;
  // Imitate a browser, which hides responses that fail the CORS check.
  s.runtime.fetch = async (url, init) => {
    const response = await fetch(url, init).catch(() => undefined);
    if (response !== undefined && (init.mode === "no-cors" || url.startsWith(b.url))) return response;
    await response?.body?.cancel();
    throw new TypeError("Failed to fetch");
  };
  const query = (...urls: string[]) => s.client({ discover: false }, urls).database("main").query("SELECT 1");
  await assert.rejects(query(a.url), (error) => {
    assert.ok(isWalraftError(error, "origin_refused"));
    assert.match(
      error.message,
      /does not allow requests from https:\/\/shop\.example; start it with --cors-origin https:\/\/shop\.example$/,
    );
    return true;
  });
  assert.deepEqual((await query(a.url, b.url)).rows, [{ a: 1 }]);
  await assert.rejects(query(await deadUrl()), (error) => {
    assert.ok(isWalraftError(error, "network_error"));
    assert.match(
      error.message,
      /trusted certificate and lists https:\/\/shop\.example in --cors-origin/,
    );
    return true;
  });
});

Deno.test("queryInto rejects with the error of its sink, and does not retry", async () => {
  const full = new Error("The disk is full");
  const fail = (): never => {
    throw full;
  };
  for (const openSink of [fail, () => fail, () => () => Promise.reject(full)]) {
    await using node = new ScriptedNode(() => answer(READ));
    await using other = new ScriptedNode(() => answer(READ));
    const client = new Client([node.url, other.url], { attemptsMax: 2 });
    const result = client.database("main").queryInto("SELECT 1", openSink, { level: "stale" });
    await assert.rejects(result, (error) => error === full);
    assert.equal(node.seen(QUERY).length + other.seen(QUERY).length, 1);
  }
});

test("uploads and long writes without a key wait for a node that pauses", async (s) => {
  const [a] = s.nodes;
  const db = s.client({ discover: false, idempotencyKeys: false }).database("main");
  for (
    const [path, send] of [
      ["/v1/databases/main", () => db.restore(new Uint8Array(512), { timeoutMs: 20_000 })],
      [EXECUTE, () => db.execute("DELETE FROM t", [], { timeoutMs: 600_000 })],
    ] as const
  ) {
    const resumed = Promise.withResolvers<void>();
    a.script = () => resumed.promise.then(() => answer({ ...WRITTEN, pages: 1 }));
    const arrived = a.next(path);
    const call = send();
    await arrived;
    for (let second = 0; second < 15; second++) s.runtime.advance(1_000);
    resumed.resolve();
    assert.deepEqual([(await call).index, a.seen(path).length], [3, 1]);
  }
});

Deno.test("an empty response is neither an empty result nor a commit", async () => {
  const fetch = () => Promise.resolve(new Response(""));
  const db = new Client("http://a", { discover: false, attemptsMax: 1, fetch }).database("main");
  await assert.rejects(db.query("SELECT 1"), { code: "invalid_answer" });
  await assert.rejects(db.execute("DELETE FROM t"), { code: "invalid_answer", mayHaveCommitted: true });
});
