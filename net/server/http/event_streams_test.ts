import assert from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { FakeNodeService } from "../../../tests/support/fake_node_service.ts";
import { headerOf, request, serverFixture } from "../../../tests/support/http_fixture.ts";
import { until } from "../../../tests/support/waits.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { ADMIN } from "../../common/principal.ts";
import { EventStreams, type ServerEvent } from "./event_streams.ts";
import { type AppDeps, type ClientMatch, Exchange } from "./exchange.ts";
import type { HttpRequest, StreamBody } from "./http_message.ts";
import { HttpMetrics } from "./metrics.ts";

/** Opens a stream whose producer and token the test controls. */
function open(httpRequest: HttpRequest = request({})) {
  const [clock, metrics, node] = [new ManualClock(), new HttpMetrics(), new FakeNodeService()];
  const state = { isAdmitted: true, closes: 0, logged: [] as string[] };
  const pulls: PromiseWithResolvers<readonly ServerEvent[] | undefined>[] = [];
  const admit = () => {
    if (!state.isAdmitted) throw new NodeError("unauthorized", "revoked");
  };
  const deps = { metrics, access: { admit, nodeFor: () => node } } as unknown as AppDeps;
  const exchange = new Exchange(deps, { principal: ADMIN } as ClientMatch, httpRequest, "json", 0);
  const streams = new EventStreams(clock, { event: (name) => state.logged.push(name) });
  const response = streams.respond(exchange, {
    next: () => pulls[pulls.push(Promise.withResolvers()) - 1]!.promise,
    close: () => state.closes++,
  });
  const { chunks } = response.body as StreamBody;
  const read = async () => {
    const { value } = await chunks.next();
    return value && new TextDecoder().decode(value);
  };
  return { clock, metrics, node, state, pulls, streams, exchange, response, chunks, read };
}

Deno.test("an event stream pulls events only after the previous ones were written", async () => {
  const { pulls, read, response, metrics, state } = open();
  assert.equal(headerOf(response, "content-type"), "text/event-stream");
  assert.equal(await read(), ":\n\n");
  const first = read();
  pulls[0]!.resolve([
    { id: 7, data: ["{", new TextEncoder().encode('"å":\n1'), "}"] },
    { type: "b", data: ["é"] },
  ]);
  assert.equal(await first, 'id: 7\ndata: {"å": 1}\n\nevent: b\ndata: é\n\n');
  assert.deepEqual([pulls.length, metrics.responses.bytes], [1, 42]);
  const last = read();
  pulls[1]!.resolve(undefined);
  assert.equal(await last, undefined);
  assert.deepEqual([metrics.responses.bytes, state.closes], [0, 1]);
});

Deno.test("an idle event stream sends comments without pulling twice", async () => {
  const { pulls, read, clock } = open();
  await read();
  for (let round = 0; round < 3; round++) {
    const comment = read();
    clock.advance(LIMITS.streamKeepaliveMs);
    assert.equal(await comment, ":\n\n");
  }
  assert.equal(pulls.length, 1);
});

Deno.test("many event streams are checked over several turns", () => {
  const { streams, exchange, node, clock } = open();
  for (let i = 1; i < 300; i++) streams.respond(exchange, { next: () => Promise.resolve([]), close() {} });
  let [checks, firstChecks] = [0, 0];
  node.isReady = () => ++checks > 0;
  clock.after(1_000, () => firstChecks = checks);
  clock.advance(1_010);
  assert.deepEqual([firstChecks, checks], [128, 300]);
});

const ENDINGS: Readonly<Record<string, readonly [string, (stream: ReturnType<typeof open>) => void]>> = {
  "the node stops": ["stopping", ({ streams }) => streams.stop()],
  "the producer fails": ["not_found", ({ pulls }) => pulls[0]!.reject(new NodeError("not_found", "gone"))],
  "the producer has a bug": ["internal", ({ pulls }) => pulls[0]!.reject(new Error("secret"))],
  "an idle client's token is revoked": ["unauthorized", ({ state, clock }) => {
    state.isAdmitted = false;
    clock.advance(1_000);
  }],
  "the token is revoked just before an event": ["unauthorized", ({ state, pulls }) => {
    state.isAdmitted = false;
    pulls[0]!.resolve([{ data: ["secret"] }]);
  }],
  "the node loses its leader": ["too_stale", ({ node, clock }) => {
    node.isReady = () => false;
    clock.advance(LIMITS.streamUnreadyMsMax);
  }],
  "slow clients hold the response budget": ["queue_full", ({ metrics, pulls }) => {
    metrics.responses.bytes += LIMITS.responsesBytesMax;
    pulls[0]!.resolve([{ data: ["secret".repeat(20_000)] }]);
  }],
};

for (const [when, [code, cause]] of Object.entries(ENDINGS)) {
  Deno.test(`an event stream ends with an error event when ${when}`, async () => {
    const stream = open();
    await stream.read();
    const next = stream.read();
    cause(stream);
    const text = await next;
    assert.match(text, new RegExp(`^event: error\ndata: {"error":{"code":"${code}".*\n\n$`));
    assert.doesNotMatch(text, /secret/);
    assert.equal(await stream.read(), undefined);
    assert.equal(stream.state.closes, 1);
    assert.deepEqual(stream.state.logged, code === "internal" ? ["http_request_failed"] : []);
  });
}

Deno.test("an event stream closes its producer and frees its memory when the client disconnects", async () => {
  let stream: ReturnType<typeof open> | undefined;
  const server = serverFixture((request) => Promise.resolve((stream = open(request)).response));
  const client = await server.connect();
  await client.send("GET / HTTP/1.1\r\nhost: localhost\r\n\r\n");
  await until(() => stream?.pulls.length === 1, "the first pull");
  stream!.pulls[0]!.resolve([{ data: ["1"] }]);
  while (!client.pending.endsWith("3\r\n:\n\n\r\n9\r\ndata: 1\n\n\r\n")) assert.ok(await client.read());
  client.close();
  await until(() => server.metrics.connections === 0, "the connection to close");
  assert.deepEqual([stream!.state.closes, stream!.metrics.responses.bytes], [1, 0]);
  await server.close();
});
