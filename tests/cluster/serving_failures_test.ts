/** Tests what happens when a serving process or the main process is killed, stopped or told to shut down. */
import { deepStrictEqual, doesNotMatch, equal, match, ok, rejects } from "node:assert/strict";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { WebSocket } from "ws";
import { TestAuthority } from "../support/certificates.ts";
import { DAMAGED, HOSTILE_SCHEMA, OVERFLOWS } from "../support/hostile_statements.ts";
import { inExecutor } from "../support/inline_engine.ts";
import { eventually, type NodeProcess, ProcessCluster } from "./process_cluster.ts";
import {
  activities,
  cancel,
  Connection,
  ENDLESS_QUERY,
  ENDLESS_WRITE,
  isAlive,
  metric,
  openFilesOf,
  untilActive,
  untilInline,
  untilMetric,
  untilServing,
} from "./serving_node.ts";

const ON_LINUX = { ignore: Deno.build.os !== "linux" };
const DRAIN_MS = 5_000;

async function idleFiles(node: NodeProcess, child: number): Promise<void> {
  using connection = await Connection.to(node, child);
  // Like an executor, the process may keep a small `.sum` file open after a checkpoint has replaced it.
  const files = () => openFilesOf(child).filter((path) => /\.(db|seg)\b/.test(path));
  await node.execute("CREATE TABLE checkpointed AS SELECT 1 AS a");
  await node.request("POST", "/v1/databases/main/checkpoint?mode=full");
  await node.execute("CREATE TABLE logged AS SELECT 2 AS b");
  await untilInline(node, connection, { sql: "SELECT a, b FROM checkpointed, logged" });
  const held = files();
  ok([".db", ".seg"].every((end) => held.some((path) => path.endsWith(end))), held.join());
  for (let count = 0; count < 6; count++) await node.execute("INSERT INTO t VALUES (randomblob(1000000))");
  const isReleased = (end: string) => () =>
    Promise.resolve(
      !held.some((path) => path.endsWith(end) && existsSync(path)) &&
        !files().some((path) => path.endsWith("(deleted)")),
    );
  await eventually("the log segment is deleted and closed", isReleased(".seg"));
  equal((await node.request("DELETE", "/v1/databases/main")).status, 200);
  await eventually("the database file is deleted and closed", isReleased(".db"));
  await node.execute("CREATE TABLE t (a)");
}

/** A query that fails in the serving process is tried by the main process next, and then by an executor. */
async function hostileStatements(node: NodeProcess, child: number): Promise<void> {
  using connection = await Connection.to(node, child);
  const outcomeOf = async (sql: string): Promise<unknown> => {
    const { status, body } = await connection.post("query", { sql });
    return [status, body.rows, body.error?.code, body.error?.message];
  };
  for (const sql of [...OVERFLOWS, ...DAMAGED]) {
    // A new database has wasted no time, so its statements are tried inline.
    await node.request("DELETE", "/v1/databases/main");
    for (const each of ["CREATE TABLE t (a)", ...HOSTILE_SCHEMA]) {
      equal((await node.execute(each)).status, 200);
    }
    const expected = await outcomeOf(inExecutor(sql));
    await untilInline(node, connection, { sql: "SELECT count(*) FROM source" });
    deepStrictEqual(await outcomeOf(sql), expected, sql);
  }
  deepStrictEqual([isAlive(child), await metric(node, "serving_processes_lost_total")], [true, 0]);
}

async function openTransaction(node: NodeProcess): Promise<WebSocket> {
  const socket = new WebSocket(`ws://127.0.0.1:${node.httpPort}/v1/databases/other/`, "hrana3");
  await once(socket, "open");
  const execute = (sql: string) => ({ type: "execute", stream_id: 1, stmt: { sql } });
  const requests = [
    { type: "open_stream", stream_id: 1 },
    execute("BEGIN IMMEDIATE"),
    execute("INSERT INTO t VALUES (1)"),
  ];
  for (
    const message of [
      { type: "hello" },
      ...requests.map((request, id) => ({ type: "request", request_id: id, request })),
    ]
  ) {
    socket.send(JSON.stringify(message));
    await once(socket, "message");
  }
  return socket;
}

async function killedChild(node: NodeProcess, child: number): Promise<void> {
  const other = async (): Promise<unknown[]> =>
    (await node.request("GET", "/v1/databases/other/activity")).body.activity;
  await node.request("POST", "/v1/databases/other/execute", { sql: "CREATE TABLE t (a)" });
  using blocker = await Connection.to(node, child);
  using writer = await Connection.to(node, child);
  using reader = await Connection.to(node, child);
  using stream = await Connection.to(node, child);
  await stream.send("query", { sql: "SELECT a FROM t" }, { accept: "text/event-stream" });
  await stream.readUntil("data: ");
  const closed = once(await openTransaction(node), "close");
  await blocker.send("execute", ENDLESS_WRITE);
  const blocking = await untilActive(node, "write");
  const [write, key] = [
    { sql: "INSERT INTO t VALUES (1)", timeout_ms: 600_000 },
    { "idempotency-key": "kept" },
  ];
  await writer.send("execute", write, key);
  await untilActive(node, "write", "VALUES");
  await reader.send("query", ENDLESS_QUERY);
  await untilActive(node, "query");
  await untilMetric(node, "http_connections", (count) => count >= 5);

  Deno.kill(child, "SIGKILL");
  await Promise.all([closed, rejects(writer.response())]);
  await untilServing(node, 1, child);
  await untilMetric(node, "live_subscriptions", (count) => count === 0);
  await eventually("the transaction is rolled back", async () => (await other()).length === 0);
  await cancel(node, blocking);
  await eventually(
    "the query has stopped and the write has run",
    async () => (await activities(node)).length === 0,
  );
  equal((await node.request("GET", "/v1/databases/main/outcome", undefined, key)).body.outcome, "committed");
  equal((await node.request("POST", "/v1/databases/main/execute", write, key)).body.replayed, true);
  deepStrictEqual((await node.query("SELECT a FROM t", { rows: "arrays" })).body.rows, [[1]]);
  await untilMetric(node, "http_requests_in_flight", (count) => count === 1);
  await untilMetric(node, "http_connections", (count) => count < 5);
  await untilMetric(node, "serving_processes_lost_total", (count) => count >= 1);
}

