/** Each case runs through `fetch` and through its pool, against a scripted HTTP server. */
import { deepStrictEqual, equal, match, ok, rejects } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { subscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { createServer } from "node:http";
import { connect as dial } from "node:net";
import { test } from "node:test";
import zlib from "node:zlib";
import { connect } from "walraft";

// These exist only in the test's project, so `deno check` must not follow them.
const { trace } = await import(String("@opentelemetry/api"));
const { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } = await import(
  String("@opentelemetry/sdk-trace-node")
);
const { onCall } = await import(String("./tracing.js"));

const TEXT = "é😀".repeat(30_000);
const RESULT = JSON.stringify({ columns: ["a"], rows: [[TEXT]], changes: 1 });
const UNKEYED = { idempotencyKey: false };
const TRANSPORTS = { pool: {}, fetch: { fetch } };

let lastRequest;
subscribe("undici:request:create", ({ request }) => {
  // `fetch` passes its body to the pool as an iterator.
  const transport = Buffer.isBuffer(request.body) ? "pool" : "fetch";
  if (request.method === "POST") lastRequest = { transport, span: trace.getActiveSpan() };
});

/** Returns a client that has made its first call. Requests get the `steps` in turn, and then a result. */
async function open(context, options = {}) {
  const steps = [];
  const requests = [];
  const server = createServer(async (request, response) => {
    if (request.url.endsWith("/livez")) return response.end();
    requests.push({ url: request.url, headers: request.headers, body: (await request.toArray()).join("") });
    response.setHeader("Walraft-Cluster", "1");
    (steps.shift() ?? (() => response.end(RESULT)))(response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${server.address().port}`;
  const client = connect(`${url}/prefix`, { discover: false, token: "secret", ...options });
  const db = client.database("main");
  steps.push((response) => response.setHeader("connection", "close").end("{}"));
  await db.query("SELECT 1");
  requests.length = 0;
  return { client, db, steps, requests, server, url };
}

function testBoth(name, body, options = {}) {
  for (const [transport, own] of Object.entries(TRANSPORTS)) {
    test(`${transport}: ${name}`, { timeout: 120_000 }, async (context) => {
      await body(await open(context, { ...own, ...options }));
      equal(lastRequest.transport, transport);
    });
  }
}

const encoded = (coding, bytes) => (response) => response.setHeader("content-encoding", coding).end(bytes);
const UNKNOWN_OUTCOMES = {
  "a lost response": ["network_error", (response) => response.destroy()],
  "a cut body": ["network_error", (response) => response.write("{}", () => response.destroy())],
  "a corrupt body": ["network_error", encoded("gzip", "not gzip")],
  "a gateway error": ["invalid_answer", (response) => response.writeHead(502).end("<html>")],
  "a redirect": ["invalid_answer", (response) => response.writeHead(303, { location: "/other" }).end()],
};
for (const [name, [code, step]] of Object.entries(UNKNOWN_OUTCOMES)) {
  testBoth(`after ${name}, only a keyed write is sent again`, async ({ db, steps, requests }) => {
    steps.push(step, step);
    await rejects(db.execute("DELETE FROM t", [], UNKEYED), { code, mayHaveCommitted: true });
    equal((await db.execute("DELETE FROM t")).changes, 1);
    deepStrictEqual(requests.slice(2), [requests[1]]);
  });
}

testBoth("a refused connection has not committed", async ({ db, server }) => {
  server.close();
  await rejects(db.execute("DELETE FROM t", [], UNKEYED), {
    message: /ECONNREFUSED/,
    mayHaveCommitted: false,
  });
}, { attemptsMax: 1 });

testBoth(
  "an abort closes the connection, and a write that was still connecting is not sent",
  async ({ db, steps, requests }) => {
    const early = new AbortController();
    const unsent = db.execute("DELETE FROM t", [], { signal: early.signal });
    for (let turn = 0; turn < 10; turn++) await undefined;
    early.abort();
    await rejects(unsent, { code: "cancelled" });
    const controller = new AbortController();
    let closed;
    steps.push((response) => {
      closed = once(response, "close");
      controller.abort();
    });
    await rejects(db.execute("DELETE FROM u", [], { signal: controller.signal }), {
      code: "cancelled",
      mayHaveCommitted: true,
    });
    await closed;
    deepStrictEqual(requests.map(({ body }) => JSON.parse(body).sql), ["DELETE FROM u"]);
  },
);

testBoth("a stalled body times out", async ({ db, steps }) => {
  steps.push((response) => response.write("{"));
  await rejects(db.execute("DELETE FROM t", [], { timeoutMs: 300, ...UNKEYED }), {
    code: "timeout",
    mayHaveCommitted: true,
  });
});

testBoth("a node that stops responding is abandoned", async ({ db, steps, server }) => {
  steps.push(() => server.close());
  await rejects(db.execute("DELETE FROM t", [], UNKEYED), {
    message: /stopped responding/,
    mayHaveCommitted: true,
  });
});

testBoth("a node's error and another cluster's response are reported", async ({ db, steps }) => {
  steps.push((response) => response.writeHead(400).end('{"error":{"code":"sql_error"}}'));
  const error = await db.query("SELECT b").catch((error) => error);
  deepStrictEqual([error.code, error.status], ["sql_error", 400]);
  match(error.stack, /^WalraftError: sql_error\n[^]*transports\.mjs/);
  steps.push((response) => response.setHeader("walraft-cluster", "2").end(RESULT));
  await rejects(db.execute("DELETE FROM t"), { code: "wrong_cluster", mayHaveCommitted: true });
});

testBoth("compressed responses and early hints are understood", async ({ db, steps }) => {
  steps.push(
    encoded("GZIP", zlib.gzipSync(RESULT)),
    encoded("deflate", zlib.deflateSync(RESULT)),
    encoded("deflate", zlib.deflateRawSync(RESULT)),
    encoded("gzip, br", zlib.brotliCompressSync(zlib.gzipSync(RESULT))),
    encoded("gzip", zlib.gzipSync(RESULT, { finishFlush: zlib.constants.Z_SYNC_FLUSH })),
    encoded("identity", RESULT),
    (response) => response.writeEarlyHints({ link: "</a>; rel=preload" }, () => response.end(RESULT)),
  );
  while (steps.length > 0) ok((await db.first("SELECT 1")).a === TEXT);
}, { attemptsMax: 1 });

testBoth("the size limit counts decompressed bytes", async ({ db, steps }) => {
  steps.push((response) => response.write(RESULT), encoded("gzip", zlib.gzipSync(RESULT)));
  while (steps.length > 0) await rejects(db.query("SELECT 1"), /larger than 5000 bytes/);
}, { answerBytesMax: 5_000 });

const exporter = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();

testBoth("the guide's spans and the HTTP request belong to the caller's span", async ({ db }) => {
  exporter.reset();
  const parents = await Promise.all(
    ["SELECT 1", "SELECT 2"].map((sql) =>
      trace.getTracer("test").startActiveSpan(sql, (span) => db.query(sql).then(() => span))
    ),
  );
  deepStrictEqual(
    exporter.getFinishedSpans().map((
      span,
    ) => [span.attributes["db.query.text"], span.parentSpanContext.spanId]).sort(),
    parents.map((span) => [span.name, span.spanContext().spanId]),
  );
  ok(parents.includes(lastRequest.span));
}, { onCall });

test("both transports send the same path, headers and body", async (context) => {
  const sent = [];
  for (const options of Object.values(TRANSPORTS)) {
    const { client, requests } = await open(context, options);
    for (const [name, idempotencyKey] of [["main", "k"], ["..", "k"], ["main", " k\n"]]) {
      await client.database(name).execute("SELECT 'é'", [], { idempotencyKey });
    }
    for (const { headers } of requests) delete headers.host;
    sent.push(requests);
  }
  deepStrictEqual(sent[0], sent[1]);
});

test("a fetch that is replaced later is used, even in disguise", async (context) => {
  const { db } = await open(context);
  const stock = fetch;
  context.after(() => globalThis.fetch = stock);
  globalThis.fetch = () => Promise.resolve(Response.json({ columns: ["a"], rows: [["mocked"]] }));
  globalThis.fetch.toString = () => String(stock);
  equal((await db.first("SELECT 1")).a, "mocked");
});

test("a global dispatcher has the same effect on both transports", async (context) => {
  const { default: undici } = await import("undici");
  const stock = undici.getGlobalDispatcher();
  const effects = [];
  for (const options of Object.values(TRANSPORTS)) {
    const { db, server, url } = await open(context, options);
    const seen = [];
    server.on("connect", (_, socket) => {
      seen.push("tunnel");
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      socket.pipe(dial(server.address().port, "127.0.0.1")).pipe(socket);
    });
    const mock = new undici.MockAgent();
    mock.get(url).intercept({ path: /query/, method: "POST" }).reply(200, {
      columns: ["a"],
      rows: [["mocked"]],
    });
    const intercepting = new undici.Agent().compose((dispatch) => (request, handler) => {
      seen.push(typeof request.body);
      return dispatch(request, handler);
    });
    for (const dispatcher of [new undici.ProxyAgent({ uri: url, proxyTunnel: true }), mock, intercepting]) {
      undici.setGlobalDispatcher(dispatcher);
      seen.push((await db.first("SELECT 1")).a.length);
      await dispatcher.close();
    }
    undici.setGlobalDispatcher(stock);
    effects.push(seen);
  }
  deepStrictEqual(effects[0], effects[1]);
});

/** Runs `body` with a pool of one connection, which is either the global one or part of a custom `fetch`. */
function testLimitedPool(name, body) {
  test(name, { timeout: 120_000 }, async (context) => {
    const { default: undici } = await import("undici");
    const stock = undici.getGlobalDispatcher();
    context.after(() => undici.setGlobalDispatcher(stock));
    undici.setGlobalDispatcher(new undici.Agent({ connections: 1 }));
    const dispatcher = new undici.Agent({ connections: 1 });
    const options = [...Object.values(TRANSPORTS), {
      fetch: (url, init) => undici.fetch(url, { ...init, dispatcher }),
    }];
    await Promise.all(options.map(async (own) => await body(await open(context, own))));
  });
}

testLimitedPool(
  "a call that fills the pool waits for a node that is alive",
  async ({ db, steps, server }) => {
    // A probe that is stuck in the pool never arrives.
    steps.push((response) => server.once("request", () => response.end(RESULT)));
    equal((await db.execute("DELETE FROM t", [], UNKEYED)).changes, 1);
  },
);

testLimitedPool("a call that fills the pool abandons a frozen node", async ({ db, steps, server }) => {
  steps.push(() => server.removeAllListeners("request").on("request", () => {}));
  await rejects(db.execute("DELETE FROM t", [], UNKEYED), /stopped responding/);
});
