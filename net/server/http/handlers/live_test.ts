import assert from "node:assert/strict";
import { LIMITS } from "../../../../core/base/limits.ts";
import { bodyText, headerOf, request } from "../../../../tests/support/http_fixture.ts";
import { ADMIN_TOKEN, LiveCluster } from "../../../../tests/support/live_cluster.ts";
import { deployment } from "../../../../tests/support/module_text.ts";
import type { HttpResponse, StreamBody } from "../http_message.ts";

const QUERY = "/v1/databases/main/query";
const COUNT = { sql: "SELECT count(*) AS n FROM task" };
const INSERT = "INSERT INTO task (title) VALUES ('a')";

function open(fixture: LiveCluster, target: string, body: unknown, more: object = {}): Promise<HttpResponse> {
  const headers = { accept: "text/event-stream", authorization: `Bearer ${ADMIN_TOKEN}`, ...more };
  return Promise.resolve(fixture.app()(request({ target, headers, body: JSON.stringify(body) })));
}

/** Returns the next chunk that is not a comment. */
async function read({ body }: HttpResponse): Promise<string | undefined> {
  for (;;) {
    const { value } = await (body as StreamBody).chunks.next();
    const text = value && new TextDecoder().decode(value);
    if (text !== ":\n\n") return text;
  }
}

/** Reads `count` events of `/v1/live`, sorted by subscription. */
async function readEvents(response: HttpResponse, count: number) {
  const events = [];
  while (events.length < count) {
    events.push(...(await read(response))!.split("data: ").slice(1).map((data) => JSON.parse(data)));
  }
  return events.sort((a, b) => a.subscription - b.subscription);
}

const close = ({ body }: HttpResponse) => (body as StreamBody).chunks.return!();

