/** Tests the server over loopback sockets, with a raw client and a manual clock. */
import assert from "node:assert/strict";
import { LIMITS } from "../../../../core/base/limits.ts";
import { ErrorResponse } from "../../api/response_schemas.ts";
import { type RawClient, type RawResponse, serverFixture } from "../../../../tests/support/http_fixture.ts";
import { advanceUntil, until, untilIoSettles, within } from "../../../../tests/support/waits.ts";
import type { HttpHandler, HttpRequest } from "../http_message.ts";
import { refusalWaitMs } from "./server.ts";

type Fixture = ReturnType<typeof serverFixture>;

const GET = "GET /livez HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n";

function post(body: string, headers = ""): string {
  return `POST /v1/databases/main/execute HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-type: application/json\r\n` +
    `${headers}content-length: ${body.length}\r\n\r\n${body}`;
}

async function withServer(
  run: (fixture: Fixture) => Promise<void>,
  handler?: HttpHandler,
  limits: Parameters<typeof serverFixture>[1] = {},
): Promise<void> {
  const fixture = serverFixture(handler, limits);
  try {
    await run(fixture);
  } finally {
    await fixture.close();
  }
}

/** Responds with the request's method, path and body. */
const echo: HttpHandler = async (request) => {
  const body = request.body instanceof Uint8Array ? request.body.slice() : await readWhole(request.body);
  const text = `${request.method} ${request.path} ${new TextDecoder().decode(body)}`;
  return { status: 200, headers: ["content-type: text/plain"], body: [text] };
};

async function readWhole(body: Exclude<HttpRequest["body"], Uint8Array>): Promise<Uint8Array> {
  const bytes: number[] = [];
  for (let chunk = await body.read(); chunk !== null; chunk = await body.read()) bytes.push(...chunk);
  return Uint8Array.from(bytes);
}

function errorOf(response: RawResponse) {
  return ErrorResponse.parse(JSON.parse(response.body)).error;
}

async function expectClosed(client: RawClient): Promise<void> {
  assert.equal(await client.rest(), "", "nothing follows, and the server closes");
}

Deno.test("a connection serves several requests and closes when asked", () =>
  withServer(async ({ connect, metrics, clock }) => {
    const client = await connect();
    for (let i = 0; i < 3; i++) {
      await client.send(GET);
      const response = await client.response();
      assert.equal(response.status, 200);
      assert.equal(response.body, "ok\n");
      assert.equal(response.headers.get("date"), `Fri, 02 Jan 2026 03:04:0${5 + i} GMT`);
      clock.advance(1_000);
      assert.equal(response.headers.has("connection"), false);
    }
    assert.equal(metrics.connections, 1);
    await client.send(GET.replace("\r\n\r\n", "\r\nConnection: close\r\n\r\n"));
    assert.equal((await client.response()).headers.get("connection"), "close");
    await expectClosed(client);
    await until(() => metrics.connections === 0, "the connection to close");
  }));

Deno.test("pipelined requests are served in order, even with bodies and empty lines between them", () =>
  withServer(async ({ connect }) => {
    const client = await connect();
    const requests = Array.from({ length: 50 }, (_, i) => {
      const body = "x".repeat(i * 7);
      return `PUT /${i} HTTP/1.1\r\nhost: h\r\ncontent-length: ${body.length}\r\n\r\n${body}` +
        (i % 5 ? "" : "\r\n");
    });
    await client.send(requests.join(""));
    for (let i = 0; i < 50; i++) {
      assert.equal((await client.response()).body, `PUT /${i} ${"x".repeat(i * 7)}`);
    }
  }, echo));

Deno.test("a request may arrive byte by byte", () =>
  withServer(async ({ connect }) => {
    const client = await connect();
    for (const character of "PUT /a HTTP/1.1\r\nhost: h\r\ncontent-length: 3\r\n\r\nabc") {
      await client.send(character);
    }
    assert.equal((await client.response()).body, "PUT /a abc");
  }, echo));

