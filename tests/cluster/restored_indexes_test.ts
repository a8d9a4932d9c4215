/** Tests that positions from a lost cluster cause a reset after `restore --all`, and that large indexes work. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { connect, type Database } from "../../net/client/mod.ts";
import { WireClient } from "../dqlite/wire_client.ts";
import { PacketClient } from "../mysql/packet_client.ts";
import { freePorts } from "../support/free_ports.ts";
import { type NodeProcess, ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const OPTIONS = ["--exit-with-parent", "--retain=1h"];
const INSERT = "INSERT INTO sale VALUES (NULL)";
const LARGE = 2 ** 40;

const shopOn = ({ url }: NodeProcess): Database => connect(url).database("shop");

/** Inserts rows one by one, and returns the last index. */
async function insert(db: Database, count: number): Promise<number> {
  let index = 0;
  for (let i = 0; i < count; i++) ({ index } = await db.execute(INSERT));
  return index;
}

async function feedAfter(db: Database, after: number): Promise<string[]> {
  const changes = await Array.fromAsync(db.changes({ after, follow: false }));
  return changes.map((change) => change.op === "reset" ? change.reason : change.op);
}

async function run(node: NodeProcess, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await walraft([...args, "--url", node.url]);
  strictEqual(code, 0, stderr);
  return stdout + stderr;
}

/** Restores the source, checks the old positions, and returns a position in the new log. */
async function restore(
  node: NodeProcess,
  source: string,
  old: readonly number[],
  ...flags: string[]
): Promise<number> {
  await run(node, "restore", "--all", source, ...flags);
  const db = shopOn(node);
  const position = await insert(db, 30);
  await insert(db, 30);
  for (const each of old) deepStrictEqual(await feedAfter(db, each), ["replaced"]);
  strictEqual((await feedAfter(db, position)).length, 30);
  strictEqual((await feedAfter(db, 0)).length, 90);
  return position;
}

async function useProtocols(node: NodeProcess, wirePort: number): Promise<void> {
  const mysql = await PacketClient.connect(node.protocolPort);
  await mysql.logIn("root");
  await mysql.run("USE shop", "BEGIN", INSERT, "COMMIT");
  mysql.close();
  const wire = await WireClient.connect(wirePort);
  await wire.expect("database", { kind: "open", name: "shop", flags: 0, vfs: "volatile" });
  await wire.run(INSERT);
  wire.close();
  ok((await shopOn(node).query("SELECT 1")).index > LARGE);
  let baton = null;
  for (const sql of ["BEGIN", INSERT, "COMMIT"]) {
    const requests = [{ type: "execute", stmt: { sql } }];
    const { body } = await node.request("POST", "/v1/databases/shop/v2/pipeline", { baton, requests });
    strictEqual(body.results[0].type, "ok", JSON.stringify(body));
    baton = body.baton;
  }
}

Deno.test("restore --all makes earlier positions cause a reset, however far the new log grows", async (test) => {
  await using lost = await ProcessCluster.empty(OPTIONS);
  const [archive, backup] = [`${lost.directory}/archive`, `${lost.directory}/backup`];
  const original = lost.addNode();
  original.extra.push("--archive", archive);
  original.start();
  await lost.ready();
  await shopOn(original).execute("CREATE TABLE sale (id INTEGER PRIMARY KEY)");
  await shopOn(original).consumers.create("search");
  await connect(original.url).database("stock").execute("CREATE TABLE item (a)");
  const positions = [await insert(shopOn(original), 30)];
  await connect(original.url).setQuota("shop", { sizeBytes: 4096 * 100 });

  await test.step("a backup of one database names the settings that it omits", async () => {
    const printed = await run(original, "backup", "shop", `${lost.directory}/shop.db`);
    match(printed, /omits its consumers \(search\) and its quota/);
  });
  await test.step("a cluster keeps its indexes when it restores its own backup", async () => {
    await run(original, "backup", "--all", backup);
    await run(original, "restore", "--all", backup, "--replace");
    ok((await shopOn(original).query("SELECT 1")).index < 1_000);
    deepStrictEqual(await feedAfter(shopOn(original), positions[0]!), ["replaced"]);
  });
  await original.stop();

  await test.step("from a backup, through a follower; every protocol works afterward", async () => {
    await using cluster = await ProcessCluster.empty(OPTIONS);
    const wirePort = freePorts(1);
    const [leader, follower] = [cluster.addNode(), cluster.addNode()];
    leader.listen("mysql");
    leader.extra.push("--listen", `dqlite=127.0.0.1:${wirePort}`);
    for (const node of cluster.nodes) node.start();
    await cluster.ready();
    const position = await restore(follower, backup, positions);
    positions.push(position);
    deepStrictEqual((await shopOn(follower).consumers.list()).map(({ name }) => name), ["search"]);
    await useProtocols(leader, wirePort);
    strictEqual((await feedAfter(shopOn(follower), position)).length, 33);
    match(await run(follower, "diff", `shop@${position}`), /\b33\b/);
  });
  for (const source of [backup, archive]) {
    await test.step(`again from the ${source === backup ? "backup" : "archive"}, after a client's write`, async () => {
      await using cluster = await ProcessCluster.start(1, OPTIONS);
      await cluster.nodes[0]!.execute("CREATE TABLE early (a)");
      positions.push(await restore(cluster.nodes[0]!, source, positions));
    });
  }
  await test.step("from the archive, if only the second run has --replace", async () => {
    await using cluster = await ProcessCluster.start(1, OPTIONS);
    const node = cluster.nodes[0]!;
    const stock = connect(node.url).database("stock");
    for (const table of ["a", "b"]) await stock.execute(`CREATE TABLE ${table} (a)`);
    const { stderr } = await walraft(["restore", "--all", archive, "--url", node.url]);
    match(stderr, /would discard the history of stock[^]*Not restored: stock\./);
    await restore(node, archive, positions, "--replace");
  });
});