async function stoppedChild(node: NodeProcess, child: number): Promise<void> {
  Deno.kill(child, "SIGSTOP");
  await eventually("the process is killed", () => Promise.resolve(!isAlive(child)));
  await untilServing(node, 1, child);
}

async function killedNode(node: NodeProcess, child: number): Promise<void> {
  await node.kill();
  await eventually("the process exits", () => Promise.resolve(!isAlive(child)));
  node.start();
}

async function stoppedOrphan(node: NodeProcess, child: number): Promise<void> {
  node.pause();
  Deno.kill(child, "SIGSTOP");
  // This resolves only when the orphan has exited, because it holds the node's stderr.
  const killed = node.kill();
  await eventually("the main process has exited", () => Promise.resolve(!node.isRunning));
  ok(isAlive(child));
  node.start();
  await eventually("the next node kills the orphan", () => Promise.resolve(!isAlive(child)));
  await killed;
}

/** Sends SIGTERM to all processes, as systemd does, while a request is half sent. */
async function shutdown(node: NodeProcess, child: number): Promise<void> {
  const request = Connection.encode("POST", "/v1/databases/main/execute", {
    sql: "INSERT INTO t VALUES (2)",
  });
  using connection = await Connection.to(node, child);
  await connection.write(request.subarray(0, -1));
  // The scrape itself is the second request.
  await untilMetric(node, "http_requests_in_flight", (count) => count === 2);
  const startMs = performance.now();
  for (const processId of [child, node.processId]) Deno.kill(processId, "SIGTERM");
  await eventually(
    "the port is closed",
    () => Connection.open(node).then((each) => (each.socket.close(), false), () => true),
  );
  try {
    await connection.write(request.subarray(-1));
    equal((await connection.response()).body.changes, 1);
  } catch (error) {
    // A stalled machine can use up the time for draining.
    if (performance.now() - startMs < DRAIN_MS) throw error;
  }
  const { code, output } = await node.ended();
  deepStrictEqual([code, isAlive(child)], [0, false]);
  doesNotMatch(output, /http_request_failed/);
}

Deno.test("a node with one serving process", ON_LINUX, async (test) => {
  await using cluster = await ProcessCluster.start(1, [
    "--processes",
    "1",
    "--log-bytes",
    "16MiB",
    "--retain=0",
  ]);
  const node = cluster.nodes[0]!;
  await node.execute("CREATE TABLE t (a)");
  const step = (name: string, run: (node: NodeProcess, child: number) => Promise<void>) =>
    test.step(name, async () => {
      const [child] = await untilServing(node, 1);
      await cluster.ready();
      await run(node, child!);
    });
  await step("an idle process closes deleted log segments and database files", idleFiles);
  await step("no statement stops a process, or gets another outcome than in an executor", hostileStatements);
  await step("a killed process's writes keep their outcome, and its other work is released", killedChild);
  await step("a stopped process is killed and replaced", stoppedChild);
  await step("a second node can neither take nor share the port", async () => {
    await using rivals = await ProcessCluster.empty();
    for (const count of ["0", "1"]) {
      const rival = rivals.addNode();
      rival.httpPort = node.httpPort;
      rival.extra.push("--processes", count);
      rival.start();
      match((await rival.ended()).output, /Cannot listen on 127.0.0.1:\d+: it is in use/);
    }
  });
  await step("the process exits when the main process is killed", killedNode);
  await step("the next node kills a stopped orphan", stoppedOrphan);
  await step("SIGTERM to every process drains the requests in flight", shutdown);
});

Deno.test(
  "serving processes reload a certificate, and the main process serves if none can start",
  ON_LINUX,
  async () => {
    using first = await TestAuthority.create();
    using second = await TestAuthority.create();
    const [files, next] = [await first.sign("node"), await second.sign("node")];
    await using cluster = await ProcessCluster.empty([
      "--processes",
      "2",
      "--tls-cert",
      files.certificate,
      "--tls-key",
      files.key,
    ]);
    const node = cluster.addNode();
    node.authority = first.text;
    node.start();
    await cluster.ready();
    await node.execute("CREATE TABLE t (a)");
    const children = await untilServing(node, 2);
    await Deno.copyFile(next.key, files.key);
    await Deno.copyFile(next.certificate, files.certificate);
    node.authority = second.text;
    for (const child of children) {
      using connection = await Connection.to(node, child);
      await untilInline(node, connection, { sql: "SELECT a FROM t" });
    }

    // Without the key, no replacement can start. The main process keeps whichever certificate it loaded last.
    await Deno.remove(files.key);
    node.authority = `${first.text}\n${second.text}`;
    for (const child of children) Deno.kill(child, "SIGKILL");
    using connection = await Connection.to(node, node.processId);
    equal((await connection.post("execute", { sql: "INSERT INTO t VALUES (1)" })).status, 200);
    await Deno.copyFile(next.key, files.key);
    await untilServing(node, 2);
  },
);
