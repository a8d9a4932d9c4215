/** Tests unmodified drivers against a fleet: through the relay, and libSQL through nginx. */
import { deepStrictEqual, equal, match, ok, rejects } from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type Client, createClient } from "@libsql/client/http";
import { createClient as createSocketClient } from "@libsql/client/ws";
import mysql from "mysql2/promise";
import { nginxRules } from "../../net/cli/fleet/routes_nginx.ts";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { walraft } from "../cluster/run_walraft.ts";
import { freePorts } from "../support/free_ports.ts";
import { LACKS_NGINX, startNginx } from "./nginx.ts";

const TOKEN = "an-admin-token-for-the-fleet-test-0123456789";
const AUTHORIZED = { authorization: `Bearer ${TOKEN}` };
const INSERT = "INSERT INTO t VALUES (?)";
/** Its result exceeds the size limit, so the owner spools it. */
const LARGE = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 70) " +
  "SELECT REPEAT('x', 1000000) FROM n";

const WRITES: Record<string, (client: Client, value: string) => Promise<unknown>> = {
  execute: (client, value) => client.execute(INSERT, [value]),
  batch: (client, value) => client.batch([[INSERT, [value]]], "write"),
  async transaction(client, value) {
    const transaction = await client.transaction("write");
    try {
      await transaction.execute("SELECT count(*) FROM t");
      await transaction.execute({ sql: INSERT, args: [value] });
      await transaction.commit();
    } finally {
      transaction.close();
    }
  },
};

/** Single-node clusters by name. `ProcessFleet` imports the CLI, whose dependencies this directory lacks. */
type Fleet = Readonly<Record<"a" | "b" | "c", ProcessCluster>>;

async function run(cluster: ProcessCluster, ...words: string[]) {
  const result = await walraft([...words, "--url", cluster.nodes[0]!.url, "--token", TOKEN]);
  equal(result.code, 0, result.stderr);
  return result;
}

async function startProxy(fleet: Fleet, ...words: string[]) {
  const port = freePorts(1);
  const { stdout: rules } = await run(
    fleet.a,
    "fleet",
    "routes",
    "--proxy-listen",
    `127.0.0.1:${port}`,
    ...words,
  );
  return { ...await startNginx(rules, port), url: `http://127.0.0.1:${port}` };
}

/** Moves `shop` through the clusters while every kind of write runs. */
async function writeDuringMoves(fleet: Fleet, client: Client, route: readonly string[]): Promise<void> {
  const written: string[] = [];
  let isDone = false;
  const writers = Promise.all(
    Object.entries(WRITES).map(async ([kind, write]) => {
      for (let count = 0; !isDone; count++) {
        await write(client, `${kind} ${count}`);
        written.push(`${kind} ${count}`);
      }
    }),
  );
  const moves = async (): Promise<void> => {
    for (const to of route) {
      await run(fleet.a, "move", "shop", "--to", to);
      const count = written.length;
      await eventually("writes continue", () => Promise.resolve(isDone || written.length > count + 20));
    }
  };
  await Promise.all([writers.finally(() => isDone = true), moves().finally(() => isDone = true)]);
  const { rows } = await client.execute("SELECT value FROM t ORDER BY 1");
  deepStrictEqual(rows.map(({ value }) => value), written.sort());
}

async function useLibsql(fleet: Fleet): Promise<void> {
  await using proxy = await startProxy(fleet);
  const client = createClient({ url: `${proxy.url}/v1/databases/shop/`, authToken: TOKEN });
  // After the last move, cluster a still points to b, so a request takes three hops.
  await writeDuringMoves(fleet, client, ["b", "a", "b", "c"]);
  const large = "x".repeat(3_000_000);
  equal((await client.execute("SELECT length(?) AS n", [large])).rows[0]!.n, large.length);
  const info = await fetch(`${proxy.url}/info`, { headers: { ...AUTHORIZED, "x-namespace": "shop" } });
  ok((await info.json()).current_generation > 1);

  for (const [method, path] of [["DELETE", ""], ["PUT", ""], ["POST", "/restore"]] as const) {
    const type = method === "PUT" ? "application/vnd.sqlite3" : "application/json";
    const body = method === "DELETE" ? null : '{"as_of":"2026-01-01T00:00:00Z"}';
    const headers = { ...AUTHORIZED, "content-type": type };
    const response = await fetch(`${proxy.url}/v1/databases/shop${path}`, { method, headers, body });
    equal(response.status, 421, `${method}: ${await response.text()}`);
  }

  await using mapped = await startProxy(fleet, "--map");
  for (const { url } of [proxy, mapped]) {
    const socket = createSocketClient({ url: `ws${url.slice(4)}/v1/databases/shop/`, authToken: TOKEN });
    await socket.execute("SELECT * FROM t").finally(() => socket.close());
  }
}