Deno.test("HEAD has the headers of GET and no body", () =>
  withServer(async ({ connect, node }) => {
    const client = await connect();
    await client.send(GET.replace("GET", "HEAD") + GET);
    const head = await client.response(true);
    assert.equal(head.headers.get("content-length"), "3");
    assert.equal((await client.response()).body, "ok\n");
    await client.send("HEAD /v1/databases/main/backup HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n" + GET);
    assert.equal((await client.response(true)).headers.get("content-length"), "116");
    assert.equal((await client.response()).body, "ok\n");
    assert.equal(node.calls[0], "backup(main, 30000, linearizable)");
  }));

Deno.test("fixed-length and chunked bodies can be split anywhere and exceed the buffer", () =>
  withServer(async ({ connect }) => {
    const client = await connect();
    const large = "0123456789".repeat(20_000);
    await client.send(`PUT /large HTTP/1.1\r\nhost: h\r\ncontent-length: ${large.length}\r\n\r\n`);
    await client.send(large);
    assert.equal((await client.response()).body, `PUT /large ${large}`);
    const head = "PUT /chunked HTTP/1.1\r\nhost: h\r\ntransfer-encoding: chunked\r\n\r\n";
    await client.send(head);
    for (
      const part of ["5\r\nhel", "lo\r", "\n", "c350\r\n", large.slice(0, 50_000), "\r\n0\r\n", "\r\n" + GET]
    ) {
      await client.send(part);
    }
    assert.equal((await client.response()).body, `PUT /chunked hello${large.slice(0, 50_000)}`);
    assert.equal((await client.response()).body, "GET /livez ");
  }, echo));

Deno.test("100 Continue is sent only when the body will be read", () =>
  withServer(async ({ connect }) => {
    const client = await connect();
    const body = `{"sql":"x"}`;
    const head = post(body, "expect: 100-continue\r\n").slice(0, -body.length);
    await client.send(head);
    while (!client.pending.includes("\r\n\r\n")) await client.read();
    assert.equal(client.pending, "HTTP/1.1 100 Continue\r\n\r\n");
    await client.send(body);
    assert.equal((await client.response(true)).status, 100);
    assert.equal((await client.response()).status, 200);
    const rejected = await connect();
    await rejected.send(head.replace("application/json", "text/plain"));
    const result = await rejected.response();
    assert.equal(result.status, 415);
    assert.equal(result.headers.get("connection"), "close");
    await expectClosed(rejected);
  }));

const SMUGGLING: readonly (readonly [string, number, string])[] = [
  ["length and chunked", 400, "content-length: 6\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\nG"],
  ["chunked and length", 400, "transfer-encoding: chunked\r\ncontent-length: 6\r\n\r\n0\r\n\r\nG"],
  ["two lengths", 400, "content-length: 0\r\ncontent-length: 44\r\n\r\n"],
  ["length hidden by a space", 400, "content-length : 44\r\n\r\n"],
  ["length on a folded line", 400, "x: y\r\n content-length: 44\r\n\r\n"],
  ["chunked with a tail", 501, "transfer-encoding: xchunked\r\n\r\n"],
  ["chunked behind a vertical tab", 400, "transfer-encoding: \x0bchunked\r\n\r\n"],
  ["encoding hidden by a bare LF", 400, "x: y\ntransfer-encoding: chunked\r\n\r\n"],
  ["encoding hidden by a bare CR", 400, "x: y\rtransfer-encoding: chunked\r\n\r\n"],
  ["chunk extension with bare LF", 400, "transfer-encoding: chunked\r\n\r\n0;x\n\r\n"],
  ["chunk size with bare LF", 400, "transfer-encoding: chunked\r\n\r\n0\n\r\n"],
  ["trailer with bare LF", 400, "transfer-encoding: chunked\r\n\r\n0\r\nhost: x\n\r\n"],
];

