/** Tests that clients of a node with serving processes get what the main process alone would give them. */
import { deepStrictEqual, equal, match, ok } from "node:assert/strict";
import { once } from "node:events";
import { WebSocket } from "ws";
import { decodeMsgpackBody } from "../../net/server/api/msgpack_decode.ts";
import { eventually, type NodeProcess, ProcessCluster } from "./process_cluster.ts";
import {
  activities,
  cancel,
  Connection,
  ENDLESS_QUERY,
  ENDLESS_WRITE,
  type RawResponse,
  TOKEN,
  untilActive,
  untilInline,
  untilMetric,
  untilServing,
} from "./serving_node.ts";

const LAST = { sql: "SELECT rowid FROM t ORDER BY rowid DESC LIMIT 1", level: "stale", rows: "arrays" };

interface Served {
  readonly node: NodeProcess;
  readonly children: readonly [number, number];
  /** One connection to each process. */
  readonly one: Connection;
  readonly two: Connection;
}

async function createToken(node: NodeProcess, right: string, database = "main") {
  const { body: { id, token } } = await node.request("POST", "/v1/tokens", { grants: [{ database, right }] });
  return { id, headers: { authorization: `Bearer ${token}` } };
}

/** Returns a response without its times, log index and leader address. */
function comparable({ head, bytes }: RawResponse): unknown[] {
  const body = head.includes("msgpack")
    ? { ...decodeMsgpackBody(bytes) as object, index: 0, time_ms: 0, age_ms: 0 }
    : bytes.toString("latin1").replace(/"(index|time_ms|age_ms|leader)":[^,}]+/g, "$1");
  return [head.replace(/(date|content-length|walraft-index): .*/g, "$1"), body];
}

async function sameResponses({ node, one }: Served): Promise<void> {
  await using alone = await ProcessCluster.start(1, ["--processes", "0", "--token", TOKEN]);
  using direct = await Connection.open(alone.nodes[0]!);
  const compare = async (...request: Parameters<Connection["post"]>): Promise<number> => {
    const expected = await direct.post(...request);
    deepStrictEqual(comparable(await one.post(...request)), comparable(expected));
    return expected.status;
  };
  const values = `[9223372036854775807, -0.0, 1.0, 1e300, "é,\\"\\n😀", null, true]`;
  const insert =
    `{"sql": "INSERT INTO v VALUES (?), (?), (?), (?), (?), (?), (?), (x'00ff') RETURNING a, typeof(a)", "params": ${values}}`;
  equal(
    await compare("batch", {
      statements: [{ sql: "CREATE TABLE v (a)" }, { sql: "CREATE TABLE u (a UNIQUE)" }],
    }),
    200,
  );
  equal(await compare("execute", insert), 200);
  for (const accept of ["application/json", "application/msgpack", "text/csv"]) {
    for (const level of ["linearizable", "stale"]) {
      const body = { sql: "SELECT a, typeof(a) AS type, :name FROM v", params: { name: "x" }, level };
      const inline = await untilInline(node, one, body, { accept });
      deepStrictEqual(comparable(inline), comparable(await direct.post("query", body, { accept })));
    }
  }
  for (const sql of ["SELEC 1", "SELECT missing FROM v", "INSERT INTO u VALUES (1), (1)", "SELECT ?"]) {
    for (const route of ["query", "execute"]) ok(await compare(route, { sql }) >= 400);
  }
  equal(await compare("query", "{"), 400);
  equal(await compare("query", LAST, { authorization: "Bearer wrong" }), 401);
  equal(await compare("query", LAST, { "walraft-cluster": "?", authorization: "" }), 401);
  equal(await compare("execute", { sql: "DELETE FROM v", dry_run: true }), 200);
  equal(await compare("execute", { sql: "DELETE FROM v", queued: true }, { "idempotency-key": "q" }), 202);
}

async function readYourWrites({ node, one, two }: Served): Promise<void> {
  let [[last]] = (await untilInline(node, two, LAST)).body.rows;
  for (let round = 0; round < 50; round++) {
    equal((await one.post("execute", { sql: "INSERT INTO t VALUES (1)" })).status, 200);
    last++;
    for (const reader of [two, one, two]) {
      deepStrictEqual((await reader.post("query", LAST)).body.rows, [[last]]);
    }
  }
}

