/** Each step commits more than fits in an executor's memory (14 MiB) or in the Raft log, through a follower. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { WireClient } from "../dqlite/wire_client.ts";
import { PacketClient } from "../mysql/packet_client.ts";
import { freePorts } from "../support/free_ports.ts";
import { deployment } from "../support/module_text.ts";
import { ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const ROWS = 6_000;
const TEXT = "x".repeat(3_000);
/** Changes every page of a 24 MB table. */
const UPDATE = "UPDATE t SET n = n + 1";
const TRANSACTION = ["BEGIN", UPDATE, "COMMIT"];

Deno.test("every write path commits a transaction larger than memory and the Raft log", async (test) => {
  await using cluster = await ProcessCluster.empty([
    "--memory=512MiB",
    "--log-bytes=16MiB",
    "--processes=0",
    "--engine=sqlite-wasm",
  ]);
  const [leader, follower] = [cluster.addNode(), cluster.addNode()];
  const linePort = freePorts(1);
  leader.listen("dqlite");
  follower.listen("mysql");
  follower.extra.push("--listen", `line=127.0.0.1:${linePort}`);
  for (const node of cluster.nodes) node.start();
  await cluster.ready();
  const client = connect(follower.url);
  const db = client.database("main");
  const post = async (path: string, request: unknown) => {
    const { status, body } = await follower.request("POST", path, request);
    strictEqual(status, 200, JSON.stringify(body));
    return body;
  };
  const rows = async (sql: string, database = "main") =>
    (await post(`/v1/databases/${database}/query`, { sql })).rows;
  const command = async (args: string[], name: string, text: string) => {
    await Deno.writeTextFile(`${cluster.directory}/${name}`, text);
    const { code, stderr } = await walraft([...args, `${cluster.directory}/${name}`, "--url", follower.url]);
    strictEqual(code, 0, stderr);
  };
  const mysql = await PacketClient.connect(follower.protocolPort);
  await mysql.logIn("anyone");
  await mysql.run("USE main", "CREATE TABLE t (id INT PRIMARY KEY, n INT, old INT, body TEXT)");
  const csv = Array.from({ length: ROWS }, (_, id) => `${id},0,0,${TEXT}\n`).join("");
  await command(["load", "main"], "t.csv", `id,n,old,body\n${csv}`);
  await follower.execute("CALL modules.deploy(?)", [deployment("app", `update: () => ask("${UPDATE}")`)]);

  const updates: Record<string, () => Promise<unknown>> = {
    "a batch with an idempotency key": () => db.batch([UPDATE, "SELECT 1"]),
    "a client transaction": () => db.transaction((tx) => tx.run(UPDATE)),
    "a procedure": () => post("/v1/databases/main/execute", { sql: "CALL app.update()" }),
    "migrate": () => command(["migrate", "--database=main"], "001.sql", `${UPDATE};`),
    "a loaded script": () => command(["load", "main"], "script.sql", TRANSACTION.join(";\n")),
    "a MySQL transaction": () => mysql.run(...TRANSACTION),
    "a Hrana transaction": async () => {
      let baton = null;
      for (const sql of TRANSACTION) {
        ({ baton } = await post("/v2/pipeline", { baton, requests: [{ type: "execute", stmt: { sql } }] }));
      }
    },
    "a dqlite transaction": async () => {
      const wire = await WireClient.connect(leader.protocolPort);
      await wire.ask({ kind: "open", name: "main", flags: 0, vfs: "volatile" });
      for (const sql of TRANSACTION) await wire.run(sql);
      wire.close();
    },
    "the line protocol": async () => {
      const socket = await Deno.connect({ port: linePort });
      await socket.write(new TextEncoder().encode(`Query: ${UPDATE}; SELECT 1\n\n`));
      await socket.closeWrite();
      await new Response(socket.readable).text();
    },
  };
  let count = 0;
  const assertUpdated = async (database?: string) =>
    deepStrictEqual(await rows("SELECT n, count(body) FROM t GROUP BY n", database), [[count, ROWS]]);
  for (const [name, update] of Object.entries(updates)) {
    await test.step(name, async () => {
      await update();
      count++;
      await assertUpdated();
    });
  }
  await test.step("a dry run", async () => {
    const result = await post("/v1/databases/main/execute", { sql: UPDATE, dry_run: true });
    deepStrictEqual(result.would_change, [{ table: "t", added: 0, changed: ROWS, removed: 0 }]);
    await assertUpdated();
  });
  await test.step("MySQL's ALTER TABLE", async () => {
    await mysql.run("ALTER TABLE t DROP COLUMN old, MODIFY n BIGINT AFTER body");
    await assertUpdated();
  });
  await test.step("MySQL's aggregates over more values than fit in memory", async () => {
    const from = "FROM t a JOIN (SELECT id FROM t LIMIT 400) b";
    const large = "1000000000000000000 + b.id * 0";
    await mysql.run("SET walraft_statement_timeout = 120000");
    await mysql.run(`CREATE TABLE totals AS SELECT STD(${large}) s, BIT_XOR(${large}) x ${from}`);
    deepStrictEqual(await mysql.rows("SELECT * FROM totals"), [["0", "0"]]);
  });
  await test.step("a database from a template", async () => {
    await client.createDatabase("copy", { from: "main", timeoutMs: 120_000 });
    await assertUpdated("copy");
    deepStrictEqual(await rows("PRAGMA integrity_check", "copy"), [["ok"]]);
  });
  mysql.close();
});