for (const [name, status, rest] of SMUGGLING) {
  Deno.test(`smuggling: ${name} is rejected, and the next request is not served`, () =>
    withServer(async ({ connect, node }) => {
      const client = await connect();
      await client.send(
        "POST /v1/databases/main/execute HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-type: application/json\r\n" +
          rest +
          "DELETE /v1/databases/main HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n",
      );
      const response = await client.response();
      assert.equal(response.status, status);
      assert.equal(response.headers.get("connection"), "close");
      assert.equal(errorOf(response).code, "bad_request");
      await client.endWriting();
      await expectClosed(client);
      assert.deepEqual([node.calls, node.writes], [[], []]);
    }));
}

Deno.test("an oversized head is rejected with 431 before it ends", () =>
  withServer(
    async ({ connect, metrics }) => {
      const client = await connect();
      await client.send(`GET / HTTP/1.1\r\nhost: h\r\nx: ${"y".repeat(1200)}`);
      const response = await client.response();
      assert.equal(response.status, 431);
      await client.endWriting();
      await expectClosed(client);
      assert.match(metrics.render([]), /walraft_http_refused_total\{status="431"\} 1\n/);
    },
    undefined,
    { headBytesMax: 1024 },
  ));

Deno.test("a body declared too large is rejected with 413 before it is sent", () =>
  withServer(async ({ connect, node }) => {
    const client = await connect();
    await client.send(post("").replace("content-length: 0", "content-length: 99999999999"));
    const response = await client.response();
    assert.equal(response.status, 413);
    assert.equal(errorOf(response).code, "body_too_large");
    await client.endWriting();
    await expectClosed(client);
    assert.deepEqual(node.writes, []);
  }));

Deno.test("a client that sends a whole oversized body before reading still gets the response", () =>
  withServer(async ({ connect }) => {
    const client = await connect();
    const body = new Uint8Array(3 * LIMITS.requestBodyBytesMax);
    await client.send(post("").replace("content-length: 0", `content-length: ${body.length}`));
    await client.send(body);
    assert.equal((await client.response()).status, 413);
    await client.endWriting();
    await expectClosed(client);
  }));

Deno.test("a slow head gets 408 and the connection is closed", () =>
  withServer(
    async ({ connect, clock }) => {
      const client = await connect();
      await client.send(GET.slice(0, -1));
      let response: RawResponse | undefined;
      const responded = client.response().then((each) => response = each);
      await advanceUntil(clock, 1_000, () => response !== undefined, "the rejection");
      assert.equal((await responded).status, 408);
      assert.equal(errorOf(await responded).code, "request_timeout");
      await client.endWriting();
      await expectClosed(client);
    },
    undefined,
    { headMsMax: 10_000, idleMsMax: 1e12 },
  ));

Deno.test("the head timeout starts at the first byte, and trickling does not extend it", () =>
  withServer(
    async ({ connect, clock }) => {
      const client = await connect();
      await client.send("GET / HTTP/1.1\r\n");
      let isResponded = false;
      const responded = client.response().then((each) => {
        isResponded = true;
        return each;
      });
      let drips = 0;
      while (!isResponded && drips < 1_000) {
        await client.send("x: y\r\n");
        drips++;
        await untilIoSettles();
        clock.advance(500);
        await untilIoSettles();
      }
      assert.equal((await responded).status, 408);
      assert(drips < 100, `rejected after ${drips} drips`);
    },
    undefined,
    { headMsMax: 10_000, idleMsMax: 1e12 },
  ));

Deno.test("a stalled body gets a 408 that names the limit, and the connection is closed", () =>
  withServer(async ({ connect, clock, node }) => {
    const client = await connect();
    await client.send(post(`{"sql":"x"}`).slice(0, -1));
    let response: RawResponse | undefined;
    const responded = client.response().then((each) => response = each);
    await advanceUntil(clock, 5_000, () => response !== undefined, "the rejection");
    assert.equal((await responded).status, 408);
    assert.deepEqual(errorOf(await responded).limit, { name: "request_body_ms", value: 60_000 });
    await client.endWriting();
    await expectClosed(client);
    assert.deepEqual(node.writes, []);
  }));