async function tokens({ node, one, two }: Served): Promise<void> {
  const [reader, other] = [await createToken(node, "read"), await createToken(node, "read", "other")];
  for (const connection of [one, two]) await untilInline(node, connection, LAST, reader.headers);
  equal((await one.post("query", LAST, other.headers)).status, 403);
  equal((await one.post("execute", { sql: "DELETE FROM t" }, reader.headers)).status, 403);
  equal((await one.request("DELETE", `/v1/tokens/${reader.id}`)).status, 200);
  for (const connection of [two, one]) {
    equal((await connection.post("query", LAST, reader.headers)).status, 401);
  }
}

async function summedMetrics({ node, one, two }: Served): Promise<void> {
  for (const connection of [one, two, one, two, two]) await connection.post("batch", {});
  await untilMetric(node, 'http_requests_total{route="batch",status="4xx"}', (count) => count === 5);
}

async function cancelInBundle({ node, children: [child] }: Served): Promise<void> {
  const { id, headers } = await createToken(node, "write");
  const insert = (value: string) =>
    ["execute", { sql: "INSERT INTO t VALUES (?)", params: [value], timeout_ms: 600_000 }] as const;
  const requests = [
    insert("before"),
    ["execute", ENDLESS_WRITE],
    ["query", ENDLESS_QUERY],
    insert("after"),
  ] as const;
  using stack = new DisposableStack();
  const connections: Connection[] = [];
  for (const _ of requests) connections.push(stack.use(await Connection.to(node, child)));
  // The child reads all requests in one turn. The main process is paused too, so that it does not kill the child.
  node.pause();
  Deno.kill(child, "SIGSTOP");
  for (const [at, [route, body]] of requests.entries()) await connections[at]!.send(route, body, headers);
  Deno.kill(child, "SIGCONT");
  node.resume();
  for (const kind of ["query", "write"]) {
    const activity = await untilActive(node, kind);
    equal(activity.token_id, id);
    await cancel(node, activity);
  }
  const responses = await Promise.all(connections.map((each) => each.response()));
  deepStrictEqual(responses.map(({ body }) => body.changes ?? body.error.code), [
    1,
    "cancelled",
    "cancelled",
    1,
  ]);
}

async function disconnect({ node, children: [child] }: Served): Promise<void> {
  // A request from a web page is relayed whole.
  for (
    const headers of [{}, { origin: "http://localhost", "content-type": "application/json" }] as Record<
      string,
      string
    >[]
  ) {
    {
      using connection = await Connection.to(node, child);
      await connection.send("query", ENDLESS_QUERY, headers);
      await untilActive(node, "query");
    }
    await eventually("the query has stopped", async () => (await activities(node)).length === 0);
  }
}

async function quotas({ node, one, two }: Served): Promise<void> {
  await node.request("POST", "/v1/quotas", { database: "slow", writes_per_second: 1 });
  const write = (connection: Connection) =>
    connection.request("POST", "/v1/databases/slow/execute", { sql: "CREATE TABLE IF NOT EXISTS t (a)" });
  await eventually("a write through one process uses up the quota of the other", async () => {
    const [first, second] = [await write(one), await write(two)];
    return first.status === 200 && second.status === 429 && second.head.includes("retry-after: 1");
  });
}

async function largeTransfers({ node, one, two }: Served): Promise<void> {
  const text = "walraft ".repeat(300_000);
  equal((await one.post("execute", { sql: "INSERT INTO t VALUES (?)", params: [text] })).status, 200);
  const backup = await one.request("GET", "/v1/databases/main/backup");
  const { body: { path } } = await one.request("POST", "/v1/databases/main/backup");
  ok((await two.request("GET", path, undefined, { authorization: "" })).bytes.equals(backup.bytes));
  equal((await node.request("PUT", "/v1/databases/copy", backup.bytes)).status, 200);
  const { body } = await two.request("POST", "/v1/databases/copy/query", {
    sql: "SELECT a FROM t WHERE length(a) > 99",
    rows: "arrays",
  });
  ok(body.rows[0][0] === text);
}

async function liveQuery({ node, children: [child], two }: Served): Promise<void> {
  {
    using stream = await Connection.to(node, child);
    await stream.send(
      "query",
      { sql: "SELECT upper(a) FROM t WHERE a = 'live'" },
      { accept: "text/event-stream" },
    );
    await stream.readUntil("data: ");
    await two.post("execute", { sql: "INSERT INTO t VALUES ('live')" });
    await stream.readUntil("LIVE");
  }
  await untilMetric(node, "live_subscriptions", (count) => count === 0);
}

