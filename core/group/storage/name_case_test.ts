/** Databases whose names differ only in case, on disks that do and do not distinguish case. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { RollbackCluster } from "../../../tests/support/rollback_cluster.ts";
import { verifyData } from "../../node/start/verify_data.ts";

const FOLDING = { foldsCase: true, logBytesMax: 2 * 1024 * 1024 };

async function create(cluster: RollbackCluster, name: string, value: number): Promise<number> {
  return (await cluster.execute(`CREATE TABLE t AS SELECT ${value} AS a`, name)).index;
}

/** Truncates the log and restarts the node, so that only the files have the data. */
async function expectInFiles(cluster: RollbackCluster, contents: Record<string, number[]>): Promise<void> {
  await cluster.expect(contents);
  await cluster.fillLog();
  await cluster.stop(1);
  const findings = await verifyData(cluster.member(1).disk);
  deepStrictEqual(findings.filter(({ state }) => state === "damaged"), []);
  await cluster.boot(1);
  await cluster.expect(contents);
}

Deno.test("names that differ only in case get separate files, even in the same checkpoint round", async () => {
  const cluster = await RollbackCluster.start(1, { ...FOLDING, retainMs: 0 });
  const main = await create(cluster, "Main", 3) - 1;
  await cluster.checkpointAll("Main");
  await create(cluster, "Shop", 4);
  await create(cluster, "shop", 5);
  // Stopping the node checkpoints both databases in one round.
  await cluster.stop(1);
  deepStrictEqual(cluster.files(1).length, 4);
  await cluster.boot(1);
  await expectInFiles(cluster, { main: [1, 2], Main: [3], Shop: [4], shop: [5] });
  ok(cluster.files(1).includes(`Main~${main}.db`));

  await cluster.finish(cluster.node(1).dropDatabase("main", 10_000));
  await expectInFiles(cluster, { Main: [3], Shop: [4], shop: [5] });
  ok(cluster.files(1).includes("Main.db"));
  await cluster.close();
});

Deno.test("a rollback may change only the case of a name whose files have an id", async () => {
  const cluster = await RollbackCluster.start(1, FOLDING);
  await cluster.finish(cluster.node(1).branch("main", { name: "Main", timeoutMs: 10_000 }));
  const index = await cluster.insert(3, "Main");
  await cluster.checkpointAll("Main");
  await cluster.rollBack({ target: { index }, keepAs: "MAIN" }, 1, "Main");
  await cluster.insert(4, "MAIN");
  await expectInFiles(cluster, { main: [1, 2], Main: [1, 2, 3], MAIN: [1, 2, 3, 4] });
  await cluster.close();
});

Deno.test("files left by a failed first checkpoint do not endanger a database with another spelling", async () => {
  const cluster = await RollbackCluster.start(1, FOLDING);
  const id = await create(cluster, "Main", 3) - 1;
  await create(cluster, "shop", 4);
  for (const file of ["Shop.db", `MAIN~${id}.db`]) {
    cluster.member(1).disk.putFile(`db/${file}`, Uint8Array.of(0));
  }
  await expectInFiles(cluster, { main: [1, 2], Main: [3], shop: [4] });
  await cluster.close();
});

Deno.test("a snapshot distinguishes names that differ only in case", async () => {
  const cluster = await RollbackCluster.start(3, FOLDING);
  await create(cluster, "Shop", 3);
  await cluster.checkpointAll("Shop");
  cluster.crash(3);
  await cluster.finish(cluster.node(1).dropDatabase("Shop", 10_000));
  await create(cluster, "shop", 4);
  await create(cluster, "Main", 5);
  await cluster.fillLog();
  await cluster.boot(3);
  const contents = { main: [1, 2], Main: [5], shop: [4] };
  await cluster.expect(contents);
  ok(cluster.events.some(({ name }) => name === "snapshot_installed"));
  await cluster.stop(3);
  await cluster.boot(3);
  await cluster.expect(contents);
  await cluster.close();
});

Deno.test("a case-sensitive directory that has plain files for both spellings keeps them", async () => {
  const cluster = await RollbackCluster.start(1, { ...FOLDING, foldsCase: false });
  await create(cluster, "Main", 3);
  await cluster.checkpointAll("Main");
  await cluster.stop(1);
  const { disk } = cluster.member(1);
  for (const file of disk.list("db")) {
    if (file.includes("~")) disk.rename(`db/${file}`, `db/${file.replace(/~\d+/, "")}`);
  }
  await cluster.boot(1);
  await cluster.expect({ main: [1, 2], Main: [3] });
  await cluster.insert(4, "Main");
  await expectInFiles(cluster, { main: [1, 2], Main: [3, 4] });
  deepStrictEqual(cluster.files(1), ["Main.db", "filler.db", "main.db"]);
  await cluster.close();
});