Deno.test("an idle connection is closed without a response after the idle timeout", () =>
  withServer(async ({ connect, clock, metrics }) => {
    const fresh = await connect();
    const used = await connect();
    await used.send(GET);
    await used.response();
    await until(() => metrics.connections === 2, "both connections");
    clock.advance(74_000);
    await used.send(GET);
    assert.equal((await used.response()).status, 200);
    await advanceUntil(clock, 300, () => metrics.connections === 1, "the idle one to close");
    await expectClosed(fresh);
    await advanceUntil(clock, 10_000, () => metrics.connections === 0, "the other one to close");
    await expectClosed(used);
  }));

Deno.test("connections over the limit get 503 until a slot is free", () =>
  withServer(
    async ({ connect, metrics }) => {
      const first = await connect();
      await first.send(GET.replace("/livez", "/v1/databases"));
      assert.equal((await first.response()).status, 200);
      const second = await connect();
      const rejected = await second.response();
      assert.equal(rejected.status, 503);
      assert.equal(errorOf(rejected).code, "too_many_connections");
      assert.equal(rejected.headers.get("retry-after"), "1");
      await second.endWriting();
      await expectClosed(second);
      assert.deepEqual([metrics.connections, metrics.connectionsRejected], [1, 1]);
      first.close();
      await until(() => metrics.connections === 0, "the first connection to close");
      const third = await connect();
      await third.send(GET);
      assert.equal((await third.response()).status, 200);
    },
    undefined,
    { connectionCountMax: 1 },
  ));

Deno.test("at the limit, a new client evicts the oldest unauthenticated connection", () =>
  withServer(
    async ({ connect, metrics }) => {
      const client = await connect();
      await client.send(GET.replace("/livez", "/v1/databases"));
      assert.equal((await client.response()).status, 200);
      const unresponsive = await connect();
      const health = await connect();
      await health.send(GET);
      assert.equal((await health.response()).status, 200);
      await until(() => metrics.connections === 3, "all three");
      const next = await connect();
      await next.send(GET);
      assert.equal((await next.response()).status, 200);
      await expectClosed(unresponsive);
      await client.send(GET);
      assert.equal((await client.response()).status, 200, "the authenticated client stays connected");
      const last = await connect();
      await last.send(GET);
      assert.equal((await last.response()).status, 200);
      await expectClosed(health);
      assert.equal(metrics.connectionsRejected, 0);
    },
    undefined,
    { connectionCountMax: 4 },
  ));

/** A body larger than the socket buffers of both sides. */
const LARGE = new Uint8Array(32 * 1024 * 1024).fill(0x61);

Deno.test("a client that does not read its response is disconnected after the write timeout", () =>
  withServer(async ({ connect, clock, metrics }) => {
    const client = await connect();
    await client.send(GET);
    await until(() => metrics.responses.bytes === LARGE.length, "the response to start");
    await advanceUntil(clock, 5_000, () => metrics.connections === 0, "the connection to be cut");
    assert.equal(metrics.responses.bytes, 0);
  }, () => Promise.resolve({ status: 200, headers: [], body: [LARGE] })));

Deno.test("a chunked response can extend the write timeout", () => {
  let isWriting = false;
  async function* chunks(): AsyncGenerator<Uint8Array> {
    isWriting = true;
    yield LARGE;
  }
  const body = { length: undefined, chunks: chunks(), pauseMsMax: 20 * LIMITS.responseWriteMsMax };
  return withServer(async ({ connect, clock, metrics }) => {
    await (await connect()).send(GET);
    await until(() => isWriting, "the response to start");
    const startMs = clock.nowMs();
    await advanceUntil(clock, 10_000, () => metrics.connections === 0, "the connection to be cut");
    assert.ok(clock.nowMs() - startMs >= body.pauseMsMax);
  }, () => Promise.resolve({ status: 200, headers: [], body }));
});

