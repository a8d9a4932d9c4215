import assert from "node:assert/strict";
import { gzipSync } from "node:zlib";
import { decode } from "@msgpack/msgpack";
import { ERROR_CODES, type ErrorCode, NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import {
  BatchAnswer,
  CheckpointAnswer,
  Cluster,
  Database,
  DatabaseList,
  ErrorResponse,
  ExecuteAnswer,
  Pointer,
  QueryAnswer,
} from "../api/response_schemas.ts";
import { HTTP_STATUS } from "../../common/error_body.ts";
import { encodeMsgpack } from "../api/msgpack_encode.ts";
import {
  appFixture,
  bodyBytes,
  errorOf,
  headerOf,
  request,
  type RequestParts,
  send,
} from "../../../tests/support/http_fixture.ts";
import { until } from "../../../tests/support/waits.ts";
import type { BodyReader } from "./http_message.ts";

/** Returns a body that arrives in chunks. */
function reader(chunks: readonly (Uint8Array | Error)[], length?: number): BodyReader & { reads: number } {
  const left = [...chunks];
  return {
    length,
    reads: 0,
    read() {
      this.reads++;
      const chunk = left.shift();
      if (chunk instanceof Error) return Promise.reject(chunk);
      return Promise.resolve(chunk ?? null);
    },
  };
}

const utf8 = new TextEncoder();
const QUERY = "/v1/databases/main/query";
const EXECUTE = "/v1/databases/main/execute";

Deno.test("a large result is rejected while slow clients hold response memory, but small ones succeed", async () => {
  const fixture = appFixture();
  const parts = { target: QUERY, body: '{"sql":"SELECT 1"}' };
  fixture.metrics.responses.add("main", LIMITS.responsesBytesMax / 2);
  assert.equal((await send(fixture, parts)).status, 200);
  fixture.node.queryFields = `"rows":[["${"a".repeat(100_000)}"]]`;
  assert.equal((await errorOf(fixture, parts)).code, "queue_full");
  const other = { ...parts, target: "/v1/databases/other/query" };
  assert.equal((await send(fixture, other)).status, 200);
  fixture.metrics.responses.add("main", LIMITS.responsesBytesMax);
  assert.equal((await errorOf(fixture, { ...parts, target: EXECUTE })).code, "queue_full");
  assert.equal((await send(fixture, other)).status, 200);
  fixture.metrics.responses.add("main", -fixture.metrics.responses.bytes);
  assert.equal((await send(fixture, parts)).status, 200);
});

Deno.test("a query passes its options to the node and returns the index", async () => {
  const fixture = appFixture();
  const body = JSON.stringify({
    sql: "SELECT ?",
    params: [1, { int64: "9223372036854775807" }, { base64: "AP8=" }, null, true],
    level: "index",
    index: 5,
    rows: "objects",
    timeout_ms: 100,
  });
  const { status, text, response } = await send(fixture, { target: QUERY, body });
  assert.equal(status, 200);
  assert.deepEqual(QueryAnswer.parse(JSON.parse(text)), {
    columns: ["a"],
    types: ["INTEGER"],
    rows: [[1]],
    index: 12,
    level: "index",
    age_ms: 0,
    time_ms: 0,
  });
  assert.equal(headerOf(response, "walraft-index"), "12");
  const { signal: _signal, ...seen } = fixture.node.queries[0] ?? assert.fail();
  assert.deepEqual(seen, {
    database: "main",
    sql: "SELECT ?",
    parameters: [1, 9223372036854775807n, Uint8Array.of(0, 255), null, true],
    level: "index",
    index: 5,
    maxAgeMs: undefined,
    asOf: undefined,
    timeoutMs: 100,
    format: "json",
    rowShape: "objects",
  });
});

Deno.test("a query defaults to linearizable, arrays and the default timeout; stale accepts max_age_ms", async () => {
  const fixture = appFixture();
  await send(fixture, { target: QUERY, body: `{"sql":"x"}` });
  await send(fixture, { target: QUERY, body: `{"sql":"x","level":"stale","max_age_ms":0}` });
  const [plain, stale] = fixture.node.queries;
  assert.equal(plain?.level, "linearizable");
  assert.equal(plain?.rowShape, "arrays");
  assert.equal(plain?.timeoutMs, LIMITS.requestMsDefault);
  assert.equal(stale?.maxAgeMs, 0);
});

Deno.test("a historical query passes its point in time", async () => {
  const fixture = appFixture();
  const { text } = await send(fixture, { target: QUERY, body: `{"sql":"x","as_of":9}` });
  assert.equal(QueryAnswer.parse(JSON.parse(text)).level, "as_of");
  await send(fixture, { target: QUERY, body: `{"sql":"x","level":"as_of","as_of":"2026-11-21T10:00:00Z"}` });
  assert.deepEqual(fixture.node.queries.map(({ level, asOf }) => [level, asOf]), [
    ["as_of", { index: 9 }],
    ["as_of", { wallMs: Date.UTC(2026, 10, 21, 10) }],
  ]);
  const rejected = await errorOf(fixture, { target: QUERY, body: `{"sql":"x","level":"stale","as_of":9}` });
  assert.deepEqual([rejected.status, rejected.field], [400, "as_of"]);
  fixture.node.failure = new NodeError("view_expired", "The history begins later");
  const gone = await errorOf(fixture, { target: QUERY, body: `{"sql":"x","as_of":1}` });
  assert.deepEqual([gone.status, gone.code], [410, "view_expired"]);
});

Deno.test("execute and batch pass their statements, key and format, and flag a replay", async () => {
  const fixture = appFixture();
  const headers = { "idempotency-key": "order 42/a" };
  const first = await send(fixture, { target: EXECUTE, body: `{"sql":"x","params":{"a":3.0}}`, headers });
  assert.deepEqual(ExecuteAnswer.parse(JSON.parse(first.text)), {
    changes: 1,
    last_insert_rowid: 7,
    index: 13,
    time_ms: 0,
  });
  fixture.node.replayed = true;
  const body = `{"statements":[{"sql":"a"},{"sql":"b","params":[2]}],"timeout_ms":7}`;
  const second = await send(fixture, { target: "/v1/databases/main/batch", body });
  const result = BatchAnswer.parse(JSON.parse(second.text));
  assert.equal(result.replayed, true);
  assert.equal(result.results.length, 2);
  assert.equal(headerOf(second.response, "walraft-index"), "13");
  assert.deepEqual(fixture.node.writes, [
    {
      database: "main",
      kind: "execute",
      statements: [{ sql: "x", parameters: { a: { real: 3 } } }],
      timeoutMs: LIMITS.requestMsDefault,
      format: "json",
      rowShape: "arrays",
      idempotencyKey: "order 42/a",
    },
    {
      database: "main",
      kind: "batch",
      statements: [{ sql: "a", parameters: [] }, { sql: "b", parameters: [2] }],
      timeoutMs: 7,
      format: "json",
      rowShape: "arrays",
    },
  ]);
});

Deno.test("time_ms is the time since the request arrived", async () => {
  const fixture = appFixture();
  fixture.node.onQuery = () => {
    fixture.clock.advance(12.3456);
    return Promise.resolve({
      fields: { format: "json", count: 0, bytes: new Uint8Array(0) },
      index: 1,
      ageMs: 2,
    });
  };
  const { text } = await send(fixture, { target: QUERY, body: `{"sql":"x"}` });
  assert.equal(text, `{"index":1,"level":"linearizable","age_ms":2,"time_ms":12.346}`);
});

Deno.test("age_ms is omitted while the node does not know the age of its data", async () => {
  const fixture = appFixture();
  fixture.node.onQuery = () =>
    Promise.resolve({
      fields: { format: "json", count: 0, bytes: new Uint8Array(0) },
      index: 1,
      ageMs: Infinity,
    });
  const { text } = await send(fixture, { target: QUERY, body: `{"sql":"x","level":"stale"}` });
  assert.equal(text, `{"index":1,"level":"stale","time_ms":0}`);
});

Deno.test("requests, responses and errors can use msgpack", async () => {
  const fixture = appFixture();
  const headers = { "content-type": "application/msgpack", accept: "application/msgpack" };
  const body = encodeMsgpack({ sql: "x", params: [2n ** 63n - 1n, 2.5, Uint8Array.of(1), { real: 3 }] });
  const response = await fixture.app(request({ method: "POST", target: QUERY, headers, body }));
  assert.equal(headerOf(response, "content-type"), "application/msgpack");
  const result = QueryAnswer.parse(decode(await bodyBytes(response)));
  assert.equal(result.index, 12);
  assert.deepEqual(fixture.node.queries[0]?.parameters, [2n ** 63n - 1n, 2.5, Uint8Array.of(1), { real: 3 }]);
  assert.equal(fixture.node.queries[0]?.format, "msgpack");
  const write = await fixture.app(request({ method: "POST", target: EXECUTE, headers, body }));
  assert.equal(ExecuteAnswer.parse(decode(await bodyBytes(write))).last_insert_rowid, 7);
  const rejected = await fixture.app(request({ method: "GET", target: "/nowhere", headers }));
  assert.equal(headerOf(rejected, "content-type"), "application/msgpack");
  assert.equal(ErrorResponse.parse(decode(await bodyBytes(rejected))).error.code, "not_found");
});

Deno.test("msgpack is used only if the accept header lists it with a nonzero weight", async () => {
  const fixture = appFixture();
  const formats = [];
  for (
    const accept of [
      "*/*",
      "application/json",
      "text/html",
      "application/msgpack;q=0",
      "application/json, application/x-msgpack;q=0.5",
    ]
  ) {
    const response = await fixture.app(request({ target: "/v1/cluster", headers: { accept } }));
    formats.push(headerOf(response, "content-type"));
  }
  assert.deepEqual(formats, [...Array(4).fill("application/json"), "application/msgpack"]);
});

Deno.test("databases: list, create, describe, drop", async () => {
  const fixture = appFixture();
  const target = "/v1/databases";
  assert.equal(DatabaseList.parse(JSON.parse((await send(fixture, { target })).text)).databases.length, 1);
  assert.equal((await send(fixture, { target: `${target}?level=stale` })).status, 200);
  const created = await send(fixture, { target, body: `{"name":"new","timeout_ms":9}` });
  assert.deepEqual([created.status, created.text], [201, `{"name":"new","index":14}`]);
  const again = await errorOf(fixture, { target, body: `{"name":"new"}` });
  assert.deepEqual([again.status, again.code], [409, "database_exists"]);
  const described = await send(fixture, { target: "/v1/databases/new" });
  assert.equal(Database.parse(JSON.parse(described.text)).checkpoint_index, 8);
  assert.equal(headerOf(described.response, "walraft-index"), "11");
  const dropped = await send(fixture, { method: "DELETE", target: "/v1/databases/new?timeout_ms=77" });
  assert.deepEqual([dropped.status, dropped.text], [200, `{"index":15}`]);
  assert.equal((await errorOf(fixture, { target: "/v1/databases/new" })).code, "database_not_found");
  assert.deepEqual(fixture.node.calls, [
    "createDatabase(new, true, 9)",
    "createDatabase(new, true, 30000)",
    "dropDatabase(new, 77)",
  ]);
});

Deno.test("backup streams with its length and index", async () => {
  const fixture = appFixture();
  const response = await fixture.app(request({ target: "/v1/databases/main/backup?timeout_ms=5" }));
  assert.equal(response.status, 200);
  assert.equal(headerOf(response, "content-type"), "application/vnd.sqlite3");
  assert.equal(headerOf(response, "walraft-index"), "16");
  assert("length" in response.body && "chunks" in response.body);
  assert.equal(response.body.length, 116);
  assert.equal((await bodyBytes(response)).length, 116);
  await fixture.app(request({ target: "/v1/databases/main/backup?level=stale" }));
  for (const pointInTime of ["7", "2026-11-21T10:00:00%2B01:00"]) {
    await fixture.app(request({ target: `/v1/databases/main/backup?as_of=${pointInTime}` }));
  }
  assert.deepEqual(fixture.node.calls, [
    "backup(main, 5, linearizable)",
    "backup(main, 30000, stale)",
    'backup(main, 30000, linearizable, {"index":7})',
    `backup(main, 30000, linearizable, {"wallMs":${Date.UTC(2026, 10, 21, 9)}})`,
  ]);
  const rejected = await errorOf(fixture, { target: "/v1/databases/main/backup?as_of=yesterday" });
  assert.match(rejected.message, /must be a log index or a timestamp with a time zone/);
});

Deno.test("a checkpoint is passive by default and reports its progress", async () => {
  const fixture = appFixture();
  const target = "/v1/databases/main/checkpoint";
  const post = (query: string) => send(fixture, { method: "POST", target: target + query });
  assert.equal((await post("")).text, `{"checkpoint_index":8,"complete":false}`);
  assert.equal((await post("?mode=passive")).text, `{"checkpoint_index":8,"complete":false}`);
  const full = await post("?timeout_ms=9&mode=full");
  assert.deepEqual(CheckpointAnswer.parse(JSON.parse(full.text)), { checkpoint_index: 11, complete: true });
  assert.deepEqual(fixture.node.calls, [
    "checkpoint(main, passive, 30000)",
    "checkpoint(main, passive, 30000)",
    "checkpoint(main, full, 9)",
  ]);
  const missing = await errorOf(fixture, { method: "POST", target: "/v1/databases/none/checkpoint" });
  assert.equal(missing.code, "database_not_found");
});

Deno.test("a cross-origin page cannot trigger a POST without a body", async () => {
  const parts = { method: "POST", target: "/v1/databases/main/checkpoint?mode=full" };
  const fixture = appFixture({ corsOrigins: ["https://app.example"] });
  for (const origin of ["https://evil.example", "null", "http://evil127.0.0.1:4001", "http://127.0.0.1:80"]) {
    const error = await errorOf(fixture, { ...parts, headers: { origin } });
    assert.deepEqual([error.status, error.field], [400, "origin"], origin);
  }
  assert.deepEqual(fixture.node.calls, []);
  for (const origin of ["https://app.example", "http://127.0.0.1:4001"]) {
    assert.equal((await send(fixture, { ...parts, headers: { origin } })).status, 200, origin);
  }
});

Deno.test("restore streams the body into the node", async () => {
  const fixture = appFixture();
  const body = reader([Uint8Array.of(1, 2), Uint8Array.of(3)]);
  const headers = { "content-type": "application/octet-stream" };
  const { status, text } = await send(fixture, { method: "PUT", target: "/v1/databases/up", headers, body });
  assert.deepEqual([status, text], [200, `{"index":17,"pages":1,"page_size":4096}`]);
  assert.deepEqual(fixture.node.databases.get("up"), Uint8Array.of(1, 2, 3));
  const target = "/v1/databases/up?if_unchanged_since=16";
  await send(fixture, { method: "PUT", target, headers, body: reader([Uint8Array.of(1)]) });
  assert.deepEqual(fixture.node.calls, ["restore(up, 30000)", "restore(up, 30000, 16)"]);
  const json = await errorOf(fixture, { method: "PUT", target: "/v1/databases/up", body: "{}" });
  assert.equal(json.code, "unsupported_media_type");
  for (
    const query of ["keep_as=a&dry_run=true", "keep_as=a&undone=true", "dry_run=true&if_unchanged_since=0"]
  ) {
    const error = await errorOf(fixture, { method: "PUT", target: `/v1/databases/up?${query}`, headers });
    assert.equal(error.code, "bad_request");
  }
});

Deno.test("restore stops at the upload limit, and when the client stops sending", async () => {
  const fixture = appFixture({ uploadBytesMax: 2 });
  const target = "/v1/databases/up";
  const announced = reader([], 3);
  assert.equal((await errorOf(fixture, { method: "PUT", target, body: announced })).status, 413);
  assert.equal(announced.reads, 0);
  const endless = reader([Uint8Array.of(1, 2), Uint8Array.of(3), Uint8Array.of(4)]);
  assert.equal((await errorOf(fixture, { method: "PUT", target, body: endless })).status, 413);
  assert.equal(endless.reads, 2);
  const stalled = reader([Uint8Array.of(1), new NodeError("request_timeout", "stalled")]);
  assert.equal((await errorOf(fixture, { method: "PUT", target, body: stalled })).status, 408);
  assert.equal(fixture.node.databases.has("up"), false);
});

Deno.test("cluster: status, add, remove, transfer", async () => {
  const fixture = appFixture();
  const status = Cluster.parse(JSON.parse((await send(fixture, { target: "/v1/cluster" })).text));
  assert.equal(status.members[0]?.match_index, 20);
  assert.equal(status.members[1]?.match_index, null);
  const member = { raft_address: "127.0.0.1:5004", http_address: "[::1]:4004" };
  const added = await send(fixture, { target: "/v1/cluster/members", body: JSON.stringify(member) });
  assert.deepEqual([added.status, added.text], [201, `{"id":4}`]);
  assert.deepEqual(fixture.node.members, [{ raftAddress: "127.0.0.1:5004", httpAddress: "[::1]:4004" }]);
  const traits = { weight: "18446744073709551615", failure_domain: "7" };
  const joining = JSON.stringify({ ...member, role: "spare", ...traits });
  await send(fixture, { target: "/v1/cluster/members", body: joining });
  assert.deepEqual(fixture.node.members[1], {
    raftAddress: "127.0.0.1:5004",
    httpAddress: "[::1]:4004",
    role: "spare",
    weight: 2n ** 64n - 1n,
    failureDomain: 7,
  });
  const changed = await send(fixture, { target: "/v1/cluster/members/3", body: `{"role":"stand_by"}` });
  assert.deepEqual([changed.status, changed.text], [200, `{"id":3}`]);
  assert.equal(
    (await errorOf(fixture, { target: "/v1/cluster/members/3", body: `{"role":"king"}` })).status,
    400,
  );
  const removed = await send(fixture, { method: "DELETE", target: "/v1/cluster/members/3" });
  assert.deepEqual([removed.status, removed.text], [200, `{"id":3}`]);
  const bad = await errorOf(fixture, { method: "DELETE", target: "/v1/cluster/members/x" });
  assert.deepEqual([bad.code, bad.field], ["bad_request", "member"]);
  const transferred = await send(fixture, { target: "/v1/cluster/transfer", body: `{"to":3}` });
  assert.equal(transferred.text, `{"leader_id":3}`);
  await send(fixture, { target: "/v1/cluster/transfer", body: `{}` });
  assert.deepEqual(fixture.node.calls.slice(2), [
    "changeMember(3, role stand_by, 30000)",
    "removeMember(3, 30000)",
    "transferLeadership(3, 30000)",
    "transferLeadership(undefined, 30000)",
  ]);
});

Deno.test("health, metrics, pointer and OpenAPI", async () => {
  const fixture = appFixture();
  assert.equal((await send(fixture, { target: "/livez?probe=1" })).text, "ok\n");
  assert.equal((await send(fixture, { target: "/readyz" })).status, 200);
  fixture.node.ready = false;
  assert.equal((await send(fixture, { target: "/readyz" })).status, 503);
  assert.equal((await send(fixture, { target: "/livez" })).status, 200);
  const { text } = await send(fixture, { target: "/metrics" });
  assert.match(
    text,
    /^# HELP walraft_is_leader 1 on the leader\n# TYPE walraft_is_leader gauge\nwalraft_is_leader 1\n/,
  );
  assert.match(text, /\nwalraft_http_requests_total\{route="ready",status="5xx"\} 1\n/);
  assert.match(text, /\nwalraft_http_requests_in_flight 1\n/);
  assert.equal(Pointer.parse(JSON.parse((await send(fixture, {})).text)).version, "1.2.3");
  const document = JSON.parse((await send(fixture, { target: "/v1/openapi.json" })).text);
  assert.equal(document.info.version, "1.2.3");
});

Deno.test("path variables accept exactly what the OpenAPI document declares", async () => {
  const fixture = appFixture();
  const { paths } = JSON.parse((await send(fixture, { target: "/v1/openapi.json" })).text);
  const schemaOf = (path: string) => paths[path].delete.parameters[0].schema;
  const remove = async (target: string) => (await send(fixture, { method: "DELETE", target })).status;

  const { minimum, maximum } = schemaOf("/v1/cluster/members/{member}");
  const members = [minimum - 1, minimum, maximum, maximum + 1].map((id) =>
    remove(`/v1/cluster/members/${id}`)
  );
  assert.deepEqual(await Promise.all(members), [400, 200, 200, 400]);

  const pattern = new RegExp(schemaOf("/v1/databases/{database}").pattern);
  for (const name of ["a.b-c_1", "x".repeat(64), "x".repeat(65), ".hidden", "a+b"]) {
    assert.equal(await remove(`/v1/databases/${name}`), pattern.test(name) ? 404 : 400, name);
  }
});

Deno.test("every error code keeps its status, retry advice and details", async () => {
  const fixture = appFixture();
  for (const code of Object.keys(ERROR_CODES) as ErrorCode[]) {
    fixture.node.failure = new NodeError(code, "What failed", {
      statement_index: 2,
      leader: "127.0.0.1:4002",
    });
    const error = await errorOf(fixture, { target: EXECUTE, body: `{"sql":"x"}` });
    assert.equal(error.status, HTTP_STATUS[code], code);
    assert.equal(error.code, code);
    assert.equal(error.retry, code === "database_moved" ? "never" : ERROR_CODES[code].retry);
    assert.equal(error.may_have_committed, ERROR_CODES[code].mayHaveCommitted);
    assert.equal(error.statement_index, 2);
    assert.equal(error.leader, "127.0.0.1:4002");
    assert.equal(
      headerOf(error.response, "retry-after"),
      [429, 503].includes(error.status) ? "1" : undefined,
    );
  }
});

Deno.test("an internal error is logged but hidden from the client", async () => {
  const events: string[] = [];
  const fixture = appFixture({
    events: { event: (name, facts) => events.push(`${name} ${JSON.stringify(facts)}`) },
  });
  fixture.node.failure = new TypeError("secret detail");
  const error = await errorOf(fixture, { target: EXECUTE, body: `{"sql":"x"}` });
  assert.deepEqual([error.status, error.code], [500, "internal"]);
  assert.doesNotMatch(error.message, /secret/);
  assert.match(events.join(), /http_request_failed .*"route":"execute".*secret detail/);
});

Deno.test("a body is rejected unread if it is unauthenticated, too large or of the wrong type", async () => {
  const locked = appFixture({ token: "t" });
  const body = reader([utf8.encode(`{"sql":"x"}`)]);
  assert.equal((await errorOf(locked, { target: EXECUTE, body })).status, 401);
  const fixture = appFixture({ requestBodyBytesMax: 20 });
  const headers = { "content-type": "application/json; charset=utf-8" };
  const announced = reader([], 21);
  assert.equal((await errorOf(fixture, { target: EXECUTE, headers, body: announced })).status, 413);
  assert.equal(body.reads + announced.reads, 0);
  const growing = reader([utf8.encode(`{"sql":"123`), utf8.encode(`4567890123456"}`), new Error("read on")]);
  const tooLarge = await errorOf(fixture, { target: EXECUTE, headers, body: growing });
  assert.deepEqual(tooLarge.limit, { name: "request_body_bytes", value: 20 });
  const buffered = `{"sql":"${"x".repeat(20)}"}`;
  assert.equal((await errorOf(fixture, { target: EXECUTE, body: buffered })).status, 413);
  for (const type of ["", "text/plain", "application/x-www-form-urlencoded"]) {
    const parts = { target: EXECUTE, headers: { "content-type": type }, body: `{"sql":"x"}` };
    assert.equal((await errorOf(fixture, parts)).status, 415, type);
  }
  for (const [encoding, status] of [["br", 415], ["gzip", 400]] as const) {
    const encoded = { target: EXECUTE, headers: { "content-encoding": encoding }, body: "{}" };
    assert.equal((await errorOf(fixture, encoded)).status, status);
  }
  assert.equal(fixture.node.writes.length, 0);
});

Deno.test("a body that arrives in chunks is read completely", async () => {
  const fixture = appFixture();
  const whole = utf8.encode(JSON.stringify({ sql: "é".repeat(3000) }));
  const chunks = Array.from({ length: Math.ceil(whole.length / 7) }, (_, i) => whole.slice(i * 7, i * 7 + 7));
  const headers = { "content-type": "application/json" };
  assert.equal((await send(fixture, { target: EXECUTE, headers, body: reader(chunks) })).status, 200);
  assert.equal(fixture.node.writes[0]?.statements[0]?.sql, "é".repeat(3000));
});

Deno.test("the API accepts gzip, a byte order mark, no content type, null params, string statements and a trailing slash", async () => {
  const fixture = appFixture({ requestBodyBytesMax: 100 });
  const json = { "content-type": "application/json" };
  const bare = `{"sql":"DELETE FROM t"}`;
  const gzip = { ...json, "content-encoding": "gzip" };
  const zipped = gzipSync(bare);
  const bodies: RequestParts[] = [
    { headers: gzip, body: zipped },
    { headers: gzip, body: reader([gzipSync(bare.slice(0, 5)), gzipSync(bare.slice(5))]) },
    { headers: gzip, body: reader([zipped.subarray(0, 9), zipped.subarray(9)]) },
    { headers: {}, body: reader([utf8.encode(bare)]) },
    { headers: json, body: utf8.encode(`\uFEFF${bare}`) },
    { headers: json, body: `{"sql":"DELETE FROM t","params":null}` },
    { headers: json, body: bare, target: `${EXECUTE}/` },
    { headers: json, body: `{"statements":["DELETE FROM t"]}`, target: EXECUTE.replace("execute", "batch") },
  ];
  for (const [i, parts] of bodies.entries()) {
    const { status, text } = await send(fixture, { target: EXECUTE, ...parts });
    assert.equal(status, 200, `${i}: ${text}`);
    assert.deepEqual(fixture.node.writes[i]?.statements, [{ sql: "DELETE FROM t", parameters: [] }]);
  }
  const page = { target: EXECUTE, headers: { origin: "http://a" }, body: reader([utf8.encode(bare)]) };
  assert.equal((await errorOf(fixture, page)).status, 415);
  const bomb = gzipSync(new Uint8Array(1_000_000));
  assert.equal((await errorOf(fixture, { target: EXECUTE, headers: gzip, body: bomb })).status, 413);
  assert.equal((await send(fixture, { method: "OPTIONS", target: "*" })).status, 204);
});

Deno.test("errors name misplaced options", async () => {
  const fixture = appFixture();
  const cases: readonly (readonly [RequestParts, string])[] = [
    [{ target: "/v1/databases?timeout_ms=5" }, "query.timeout_ms"],
    [{ target: `${EXECUTE}?sql=x`, body: `{"sql":"x"}` }, "query.sql"],
    [{ method: "DELETE", target: "/v1/databases/main?force=1" }, "query.force"],
    [{ method: "DELETE", target: "/v1/databases/main?timeout_ms=1&timeout_ms=2" }, "query.timeout_ms"],
    [{ method: "DELETE", target: "/v1/databases/main?timeout_ms=-1" }, "timeout_ms"],
    [{ method: "DELETE", target: "/v1/databases/main?timeout_ms=0" }, "timeout_ms"],
    [{ method: "DELETE", target: "/v1/databases/main?mode=full" }, "query.mode"],
    [{ method: "DELETE", target: "/v1/databases/main", body: "{}" }, "body"],
    [{ method: "POST", target: "/v1/databases/main/checkpoint?mode=" }, "mode"],
    [{ method: "POST", target: "/v1/databases/main/checkpoint?mode=FULL" }, "mode"],
    [{ method: "POST", target: "/v1/databases/main/checkpoint?mode=1" }, "mode"],
    [{ method: "POST", target: "/v1/databases/main/checkpoint?mode=full&mode=full" }, "query.mode"],
    [{ method: "POST", target: "/v1/databases/main/checkpoint?timeout_ms=0" }, "timeout_ms"],
    [{ method: "POST", target: "/v1/databases/main/checkpoint?force=1" }, "query.force"],
    [{ method: "POST", target: "/v1/databases/main/checkpoint", body: `{"mode":"full"}` }, "body"],
    [{ method: "GET", target: "/v1/cluster", body: "{}" }, "body"],
    [{ target: "/v1/databases/..%2Fx" }, "database"],
    [{ target: `/v1/databases/${"x".repeat(65)}` }, "database"],
    [{ target: EXECUTE, body: `{"sql":"x"}`, headers: { "idempotency-key": "" } }, "idempotency-key"],
    [{ target: EXECUTE, body: `{"sql":"x"}`, headers: { "idempotency-key": "\xe9" } }, "idempotency-key"],
    [
      { target: EXECUTE, body: `{"sql":"x"}`, headers: { "idempotency-key": "k".repeat(256) } },
      "idempotency-key",
    ],
  ];
  for (const [parts, field] of cases) {
    const error = await errorOf(fixture, parts);
    assert.deepEqual([error.status, error.code, error.field], [400, "bad_request", field]);
  }
  assert.deepEqual([fixture.node.calls, fixture.node.writes], [[], []]);
});

Deno.test("a 405 response lists the allowed methods", async () => {
  const error = await errorOf(appFixture(), { method: "PATCH", target: "/v1/databases/main" });
  assert.equal(error.status, 405);
  assert.deepEqual(headerOf(error.response, "allow")?.split(", ").sort(), ["DELETE", "GET", "HEAD", "PUT"]);
});

Deno.test("aborting the request cancels the query", async () => {
  const fixture = appFixture();
  const controller = new AbortController();
  fixture.node.onQuery = (query) =>
    new Promise((_, reject) => {
      query.signal?.addEventListener("abort", () => reject(new NodeError("cancelled", "The caller gave up")));
    });
  const pending = fixture.app(request({ target: QUERY, body: `{"sql":"x"}`, signal: controller.signal }));
  await until(() => fixture.node.queries.length === 1, "the query to start");
  controller.abort();
  assert.equal((await pending).status, 499);
  assert.equal(fixture.metrics.inFlight, 0);
});

Deno.test("only pages from allowed origins may use the API", async () => {
  const fixture = appFixture({ token: "t", corsOrigins: ["https://app.example"] });
  const asked = { "access-control-request-method": "POST" };
  const origin = "https://app.example";
  const preflight = await send(fixture, { method: "OPTIONS", target: QUERY, headers: { origin, ...asked } });
  assert.equal(preflight.status, 204);
  assert.match(headerOf(preflight.response, "access-control-allow-headers") ?? "", /idempotency-key/);
  const responded = await send(fixture, {
    target: "/v1/cluster",
    headers: { origin, authorization: "Bearer t" },
  });
  assert.equal(headerOf(responded.response, "access-control-allow-origin"), origin);
  const rejected = await send(fixture, { target: "/v1/cluster", headers: { origin } });
  assert.equal(rejected.status, 401);
  assert.equal(headerOf(rejected.response, "access-control-allow-origin"), origin);
  const other = { origin: "https://evil.example" };
  assert.equal(
    (await send(fixture, { method: "OPTIONS", target: QUERY, headers: { ...other, ...asked } })).status,
    401,
  );
  const stranger = await send(fixture, { target: "/livez", headers: other });
  assert.equal(headerOf(stranger.response, "access-control-allow-origin"), undefined);
});

Deno.test("pages served by cluster nodes may use the API, but other ports on the same host may not", async () => {
  const fixture = appFixture({ memberOrigins: () => ["http://localhost:4002"] });
  const responses = await Promise.all(
    ["http://localhost:4002", "http://localhost:3000"].map(async (origin) => {
      const asked = { origin, "access-control-request-method": "PUT" };
      const preflight = await send(fixture, { method: "OPTIONS", target: QUERY, headers: asked });
      const call = await send(fixture, { target: "/v1/cluster", headers: { origin } });
      return [preflight.status, headerOf(call.response, "access-control-allow-origin")];
    }),
  );
  assert.deepEqual(responses, [[204, "http://localhost:4002"], [405, undefined]]);
});
