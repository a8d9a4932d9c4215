/** Tests listing and canceling statements on a real cluster. */
import { deepStrictEqual, doesNotMatch, match, rejects, strictEqual } from "node:assert/strict";
import { type ActivityEntry, connect, type Database } from "../../net/client/mod.ts";
import { eventually, type NodeProcess, ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const ENDLESS = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";

async function activity(node: NodeProcess, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await walraft(["activity", "--url", node.url, "main", ...words]);
  strictEqual(code, 0, stderr);
  return stdout;
}

async function find(database: Database, kind: ActivityEntry["kind"], state: string): Promise<ActivityEntry> {
  let found: ActivityEntry | undefined;
  await eventually(`a ${kind} is ${state}`, async () => {
    const { entries } = await database.activity();
    found = entries.find((entry) => entry.kind === kind && entry.state === state);
    return found !== undefined;
  });
  return found as ActivityEntry;
}

Deno.test("a blocking transaction can be found and canceled from any node without affecting others", async () => {
  await using cluster = await ProcessCluster.start(3, ["--slow-ms", "10"]);
  const [first, second] = cluster.nodes as [NodeProcess, NodeProcess];
  const [one, two, three] = cluster.nodes.map(({ url }) =>
    connect(url, { database: "main", discover: false })
  ) as [
    Database,
    Database,
    Database,
  ];
  await one.execute("CREATE TABLE t (name TEXT)");
  await one.execute("INSERT INTO t VALUES ('before')");
  const stopped = rejects(three.query(ENDLESS, [], { level: "stale", timeoutMs: 600_000 }), {
    code: "cancelled",
  });

  const { promise: isCancelled, resolve: proceed } = Promise.withResolvers<void>();
  let runs = 0;
  const long = one.transaction(async (tx) => {
    runs++;
    await tx.run("INSERT INTO t VALUES ('never kept')");
    await isCancelled;
    await tx.run("INSERT INTO t VALUES ('nor this')");
  });
  const heard = rejects(long, { code: "cancelled", message: /another client cancelled it/ });
  const { id, sql } = await find(three, "transaction", "idle");
  strictEqual(sql, "INSERT INTO t VALUES (?)");
  const write = two.execute("UPDATE t SET name = 'after'");
  strictEqual((await find(three, "write", "waits_for_writer")).waitsFor, id);
  deepStrictEqual((await two.query("SELECT name FROM t")).rows, [{ name: "before" }]);

  strictEqual(await two.cancel(id), "cancelled");
  strictEqual((await write).changes, 1);
  proceed();
  await heard;
  strictEqual(runs, 1, "the client must not retry a canceled transaction");
  deepStrictEqual((await two.query("SELECT name FROM t")).rows, [{ name: "after" }]);

  const runner = /^(\S+) .* query +running +- +WITH RECURSIVE/m.exec(await activity(first))?.[1] ?? "none";
  strictEqual(await activity(first, "--cancel", runner), `${runner} is being stopped\n`);
  await stopped;
  strictEqual(await activity(second), "no running or waiting statements\n");
  const { code, stderr } = await walraft(["activity", "--url", first.url, "main", "--cancel", runner]);
  strictEqual(code, 1);
  match(stderr, /it has already finished or never existed/);

  for (const node of cluster.nodes) await node.stop();
  const printed = (await Promise.all(cluster.nodes.map((node) => node.printed))).join("");
  match(printed, /slow_statement.*SELECT count\(\*\) FROM n/);
  doesNotMatch(printed, /never kept|after/);
});

Deno.test("activity without a database shows statistics, with timeouts and escaped names", async () => {
  await using cluster = await ProcessCluster.start(1, ["--slow-ms", "10"]);
  const [node] = cluster.nodes as [NodeProcess];
  const send = (route: string, body: object) => node.request("POST", `/v1/databases/main/${route}`, body);
  await send("execute", { sql: "CREATE TABLE `a\x1b[2J` (v)" });
  await send("query", { sql: ENDLESS, timeout_ms: 1_000 });
  const noisy = connect(node.url, { database: "noisy" });
  await noisy.execute("CREATE TABLE t (v)");
  for (let at = 0; at < 10; at++) await rejects(noisy.query(`SELECT missing${at}`));
  const { stdout } = await walraft(["activity", "--url", node.url]);
  match(stdout, /CREATE TABLE[^]*Recent slow runs[^]*Recent failures[^]*statement_timeout/);
  strictEqual(stdout.includes("\x1b"), false);
  strictEqual(JSON.parse(await activity(node, "--statistics", "--json")).databases[0].errors, 1);
  await node.request("DELETE", "/v1/databases/main");
  await node.request("POST", "/v1/databases", { name: "main" });
  strictEqual(await activity(node, "--statistics"), "no statements have run since the nodes started\n");
});
