/** Tests that a stopping node lets open transactions finish. `tests/clients/restarts_test.ts` adds real drivers. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { REQUESTS_PROTOCOL } from "../../net/common/socket_requests.ts";
import { openEmbedded } from "../../net/embedded/open.ts";
import { WireClient } from "../dqlite/wire_client.ts";
import { PacketClient } from "../mysql/packet_client.ts";
import { freePorts } from "../support/free_ports.ts";
import { eventually, type JsonResponse, ProcessCluster } from "./process_cluster.ts";

Deno.test("a stopping follower relays open HTTP transactions, and then ends its event streams", async () => {
  await using cluster = await ProcessCluster.start(1);
  const [leader, follower] = [cluster.nodes[0]!, cluster.addNode()];
  follower.extra.push("--processes=1", "--shutdown-delay=100ms");
  follower.start();
  await cluster.ready();
  await leader.execute("CREATE TABLE t (a)");
  const send = (baton: string | null, sql: string, ...rest: object[]): Promise<JsonResponse> => {
    const body = { baton, requests: [{ type: "execute", stmt: { sql } }, ...rest] };
    return follower.request("POST", "/v1/databases/main/v2/pipeline", body, { connection: "close" });
  };
  const socket = new WebSocket(
    `ws://127.0.0.1:${follower.httpPort}/v1/databases/main/changes`,
    REQUESTS_PROTOCOL,
  );
  socket.binaryType = "arraybuffer";
  let events = "";
  socket.onmessage = ({ data }) => events += typeof data === "string" ? data : new TextDecoder().decode(data);
  socket.onopen = () =>
    socket.send(
      JSON.stringify({ method: "GET", query: "", headers: { accept: "text/event-stream" }, body: "" }),
    );
  const closed = new Promise<CloseEvent>((resolve) => socket.onclose = resolve);
  await eventually("the stream starts", () => Promise.resolve(events !== ""));

  let { body } = await send(null, "SAVEPOINT s");
  const stopped = follower.stop();
  await eventually(
    "new transactions are rejected",
    async () => (await send(null, "BEGIN", { type: "close" })).status === 503,
  );
  strictEqual((await follower.request("GET", "/readyz")).status, 503);
  for (const sql of ["INSERT INTO t VALUES (1)", "RELEASE s"]) {
    ({ body } = await send(body.baton, sql));
    strictEqual(body.results[0].type, "ok");
  }
  await stopped;
  strictEqual((await closed).code, 1001);
  match(events, /"stopping"/);
  deepStrictEqual((await leader.query("SELECT a FROM t", { level: "stale" })).body.rows, [[1]]);
});

Deno.test("close() waits for in-process, MySQL and dqlite transactions", async () => {
  await using cluster = await ProcessCluster.empty();
  const port = freePorts(3);
  const listen = [`mysql=127.0.0.1:${port + 1}`, `dqlite=127.0.0.1:${port + 2}`];
  const options = { data: cluster.directory, raft: `127.0.0.1:${port}`, listen };
  const node = await openEmbedded(import.meta.resolve("../../main.ts"), options);
  const db = node.database("main");
  await db.execute("CREATE TABLE t (a)");
  const [mysql, idle] = [await PacketClient.connect(port + 1), await PacketClient.connect(port + 1)];
  for (const client of [mysql, idle]) await client.logIn("anyone");
  const dqlite = await WireClient.connect(port + 2);
  await dqlite.ask({ kind: "open", name: "main", flags: 0, vfs: "volatile" });
  for (const client of [mysql, dqlite]) await client.run("BEGIN");
  const own = await db.begin();
  await own.execute("INSERT INTO t VALUES (1)");

  const closed = node.close();
  strictEqual(await idle.next(), undefined);
  await rejects(db.execute("INSERT INTO t VALUES (0)"), /stopped by close/);
  await own.commit();
  for (const client of [mysql, dqlite]) {
    await client.run("INSERT INTO t VALUES (2)");
    await client.run("COMMIT");
  }
  ok(await mysql.next() === undefined && await dqlite.frame() === undefined, "the connections are closed");
  await closed;
  for (const client of [mysql, idle, dqlite]) client.close();
});

Deno.test("a node stops cleanly and keeps its writes if its archive store never responds", async () => {
  const [asked, released] = [Promise.withResolvers<void>(), Promise.withResolvers<Response>()];
  await using store = Deno.serve({ hostname: "127.0.0.1", port: freePorts(1), onListen: () => {} }, () => {
    asked.resolve();
    return released.promise;
  });
  try {
    await using cluster = await ProcessCluster.empty(["--archive=s3://backups/prod"]);
    const node = cluster.addNode();
    node.environment = {
      AWS_ACCESS_KEY_ID: "key",
      AWS_SECRET_ACCESS_KEY: "secret",
      AWS_ENDPOINT_URL_S3: `http://127.0.0.1:${store.addr.port}`,
    };
    node.start();
    await cluster.ready();
    await node.execute("CREATE TABLE t AS SELECT 1 AS a");
    await asked.promise;
    const [{ code, output }] = await Promise.all([node.ended(), node.stop()]);
    strictEqual(code, 0, output);
    node.start();
    await cluster.ready();
    deepStrictEqual((await node.query("SELECT a FROM t")).body.rows, [[1]]);
    await node.kill();
  } finally {
    released.resolve(new Response(null, { status: 503 }));
  }
});
