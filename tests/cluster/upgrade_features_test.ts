/**
 * Tests a rolling upgrade from the last release. Before the upgrade, the release's CLI and client create
 * modules, jobs, branches and an archive.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { archived, storeAt, temporaryDirectory } from "../archive/restore_command.ts";
import { LAST_RELEASE, type Release, testReleases } from "./older_program.ts";
import { eventually, PRESENT_PROGRAM, ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

const MODULE = `import { procedures, sql } from "walraft/procedures";
export default procedures({
  buy(db, input) {
    db.run(sql\`INSERT INTO sale (id, details) VALUES (\${input.id}, \${input.details.bytes})\`);
    db.jobs.add("mail.receipt", input);
    db.cache.set("last", input);
    return input;
  },
  tick: (db) => void db.run("INSERT INTO tick DEFAULT VALUES"),
}, {
  migrations: ["CREATE TABLE sale (id INTEGER PRIMARY KEY, details, receipts DEFAULT 0); CREATE TABLE tick (a)"],
  timers: { tick: { every: "1s" } },
});`;
const SALES = "SELECT count(*) AS sales, total(receipts = 1) AS mailed FROM sale";
/** Number of sales between two steps of the upgrade. */
const SALES_PER_STEP = 10;

// deno-lint-ignore no-explicit-any walraft/no-any -- the client's types belong to another version
type OlderClient = any;

testReleases(
  "modules, jobs, branches and the archive survive a rolling upgrade under load",
  [LAST_RELEASE],
  upgrade,
);

async function upgrade({ directory, program: older }: Release): Promise<void> {
  using work = temporaryDirectory();
  const archive = `${work.path}/archive`;
  const flags = [
    "--exit-with-parent",
    "--readers=1",
    "--retain=1h",
    "--archive",
    archive,
    "--archive-every=1s",
  ];
  await using cluster = await ProcessCluster.start(3, flags, older);
  const urls = cluster.nodes.map(({ url }) => url);
  const run = async (program: string, command: string, ...words: string[]) => {
    const { code, stdout, stderr } = await walraft([command, "--url", urls.join(), ...words], { program });
    equal(code, 0, stdout + stderr);
  };
  await Deno.writeTextFile(`${work.path}/orders.ts`, MODULE);
  await run(older, "deploy", `${work.path}/orders.ts`, "--database", "shop");

  const olderConnect = (await import(`${directory}/net/client/mod.ts`)).connect;
  const client: OlderClient = olderConnect(urls);
  const shop = client.database("shop");
  const load = startLoad(shop);
  const copies = new Map<string, unknown>();
  const branch = async (name: string, through = urls) => {
    await olderConnect(through).database("shop").branch(name);
    const database = client.database(name);
    await database.execute("DELETE FROM sale WHERE id = 1");
    await database.execute(`CALL modules.remove('{"name":"orders"}')`);
    copies.set(name, await database.first(SALES));
  };
  try {
    await load.step();
    await branch("before");
    await branch("rolled-back");
    await client.database("rolled-back").rollback({ to: "before", keepAs: "kept" });
    copies.set("kept", copies.get("rolled-back")).set("rolled-back", copies.get("before")).delete("before");
    await archived(connect(urls), storeAt(archive));
    for (const [i, node] of cluster.nodes.entries()) {
      await node.stop();
      node.program = PRESENT_PROGRAM;
      node.start();
      await cluster.ready();
      // In a mixed-version cluster, each version must be able to continue an archive that the other version
      // wrote.
      for (const leader of new Set([node, cluster.nodes[2]!])) {
        const { body: { node_id: to } } = await leader.request("GET", "/v1/cluster");
        await eventually(
          "the transfer succeeds",
          async () => (await leader.request("POST", "/v1/cluster/transfer", { to })).status === 200,
        );
        await load.step();
        await branch(`during-${i}-${leader.name}`, [leader.url]);
        await archived(connect(urls), storeAt(archive));
      }
    }
    await load.step();
  } finally {
    await load.stop();
  }
  const expected = { sales: load.count(), mailed: load.count() };
  deepEqual(await shop.first(SALES), expected);
  const ticks = async () => (await shop.first("SELECT count(*) AS n FROM tick")).n;
  const ticksBefore = await ticks();
  await eventually("the timer runs", async () => await ticks() > ticksBefore);

  await archived(connect(urls), storeAt(archive));
  await run(PRESENT_PROGRAM, "restore", "restored", `${archive}/shop`);
  await run(older, "restore", "restored-by-release", `${archive}/shop`);
  await run(PRESENT_PROGRAM, "restore", "restored-copy", `${archive}/kept`);
  copies.set("restored", expected).set("restored-by-release", expected).set(
    "restored-copy",
    copies.get("kept"),
  );
  for (const [name, rows] of copies) deepEqual(await client.database(name).first(SALES), rows, name);
  const status = await walraft(["status", "--url", urls.join()]);
  ok(status.code === 0 && !/trouble/i.test(status.stdout), status.stdout);
}

/** Calls the module and processes its jobs until stopped. */
function startLoad(shop: OlderClient) {
  const [selling, working] = [new AbortController(), new AbortController()];
  let count = 0;
  const seller = (async () => {
    while (!selling.signal.aborted) {
      const input = { id: count + 1, details: { bytes: new Uint8Array([1, 2]), big: 2n ** 60n } };
      deepEqual(await shop.module("orders").buy(input), input);
      deepEqual(await shop.cache.get("last"), input);
      count++;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  })();
  const worker = shop.jobs("mail.*", { signal: working.signal }).each((job: OlderClient) =>
    job.done((tx: OlderClient) =>
      tx.execute("UPDATE sale SET receipts = receipts + 1 WHERE id = ?", [job.data.id])
    )
  );
  const failure = Promise.all([seller, worker]);
  return {
    count: () => count,
    async step() {
      const target = count + SALES_PER_STEP;
      await Promise.race([failure, eventually("more sales succeed", () => Promise.resolve(count >= target))]);
    },
    async stop() {
      selling.abort();
      try {
        await seller;
        await eventually("all jobs are done", async () => (await shop.jobs.list()).length === 0);
      } finally {
        working.abort();
      }
      await failure;
    },
  };
}