Deno.test("new requests are rejected while slow clients hold too many response bytes", () =>
  withServer(
    async ({ connect, metrics }) => {
      metrics.responses.bytes = LIMITS.responsesBytesMax - 1;
      const slow = await connect();
      await slow.send(GET);
      await until(() => metrics.responses.bytes > LIMITS.responsesBytesMax, "the response to start");
      const other = await connect();
      await other.send(GET);
      const rejected = await other.response();
      assert.equal(rejected.status, 503);
      assert.equal(errorOf(rejected).code, "queue_full");
    },
    () => Promise.resolve({ status: 200, headers: [], body: [LARGE] }),
  ));

Deno.test("a stream waits for a slow reader, and is released when the reader leaves", async () => {
  let produced = 0;
  let isReleased = false;
  async function* source(): AsyncGenerator<Uint8Array> {
    try {
      for (;;) {
        produced++;
        yield LARGE.subarray(0, 1 << 20);
        await Promise.resolve();
      }
    } finally {
      isReleased = true;
    }
  }
  const handler: HttpHandler = () =>
    Promise.resolve({ status: 200, headers: [], body: { length: undefined, chunks: source() } });
  await withServer(async ({ connect }) => {
    const client = await connect();
    await client.send(GET);
    let before = -1;
    let stillTurns = 0;
    await until(() => {
      stillTurns = produced > 0 && produced === before ? stillTurns + 1 : 0;
      before = produced;
      return stillTurns >= 10;
    }, "the source to pause");
    assert(produced < 32, `${produced} chunks made for a client that has read none`);
    client.close();
    await until(() => isReleased, "the stream to be released");
  }, handler);
});

Deno.test("an event stream is aborted when its client disconnects", async () => {
  let hasLeft = false;
  const events: HttpHandler = ({ signal }) => {
    async function* chunks(): AsyncGenerator<Uint8Array> {
      yield new TextEncoder().encode("data: first\n\n");
      await new Promise<void>((resolve) => signal.addEventListener("abort", resolve));
      hasLeft = true;
    }
    return Promise.resolve({
      status: 200,
      headers: ["content-type: text/event-stream"],
      body: { length: undefined, chunks: chunks() },
    });
  };
  await withServer(async ({ connect }) => {
    const client = await connect();
    await client.send(GET);
    while (!client.pending.includes("data: first")) await client.read();
    client.close();
    await until(() => hasLeft, "the source to be aborted");
  }, events);
});

Deno.test("streams work with or without a length, and a failed stream closes the connection", async () => {
  const bytes = (text: string) => new TextEncoder().encode(text);
  const sources: Record<string, () => AsyncGenerator<Uint8Array>> = {
    async *"/ok"() {
      yield await Promise.resolve(bytes("hello "));
      yield bytes("");
      yield bytes("world");
    },
    async *"/short"() {
      yield await Promise.resolve(bytes("hello"));
    },
    async *"/long"() {
      yield await Promise.resolve(bytes("hello world, and more"));
    },
    async *"/failing"() {
      yield await Promise.resolve(bytes("hello"));
      throw new Error("disk");
    },
  };
  const handler: HttpHandler = (request) => {
    const length = request.query === "" ? undefined : Number(request.query);
    const chunks = (sources[request.path] ?? assert.fail())();
    return Promise.resolve({ status: 200, headers: [], body: { length, chunks } });
  };
  await withServer(async ({ connect, metrics }) => {
    const client = await connect();
    const ask = (target: string) => `GET ${target} HTTP/1.1\r\nhost: h\r\n\r\n`;
    await client.send(ask("/ok") + ask("/ok?11"));
    const chunked = await client.response();
    assert.deepEqual([chunked.body, chunked.headers.get("transfer-encoding")], ["hello world", "chunked"]);
    const exact = await client.response();
    assert.deepEqual([exact.body, exact.headers.get("content-length")], ["hello world", "11"]);
    for (const target of ["/short?11", "/failing?11", "/failing"]) {
      const victim = await connect();
      await victim.send(ask(target));
      await assert.rejects(victim.response(), /Closed during/, target);
    }
    const long = await connect();
    await long.send(ask("/long?11"));
    await assert.rejects(long.response(), /Closed during/);
    client.close();
    await until(() => metrics.connections === 0, "all connections to end");
  }, handler);
});