async function skipFrozenNode(fleet: Fleet): Promise<void> {
  // The kernel completes the handshakes of a listener that never accepts, as it does for a frozen process.
  using frozen = Deno.listen({ hostname: "127.0.0.1", port: freePorts(1) });
  const port = freePorts(1);
  const clusters = [{ name: "c", urls: [`http://127.0.0.1:${frozen.addr.port}`, fleet.c.nodes[0]!.url] }];
  await using _ = await startNginx(nginxRules({ clusters, listen: `127.0.0.1:${port}`, caFile: "" }), port);
  const client = createClient({ url: `http://127.0.0.1:${port}/v1/databases/shop/`, authToken: TOKEN });
  // nginx tries the node again after 5 seconds, while requests to the other node are in flight.
  const untilMs = Date.now() + 8_000;
  await Promise.all([1, 2, 3, 4].map(async () => {
    for (; Date.now() < untilMs; await sleep(50)) {
      const late = sleep(30_000, undefined, { ref: false });
      ok(await Promise.race([client.execute("SELECT 1"), late]), "A request went to the frozen node");
    }
  }));
}

function connectMysql({ a }: Fleet, database: string, user = "admin", password = TOKEN) {
  const login = { user, password, database };
  return mysql.createConnection({
    host: "127.0.0.1",
    port: a.nodes[0]!.protocolPort,
    ...login,
    multipleStatements: true,
  });
}

async function useRelay(fleet: Fleet): Promise<void> {
  const admin = await connectMysql(fleet, "main");
  await admin.query(
    "CREATE USER app IDENTIFIED BY 'a password'; GRANT SELECT, INSERT, UPDATE, DELETE ON main.* TO app",
  );
  const app = await connectMysql(fleet, "main", "app", "a password");
  const socket = createSocketClient({
    url: `ws${fleet.a.nodes[0]!.url.slice(4)}/v1/databases/main/`,
    authToken: TOKEN,
  });
  await socket.execute(INSERT, ["socket"]);
  await app.query("SET @kept = 7, time_zone = '+02:00'");
  const insert = await app.prepare(INSERT);
  await admin.query("BEGIN; SELECT * FROM t");
  await run(fleet.a, "move", "main", "--to", "b");

  await rejects(admin.query("INSERT INTO t VALUES ('lost')"), { errno: 1213 });
  await admin.query("ROLLBACK");
  await insert.execute(["prepared"]);
  await WRITES.transaction!(socket, "socket");
  socket.close();
  deepStrictEqual((await app.query("SELECT @kept AS k, @@time_zone AS z, count(*) AS n FROM t"))[0], [
    { k: 7, z: "+02:00", n: 3 },
  ]);
  const tables =
    "SELECT table_name AS name FROM information_schema.tables WHERE table_schema IN ('main', 'other')";
  deepStrictEqual((await app.query(tables))[0], [{ name: "t" }]);
  await admin.query("CREATE DATABASE IF NOT EXISTS main; LOCK TABLES t WRITE; DELETE FROM t; UNLOCK TABLES");
  equal(((await app.query(LARGE))[0] as unknown[]).length, 70);
  await app.end();

  await admin.query("REVOKE INSERT, UPDATE, DELETE ON main.* FROM app");
  const revoked = await connectMysql(fleet, "main", "app", "a password");
  await rejects(revoked.query("INSERT INTO t VALUES ('revoked')"), { errno: 1044 });
  await revoked.end();
  await admin.query("ALTER USER app IDENTIFIED BY 'another'");
  const changed = await connectMysql(fleet, "main", "app", "another");
  await changed.query("SELECT * FROM t");
  changed.destroy();
  await rejects(admin.query("DROP DATABASE main"), { errno: 1152 });
  admin.destroy();
}

