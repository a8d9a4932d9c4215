import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { LIMITS } from "../../core/base/limits.ts";
import { eventually, type JsonResponse, type NodeProcess, ProcessCluster } from "./process_cluster.ts";

const EXECUTE = "/v1/databases/main/execute";
const QUERY = "/v1/databases/main/query";
const ENDLESS = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";

/** Posts a raw string with the JSON content type. */
async function post(node: NodeProcess, path: string, body: string): Promise<JsonResponse> {
  const response = await fetch(node.url + path, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body,
  });
  return { status: response.status, body: await response.json() };
}

async function stillServes(node: NodeProcess): Promise<void> {
  strictEqual((await node.execute("INSERT INTO alive DEFAULT VALUES")).status, 200);
  strictEqual((await node.query("SELECT count(*) FROM alive")).status, 200);
}

Deno.test("invalid input gets a clear error and does not affect other requests", async (test) => {
  await using cluster = await ProcessCluster.start(1, ["--readers", "1", "--transaction-bytes", "256MiB"]);
  const node = cluster.nodes[0]!;
  await node.execute("CREATE TABLE alive (id INTEGER PRIMARY KEY)");

  await test.step("a malformed body returns a 400 that names the field", async () => {
    const table: [body: string, field: string | undefined][] = [
      ["{", undefined],
      ["[]", undefined],
      ["{}", "sql"],
      ['{"sql":7}', "sql"],
      ['{"sql":"SELECT 1","speed":9}', "speed"],
      ['{"sql":"SELECT 1","params":{"a":{"b":1}}}', "params.a"],
      ['{"sql":"SELECT 1","level":"maybe"}', "level"],
      ['{"sql":"SELECT 1","timeout_ms":-1}', "timeout_ms"],
    ];
    for (const [body, field] of table) {
      const { status, body: result } = await post(node, QUERY, body);
      deepStrictEqual([status, result.error.code], [400, "bad_request"], body);
      if (field !== undefined) {
        ok(String(result.error.field).startsWith(field), `${body}: ${result.error.field}`);
      }
    }
    await stillServes(node);
  });

  await test.step("an oversized or deeply nested body is rejected without being parsed", async () => {
    const large = await post(node, EXECUTE, `{"sql":"${"x".repeat(LIMITS.requestBodyBytesMax)}"}`);
    deepStrictEqual([large.status, large.body.error.code], [413, "body_too_large"]);
    const deep = await post(node, EXECUTE, "[".repeat(1_000_000));
    deepStrictEqual([deep.status, deep.body.error.code], [400, "bad_request"]);
    await stillServes(node);
  });

  await test.step("statements that run too long, return too much, change too much or nest too deep name the limit", async () => {
    const slow = await node.query(ENDLESS, { timeout_ms: 300 });
    strictEqual(slow.body.error.code, "statement_timeout", JSON.stringify(slow.body));
    const rows = `SELECT i FROM (${ENDLESS.replace("count(*)", "i")}) LIMIT ${LIMITS.resultRowsMax + 1}`;
    // A long query runs at a low priority, so a busy machine can take more than the default time.
    const patient = { timeout_ms: LIMITS.requestMsMax };
    const many = await node.query(rows, patient);
    deepStrictEqual([many.body.error.code, many.body.error.limit?.name], ["result_too_large", "result_rows"]);
    const wide = await node.query(`SELECT zeroblob(${LIMITS.resultBytesMax})`, patient);
    deepStrictEqual([wide.body.error.code, wide.body.error.limit.name], ["result_too_large", "result_bytes"]);
    await node.execute("CREATE TABLE big (b)");
    const blobs = `INSERT INTO big SELECT zeroblob(4000000) FROM (${
      ENDLESS.replace("count(*)", "i")
    } LIMIT 70)`;
    const big = await node.execute(blobs);
    deepStrictEqual(
      [big.body.error.code, big.body.error.limit.name],
      ["transaction_too_large", "transaction_bytes"],
    );
    deepStrictEqual((await node.query("SELECT count(*) FROM big")).body.rows, [[0]]);
    const deep = await node.query(`SELECT ${Array(4_000).fill("1").join("+")}`);
    strictEqual(deep.body.error.code, "sql_error");
    match(deep.body.error.message, /1,?000/);
    await stillServes(node);
  });

  await test.step("a WebSocket client cannot send a large message before hello", async () => {
    const { hostname, port } = new URL(node.url);
    using connection = await Deno.connect({ hostname, port: Number(port) });
    const head = ["GET / HTTP/1.1", `host: ${hostname}`, "connection: Upgrade", "upgrade: websocket"];
    const key = btoa("sixteen bytes ok");
    const handshake = [...head, "sec-websocket-version: 13", `sec-websocket-key: ${key}`, "", ""].join(
      "\r\n",
    );
    await connection.write(new TextEncoder().encode(handshake));
    const result = new Uint8Array(1_000);
    const length = await connection.read(result);
    match(new TextDecoder().decode(result.subarray(0, length ?? 0)), /^HTTP\/1.1 101 /);
    // This frame header announces a 16 MB message that is never completed.
    await connection.write(Uint8Array.of(0x82, 0x80 | 127, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0, 0, 0, 0));
    const chunk = new Uint8Array(LIMITS.hranaHelloBytesMax);
    for (let i = 0; i < 3; i++) await connection.write(chunk);
    const { readable } = connection;
    match(
      await new Response(readable).text(),
      /too large before authentication; wait for the response to hello$/,
    );
  });

  await test.step("a client disconnect cancels its query", async () => {
    const leaving = new AbortController();
    const query = fetch(node.url + QUERY, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ sql: ENDLESS, timeout_ms: LIMITS.requestMsMax }),
      signal: leaving.signal,
    });
    // The query occupies the only reader and has a ten-minute timeout, so the test can pass only if
    // cancellation works.
    setTimeout(() => leaving.abort(), 200);
    await query.catch(() => {});
    await eventually(
      "the reader is free again",
      async () => (await node.query("SELECT 1", { timeout_ms: 1_000 })).status === 200,
    );
    await stillServes(node);
  });
});