Deno.test("HTTP/1.0 closes without keep-alive, and after a stream of unknown length", async () => {
  const handler: HttpHandler = (request) => {
    if (request.path === "/text") return echo(request);
    async function* chunks() {
      yield await Promise.resolve(new TextEncoder().encode("hello "));
      yield new TextEncoder().encode("world");
    }
    return Promise.resolve({ status: 200, headers: [], body: { length: undefined, chunks: chunks() } });
  };
  await withServer(async ({ connect }) => {
    const client = await connect();
    // This is the form that nginx sends.
    await client.send(
      "POST /text HTTP/1.0\r\nHost: 127.0.0.1\r\nConnection: close\r\nContent-Length: 2\r\n\r\nhi",
    );
    const closing = await client.response();
    assert.deepEqual([closing.body, closing.headers.get("connection")], ["POST /text hi", "close"]);
    await expectClosed(client);

    const staying = await connect();
    const ask = (path: string) => `GET ${path} HTTP/1.0\r\nconnection: keep-alive\r\n\r\n`;
    await staying.send(ask("/text") + ask("/stream") + ask("/text"));
    assert.equal((await staying.response()).headers.get("connection"), "keep-alive");
    const [head, body] = (await staying.rest()).split("\r\n\r\n");
    assert.match(head as string, /connection: close/);
    assert.doesNotMatch(head as string, /transfer-encoding|content-length/);
    assert.equal(body, "hello world");
  }, handler);
});

Deno.test("a query is stopped when its client disconnects", async () => {
  await withServer(async ({ connect, node }) => {
    let isAborted = false;
    node.onQuery = (query) =>
      new Promise((_, reject) => {
        query.signal?.addEventListener("abort", () => {
          isAborted = true;
          reject(new Error("stopped"));
        });
      });
    const client = await connect();
    await client.send(post(`{"sql":"x"}`).replace("execute", "query"));
    await until(() => node.queries.length === 1, "the query to start");
    client.close();
    await until(() => isAborted, "the query to stop");
  });
});

Deno.test("a disconnect aborts a request that ends anywhere in the connection's buffer", () => {
  let waiting: HttpRequest | undefined;
  const handler: HttpHandler = async (request) => {
    const response = await echo(request);
    if (request.method === "GET") return response;
    waiting = request;
    await new Promise<void>((resolve) => request.signal.addEventListener("abort", resolve));
    return response;
  };
  const sized = (bytes: number) => post("x".repeat(bytes - (post("x".repeat(bytes)).length - bytes)));
  return withServer(async ({ connect }) => {
    for (const earlierCount of [0, 20]) {
      for (const end of [8_191, 8_192, 8_193, 50_000]) {
        waiting = undefined;
        const client = await connect();
        for (let i = 0; i < earlierCount; i++) {
          await client.send(GET);
          await client.response();
        }
        await client.send(sized(end - earlierCount * GET.length));
        await until(() => waiting !== undefined, "the request to start");
        client.close();
        await until(() => waiting!.signal.aborted, `the request that ends at byte ${end} to be aborted`);
      }
    }
  }, handler);
});

Deno.test("a waiting request keeps its body while later requests overflow the connection's buffer", () =>
  withServer(async ({ connect }) => {
    const client = await connect();
    const bodies = Array.from("abcdefgh", (letter) => letter.repeat(3_000));
    await client.send(bodies.map((body) => post(body)).join(""));
    for (const body of bodies) assert.equal((await client.response()).body.split(" ")[2], body);
  }, async (request) => {
    await untilIoSettles();
    return await echo(request);
  }));

