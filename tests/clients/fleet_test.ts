/** Tests unmodified drivers against a fleet: libSQL through nginx, and the errors of the other protocols. */
import { deepStrictEqual, equal, match, ok, rejects } from "node:assert/strict";
import { type Client, createClient } from "@libsql/client/http";
import { createClient as createSocketClient } from "@libsql/client/ws";
import mysql from "mysql2/promise";
import { eventually, ProcessCluster } from "../cluster/process_cluster.ts";
import { walraft } from "../cluster/run_walraft.ts";
import { freePorts } from "../support/free_ports.ts";
import { LACKS_NGINX, startNginx } from "./nginx.ts";

const TOKEN = "an-admin-token-for-the-fleet-test-0123456789";
const AUTHORIZED = { authorization: `Bearer ${TOKEN}` };
const INSERT = "INSERT INTO t VALUES (?)";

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

  const overSocket = async ({ url }: { url: string }): Promise<void> => {
    const client = createSocketClient({ url: `ws${url.slice(4)}/v1/databases/shop/`, authToken: TOKEN });
    await client.execute("SELECT * FROM t").finally(() => client.close());
  };
  await rejects(overSocket(proxy), { code: "DATABASE_MOVED", message: /is in cluster [bc]/ });
  await using mapped = await startProxy(fleet, "--map");
  await overSocket(mapped);
}

async function useMysql(fleet: Fleet): Promise<void> {
  const connect = (database = "") => {
    const port = fleet.a.nodes[0]!.protocolPort;
    const login = { user: "admin", password: TOKEN, database };
    return mysql.createConnection({ host: "127.0.0.1", port, ...login, multipleStatements: true });
  };
  const moved = { errno: 1152, message: /is in cluster b; the request had no effect/ };
  const open = await connect("main");
  await open.query("BEGIN");
  await open.query("SELECT * FROM t");
  await run(fleet.a, "move", "main", "--to", "b");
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
    ok(!JSON.stringify((await plain.query(sql))[0]).includes('"main"'));
    match(JSON.stringify((await plain.query("SHOW WARNINGS"))[0]), /covers only cluster a/);
  }
  await plain.end();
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
  await test.step("MySQL names the new cluster and closes the connection", () => useMysql(fleet));
});