Deno.test("a streamed query sends only the latest result to a slow client, and ends with an error event", () =>
  LiveCluster.with(1, async (fixture) => {
    const db = fixture.connect().database("main");
    const response = await open(fixture, QUERY, COUNT);
    assert.match(
      (await read(response))!,
      /^id: (\d+)\ndata: {"columns":\["n"\].*"rows":\[\[0\]\],"index":\1}\n\n$/,
    );
    for (let count = 0; count < 3; count++) {
      await db.execute(INSERT);
      await fixture.sleep(1_000);
    }
    assert.match((await read(response))!, /^id: \d+\ndata: .*"rows":\[\[3\]\].*\n\n$/);
    await db.execute("DROP TABLE task");
    assert.match((await read(response))!, /^event: error\ndata: {"error":{"code":"sql_error"/);
    assert.equal(await read(response), undefined);
  }));

Deno.test("a streamed query or call that cannot start fails with an HTTP status", () =>
  LiveCluster.with(1, async (fixture) => {
    const call = "/v1/databases/main/call/jobs/next";
    const cases: readonly (readonly [string, object, object, number, RegExp])[] = [
      [QUERY, { sql: "SELECT * FROM missing" }, {}, 400, /no such table.*"offset":14/],
      [QUERY, { ...COUNT, as_of: 1 }, {}, 400, /"field":"as_of"/],
      [QUERY, COUNT, { "last-event-id": "abc" }, 400, /"field":"last-event-id"/],
      [
        QUERY,
        { ...COUNT, level: "index", index: 999, timeout_ms: 50 },
        { "last-event-id": "1" },
        503,
        /index_not_reached/,
      ],
      [`${call}?wait_ms=5`, {}, {}, 400, /"field":"wait_ms"/],
      [`${call}?dry_run=true`, {}, {}, 400, /"field":"dry_run"/],
      [
        "/v1/live",
        { subscriptions: [{ database: "main", call: "a b" }] },
        {},
        400,
        /subscriptions\[0\]\.call/,
      ],
      ["/v1/live", { subscriptions: [{ database: "main" }] }, {}, 400, /must have database and either sql/],
    ];
    for (const [target, body, headers, status, pattern] of cases) {
      const response = await open(fixture, target, body, headers);
      assert.equal(response.status, status, target);
      assert.match(await bodyText(response), pattern);
    }
  }));

Deno.test("a client that also accepts another format gets an ordinary response", () =>
  LiveCluster.with(1, async (fixture) => {
    const types = {
      "application/json, text/event-stream": "application/json",
      "text/event-stream, application/json": "application/json",
      "text/event-stream, */*": "application/json",
      "text/csv, text/event-stream": "text/csv",
      "text/event-stream, application/msgpack": "application/msgpack",
      "text/event-stream;q=0": "application/json",
      "text/event-stream, application/json;q=0": "text/event-stream",
    };
    for (const [accept, type] of Object.entries(types)) {
      const response = await open(fixture, QUERY, COUNT, { accept });
      assert.equal(headerOf(response, "content-type")?.split(";")[0], type, accept);
      if (type === "text/event-stream") await close(response);
    }
  }));

Deno.test("a streamed call sends the procedure's result", () =>
  LiveCluster.with(1, async (fixture) => {
    const db = fixture.connect().database("main");
    const code = `list: (input) => [input, ask("SELECT title FROM task").length]`;
    await db.execute("CALL modules.deploy(?)", [deployment("board", code, ["list"])]);
    const response = await open(fixture, "/v1/databases/main/call/board/list", "x");
    assert.match((await read(response))!, /data: {"result":\["x",0\],"index":\d+}/);
    await db.execute(INSERT);
    assert.match((await read(response))!, /data: {"result":\["x",1\],"index":\d+}/);
    await close(response);
  }));

Deno.test("/v1/live checks permissions per subscription, and skips results that the client has", () =>
  LiveCluster.with(1, async (fixture) => {
    const admin = fixture.connect();
    await admin.createDatabase("private");
    const { token } = await admin.createToken({ grants: [{ database: "main", right: "read" }] });
    const headers = { authorization: `Bearer ${token}` };
    const subscriptions = [{ database: "private", sql: "SELECT 1" }, { database: "main", ...COUNT }];
    const first = await open(fixture, "/v1/live", { subscriptions }, headers);
    const [denied, { rows, hash, index }] = await readEvents(first, 2);
    assert.deepEqual([denied.error.code, rows], ["forbidden", [[0]]]);
    await close(first);
    const resumed = await open(fixture, "/v1/live", {
      index,
      subscriptions: [{ ...subscriptions[1], hash }],
    });
    const events = readEvents(resumed, 1);
    await fixture.sleep(1_000);
    await admin.database("main").execute(INSERT);
    assert.deepEqual((await events).map(({ rows }) => rows), [[[1]]]);
    await close(resumed);
  }));

Deno.test("unread results count toward the response budget, and a result that does not fit fails alone", () =>
  LiveCluster.with(1, async (fixture) => {
    const { responses } = fixture.metrics;
    const large = { database: "main", sql: "SELECT hex(zeroblob(50000))" };
    const unread = await open(fixture, "/v1/live", { subscriptions: [large] });
    await fixture.until(() => responses.bytes > 100_000);
    const heldByOthers = LIMITS.responsesBytesMax / 2 - 150_000;
    responses.add("main", heldByOthers);
    const response = await open(fixture, "/v1/live", {
      subscriptions: [large, { database: "main", ...COUNT }],
    });
    const [failed, small] = await readEvents(response, 2);
    assert.deepEqual([failed.error.code, small.rows], ["queue_full", [[0]]]);
    responses.add("main", -heldByOthers);
    await Promise.all([close(unread), close(response)]);
  }));

Deno.test("a slow client's many small results cannot block other requests", () =>
  LiveCluster.with(1, async (fixture) => {
    const { responses } = fixture.metrics;
    const heldByOthers = LIMITS.responsesBytesMax - 500_000;
    responses.bytes += heldByOthers;
    const subscriptions = Array(20).fill({ database: "main", sql: "SELECT hex(zeroblob(25000))" });
    const unread = await open(fixture, "/v1/live", { subscriptions });
    await fixture.until(() => responses.bytes > heldByOthers);
    await fixture.sleep(200);
    assert.equal(responses.refusal(), undefined);
    responses.bytes -= heldByOthers;
    await close(unread);
  }));

Deno.test("the SQL and values of open streams count toward the node's memory budget", () =>
  LiveCluster.with(1, async (fixture) => {
    const { kept } = fixture.metrics.memory;
    const query = { sql: "SELECT length(?)", params: ["x".repeat(10_000)] };
    const heldByOthers = LIMITS.keptBytesMax / 2 - 15_000;
    kept.add("main", heldByOthers);
    const first = await open(fixture, QUERY, query);
    assert.match(await bodyText(await open(fixture, QUERY, query)), /queue_full/);
    await close(first);
    await close(await open(fixture, QUERY, query));
    kept.add("main", -heldByOthers);
  }));

Deno.test("a subscription that resumes beyond the log receives the current result", () =>
  LiveCluster.with(1, async (fixture) => {
    const subscriptions = [{ database: "main", ...COUNT, index: 999, hash: "0" }];
    const responses = [
      await open(fixture, "/v1/live", { index: 999, subscriptions }),
      await open(fixture, QUERY, { ...COUNT, level: "stale" }, { "last-event-id": "999" }),
    ];
    for (const response of responses) {
      assert.match((await read(response))!, /"rows":\[\[0\]\]/);
      await close(response);
    }
  }));