Deno.test("a failing handler returns 500 and is logged", () =>
  withServer(
    async ({ connect, failures }) => {
      const client = await connect();
      await client.send(GET);
      const response = await client.response();
      assert.equal(response.status, 500);
      assert.equal(errorOf(response).code, "internal");
      assert.match(failures.join(), /http_request_failed .*broken handler/);
    },
    () => Promise.reject(new Error("broken handler")),
  ));

Deno.test("stop closes idle connections and lets a request in progress finish", async () => {
  let finish: (() => void) | undefined;
  const handler: HttpHandler = async (request) => {
    if (request.path === "/slow") await new Promise<void>((resolve) => finish = resolve);
    return { status: 200, headers: [], body: ["done"] };
  };
  const { server, connect, close } = serverFixture(handler);
  const idle = await connect();
  await idle.send(GET);
  await idle.response();
  const busy = await connect();
  await busy.send("GET /slow HTTP/1.1\r\nhost: h\r\n\r\n");
  await until(() => finish !== undefined, "the slow request to reach its handler");
  let isStopped = false;
  const stopped = server.stop(60_000).then(() => isStopped = true);
  await expectClosed(idle);
  assert.equal(isStopped, false);
  finish?.();
  const response = await busy.response();
  assert.deepEqual([response.body, response.headers.get("connection")], ["done", "close"]);
  await expectClosed(busy);
  await within(stopped, "the server to stop");
  await assert.rejects(connect(), Deno.errors.ConnectionRefused);
  await close();
});

Deno.test("stop closes remaining connections at its deadline and aborts their requests", async () => {
  let seen: HttpRequest | undefined;
  const { server, connect, clock, close } = serverFixture((request) => {
    seen = request;
    return new Promise(() => {});
  });
  const client = await connect();
  await client.send(GET);
  await until(() => seen !== undefined, "the request");
  const stopped = server.stop(1_000);
  assert.equal(seen?.signal.aborted, false);
  clock.advance(1_000);
  await within(stopped, "the server to stop");
  assert.equal(seen?.signal.aborted, true);
  await expectClosed(client);
  await close();
});

Deno.test("a write is timed from its head to the write path, and from the commit to the socket", () =>
  withServer(async ({ connect, clock, metrics, node }) => {
    const body = `{"sql":"INSERT INTO t VALUES (1)"}`;
    const request = post(body);
    const client = await connect();
    clock.advance(50);
    await client.send(request.slice(0, -body.length));
    await until(() => metrics.inFlight === 1, "the head to be read");
    clock.advance(5);
    node.commit = () => {
      clock.advance(100);
      const committedMs = clock.nowMs();
      clock.advance(7);
      return committedMs;
    };
    await client.send(body);
    assert.equal((await client.response()).status, 200);
    assert.deepEqual([metrics.writeParseMs, metrics.writeResponseMs], [5, 7]);
    node.commit = () => undefined;
    await client.send(request);
    assert.equal((await client.response()).status, 200);
    assert.deepEqual([metrics.writeParseMs, metrics.writeResponseMs], [5, 7], "only the leader times it");
    const text = metrics.render([]);
    assert.match(text, /\nwalraft_write_parse_seconds_total 0.005\n/);
    assert.match(text, /\nwalraft_write_answer_seconds_total 0.007\n/);
  }));

Deno.test("a connection that takes a spare slot is served, and reports that the port is full", () =>
  withServer(
    async ({ connect, server }) => {
      let fullCount = 0;
      server.onFull = () => fullCount++;
      for (const expected of [0, 0, 1]) {
        const client = await connect();
        await client.send(GET);
        assert.deepEqual([(await client.response()).status, fullCount], [200, expected]);
      }
    },
    undefined,
    { connectionCountMax: 3, spareCount: 1 },
  ));