async function useMysqlWithoutOwner(fleet: Fleet): Promise<void> {
  const connect = (database = "") => connectMysql(fleet, database);
  const moved = { errno: 1152, message: /is in cluster b; the request had no effect/ };
  const open = await connect("main");
  await fleet.b.nodes[0]!.stop();
  const ended = new Promise((resolve) => open.on("error", resolve).on("end", resolve));
  await rejects(open.query("INSERT INTO t VALUES ('lost')"), moved);
  await ended;
  for (
    const sql of [
      "CREATE DATABASE IF NOT EXISTS main",
      "DROP DATABASE IF EXISTS main",
      "SHOW TABLES",
      "SELECT * FROM t",
      "SET @a = 1; BEGIN; INSERT INTO t VALUES ('lost')",
    ]
  ) {
    const connection = await connect();
    await rejects(connection.query(sql), moved, sql);
    connection.destroy();
  }
  const partial = { errno: 1152, message: /moved to cluster b after earlier statements were committed/ };
  const script = await connect();
  await rejects(script.query("CREATE DATABASE stays; INSERT INTO t VALUES ('lost')"), partial);
  script.destroy();
  const implicit = await connect("stays");
  for (const sql of ["CREATE TABLE t (id INT)", "BEGIN", "INSERT INTO t VALUES (1)"]) {
    await implicit.query(sql);
  }
  await rejects(implicit.query("LOCK TABLES main.t WRITE"), partial);
  implicit.destroy();
  const returning = await connect("stays");
  await returning.query("CREATE TABLE u (id INT)");
  await rejects(
    returning.query("INSERT INTO u VALUES (1) RETURNING id; INSERT INTO main.t VALUES (2)"),
    partial,
  );
  returning.destroy();
  const plain = await connect();
  deepStrictEqual((await plain.query("SELECT id FROM stays.t"))[0], [{ id: 1 }]);
  await plain.query("SELECT VERSION(), @@version_comment");
  for (const sql of ["SHOW DATABASES", "SELECT schema_name FROM information_schema.schemata"]) {
    await rejects(plain.query(sql), { errno: 1205, message: /Cannot list the databases of cluster b/ });
  }
  await plain.end();
  fleet.b.nodes[0]!.start();
  await fleet.b.ready();
  const { stderr } = await run(fleet.b, "drop", "main");
  match(stderr, /moved here from cluster a.*archives/);
}

Deno.test("drivers in a fleet", async (test) => {
  const start = () => ProcessCluster.serving("mysql", 1, ["--token", TOKEN, "--fleet", store]);
  await using cleanup = new AsyncDisposableStack();
  const store = cleanup.adopt(await Deno.makeTempDir(), (path) => Deno.remove(path, { recursive: true }));
  const fleet = {
    a: cleanup.use(await start()),
    b: cleanup.use(await start()),
    c: cleanup.use(await start()),
  };
  for (const [name, cluster] of Object.entries(fleet)) {
    await run(cluster, "fleet", name === "a" ? "init" : "join", name);
  }
  for (const name of ["shop", "main"]) {
    await run(fleet.a, "shell", "--database", name, "-c", "CREATE TABLE t (value TEXT)");
  }
  await test.step({
    name: "libSQL's client follows moves through nginx, and nothing else is redirected",
    ignore: LACKS_NGINX,
    fn: () => useLibsql(fleet),
  });
  await test.step({
    name: "nginx skips a frozen node",
    ignore: LACKS_NGINX,
    fn: () => skipFrozenNode(fleet),
  });
  await test.step("MySQL and WebSocket connections survive a move", () => useRelay(fleet));
  await test.step("without the owner, MySQL names it and closes the connection", () =>
    useMysqlWithoutOwner(fleet));
});