Deno.test("with --token, only health checks work unauthenticated, and the token is never logged", async () => {
  const token = "s3cret-token-of-this-test";
  await using cluster = await ProcessCluster.empty([
    "--token",
    token,
    "--log-level",
    "debug",
    "--cors-origin",
    "https://app.example",
  ]);
  const node = cluster.addNode();
  node.start();
  await eventually("the node is ready", async () => (await node.request("GET", "/readyz")).status === 200);
  strictEqual((await node.request("GET", "/livez")).status, 200);
  for (const authorization of ["", "Bearer wrong", token]) {
    const rejected = await node.execute("SELECT 1", [], { authorization });
    deepStrictEqual([rejected.status, rejected.body.error.code], [401, "unauthorized"]);
  }
  strictEqual((await fetch(`${node.url}/metrics`)).status, 401);
  const asked = await fetch(`${node.url}/v1/databases/main/query`, {
    method: "OPTIONS",
    headers: { origin: "https://app.example", "access-control-request-method": "POST" },
  });
  deepStrictEqual(
    [asked.status, asked.headers.get("access-control-allow-origin")],
    [204, "https://app.example"],
  );
  strictEqual((await node.execute("SELECT 1", [], { authorization: `Bearer ${token}` })).status, 200);
  const ended = node.ended();
  Deno.kill(node.processId, "SIGTERM");
  const { code, output } = await ended;
  deepStrictEqual([code, output.includes(token)], [0, false]);
});

Deno.test("idle connections neither exhaust file descriptors nor lock out clients", async () => {
  await using cluster = await ProcessCluster.empty();
  const node = cluster.addNode();
  node.filesMax = 256;
  node.start();
  await cluster.ready();
  await node.execute("CREATE TABLE alive (id INTEGER PRIMARY KEY)");
  const unauthenticated: Deno.TcpConn[] = [];
  while (unauthenticated.length < 400) {
    unauthenticated.push(await Deno.connect({ hostname: "127.0.0.1", port: node.httpPort }));
    if (unauthenticated.length % 50 !== 0) continue;
    // Creating a database, checkpointing and appending to the log all need file descriptors.
    strictEqual(
      (await node.request("POST", "/v1/databases", { name: `d${unauthenticated.length}` })).status,
      201,
    );
    strictEqual((await node.request("POST", "/v1/databases/main/checkpoint?mode=full")).status, 200);
    await stillServes(node);
  }
  for (const stranger of unauthenticated) stranger.close();
  strictEqual(node.endedByItself, false);
});