Deno.test("clients that keep their connections do not lock out others", () =>
  withServer(
    async ({ connect, metrics }) => {
      for (let count = 0; count < 20; count++) {
        const client = await connect();
        await client.send(GET.replace("/livez", "/v1/databases"));
        assert.equal((await client.response()).status, 200);
      }
      assert.equal(metrics.connectionsRejected, 0);
    },
    undefined,
    { connectionCountMax: 12, spareCount: 4 },
  ));

Deno.test("at the limit, no connection is closed, established ones keep their slots, and health checks need none", () =>
  withServer(
    async ({ connect, metrics }) => {
      const request = GET.replace("/livez", "/v1/databases");
      const ask = async (client: Awaited<ReturnType<typeof connect>>, text = request) => {
        await client.send(text);
        const response = await client.response();
        assert.notEqual(response.headers.get("connection"), "close");
        return response.status === 200 ? "ok" : errorOf(response).code;
      };
      const silent = await connect();
      const clients = [await connect(), await connect(), await connect(), await connect()];
      const results = [];
      for (const client of [...clients, ...clients]) results.push(await ask(client));
      assert.deepEqual(results, [0, 1].flatMap(() => ["ok", "ok", "ok", "too_many_connections"]));
      assert.equal(await ask(await connect(), GET), "ok");
      clients[0]!.close();
      await until(() => metrics.connections === 5, "a slot to be free");
      assert.deepEqual([await ask(silent), await ask(clients[3]!)], ["ok", "too_many_connections"]);
    },
    undefined,
    { connectionCountMax: 4, waitingCountMax: 8 },
  ));

Deno.test("the error for a request without a slot waits no longer than that request's timeout", () => {
  const bodies = ['{"sql":"SELECT 1","timeout_ms":250}', '{"timeout_ms": 30}', '{"timeout_ms":5000}', "{}"];
  const waitsMs = bodies.map((body) => refusalWaitMs(new TextEncoder().encode(body)));
  assert.deepEqual([...waitsMs, refusalWaitMs(undefined)], [250, 30, 1_000, 1_000, 1_000]);
});

Deno.test("on a crowded port, newcomers take turns without reconnecting", () =>
  withServer(
    async ({ connect, metrics }) => {
      const clients: Awaited<ReturnType<typeof connect>>[] = [];
      for (let count = 0; count < 40; count++) {
        const client = clients[count % 20] ??= await connect();
        await client.send(GET.replace("/livez", "/v1/databases"));
        assert.equal((await client.response()).status, 200);
      }
      assert.deepEqual([metrics.connectionsOpened, metrics.connectionsRejected], [20, 0]);
    },
    undefined,
    { connectionCountMax: 12, spareCount: 4, waitingCountMax: 20 },
  ));

Deno.test("an upload may pause for its whole timeout", () =>
  withServer(async ({ connect, clock }) => {
    const client = await connect();
    await client.send(
      "PUT /v1/databases/main?timeout_ms=200000 HTTP/1.1\r\nhost: localhost\r\ncontent-length: 512\r\n" +
        "content-type: application/vnd.sqlite3\r\n\r\nSQLite",
    );
    let response: RawResponse | undefined;
    const responded = client.response().then((each) => response = each);
    await advanceUntil(clock, 5_000, () => response !== undefined, "the rejection");
    assert.deepEqual(errorOf(await responded).limit, { name: "request_body_ms", value: 200_000 });
  }));

Deno.test("a download may pause for the longest request timeout", () =>
  withServer(async ({ connect, clock, metrics, node }) => {
    node.backupChunks = [LARGE];
    const client = await connect();
    await client.send("GET /v1/databases/main/backup HTTP/1.1\r\nhost: localhost\r\n\r\n");
    await until(() => node.calls.some((call) => call.startsWith("backup")), "the response to start");
    const startMs = clock.nowMs();
    await advanceUntil(clock, 30_000, () => metrics.connections === 0, "the connection to be cut");
    assert.ok(clock.nowMs() - startMs >= LIMITS.requestMsMax);
  }));