async function hrana({ node, one, two }: Served): Promise<void> {
  const sql = "SELECT 'stored'";
  const { body: { baton } } = await one.post("v2/pipeline", {
    requests: [{ type: "store_sql", sql_id: 1, sql }],
  });
  const requests = [{ type: "execute", stmt: { sql_id: 1 } }, { type: "close" }];
  const { body: { results } } = await two.post("v2/pipeline", { baton, requests });
  deepStrictEqual(results[0].response.result.rows, [[{ type: "text", value: "stored" }]]);

  const socket = new WebSocket(`ws://127.0.0.1:${node.httpPort}/v1/databases/main/`, "hrana3");
  await once(socket, "open");
  const ask = async (message: object) => {
    socket.send(JSON.stringify(message));
    return JSON.parse(String((await once(socket, "message"))[0]));
  };
  deepStrictEqual(await ask({ type: "hello", jwt: TOKEN }), { type: "hello_ok" });
  await ask({ type: "request", request_id: 1, request: { type: "open_stream", stream_id: 1 } });
  const args = [{ type: "text", value: "x".repeat(500_000) }];
  const request = { type: "execute", stream_id: 1, stmt: { sql: "SELECT ?", args } };
  deepStrictEqual((await ask({ type: "request", request_id: 2, request })).response.result.rows, [args]);
  socket.close();
  await once(socket, "close");
}

async function connectionLimit({ node }: Served): Promise<void> {
  using stack = new DisposableStack();
  let [admitted, rejected, limit] = [0, 0, Infinity];
  while (rejected < 40 && admitted < 2_000) {
    const connection = stack.use(await Connection.open(node));
    // A rejected connection is reset if the machine stalls before the request is sent.
    const response = await connection.request("GET", "/v1/me").catch(() => undefined);
    if (response?.status === 200) admitted++;
    else if (response !== undefined) {
      equal(response.body.error.code, "too_many_connections");
      const { name, value } = response.body.error.limit;
      [rejected, limit] = [rejected + 1, name === "connections" ? value : value * 4 / 3];
    }
  }
  // With a limit of its own, each process would admit three quarters of it from this address.
  ok(admitted > limit / 4 && admitted <= limit, `${admitted} of ${limit}`);
  stack.dispose();
  await untilMetric(node, "http_connections_refused_total", (count) => count >= 40);
}

/** This step kills a process. */
async function responseBudget({ node, children: [child], two }: Served): Promise<void> {
  const large = {
    sql:
      "WITH c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 27) SELECT hex(zeroblob(131072)) FROM c",
  };
  using stack = new DisposableStack();
  for (let count = 0; count < 2; count++) {
    const stalled = stack.use(await Connection.to(node, child));
    await stalled.send("query", large);
    match((await stalled.readUntil("\r\n")).toString(), /^HTTP\/1.1 200/);
  }
  equal((await two.post("query", large)).body.error?.code, "queue_full");
  equal((await two.post("query", LAST)).status, 200);
  Deno.kill(child, "SIGKILL");
  await untilServing(node, 2, child);
  await untilMetric(node, "http_response_bytes_pending", (bytes) => bytes === 0);
  equal((await two.post("query", large)).status, 200);
}

const STEPS: Readonly<Record<string, (served: Served) => Promise<void>>> = {
  "results and errors are the same as without serving processes": sameResponses,
  "a stale read sees a write that another process has answered": readYourWrites,
  "permissions apply, and a revocation is immediate in every process": tokens,
  "metrics cover all processes": summedMetrics,
  "one write and one query of a bundle can be canceled, and the others succeed": cancelInBundle,
  "a disconnect cancels a query": disconnect,
  "the processes share a quota": quotas,
  "large requests, backups, download links and uploads are relayed": largeTransfers,
  "a live query is relayed until its client disconnects": liveQuery,
  "libSQL's batons work in any process, and its WebSockets are relayed": hrana,
  "the processes share the connection limit": connectionLimit,
  "the processes share the response budget": responseBudget,
};

Deno.test("a node with two serving processes", { ignore: Deno.build.os !== "linux" }, async (test) => {
  // The rest of the node gets 512 MiB, which allows 16 MiB of large results.
  await using cluster = await ProcessCluster.start(1, [
    "--processes",
    "2",
    "--memory",
    "768MiB",
    "--token",
    TOKEN,
  ]);
  const node = cluster.nodes[0]!;
  await node.execute("CREATE TABLE t AS SELECT NULL AS a");
  for (const [name, step] of Object.entries(STEPS)) {
    await test.step(name, async () => {
      const children = await untilServing(node, 2) as [number, number];
      using one = await Connection.to(node, children[0]);
      using two = await Connection.to(node, children[1]);
      await step({ node, children, one, two });
    });
  }
});
