/** Databases whose names differ only in case, on disks that do and do not distinguish case. */
import { deepStrictEqual, ok } from "node:assert/strict";
import { RollbackCluster } from "../../../tests/support/rollback_cluster.ts";
import { verifyData } from "../../node/start/verify_data.ts";

const FOLDING = { foldsCase: true, logBytesMax: 2 * 1024 * 1024 };

function create(bench: RollbackCluster, name: string, value: number): Promise<number> {
  return bench.write(`CREATE TABLE t AS SELECT ${value} AS a`, name);
}

/** Truncates the log and restarts the node, so that only the files have the data. */
async function expectInFiles(bench: RollbackCluster, contents: Record<string, number[]>): Promise<void> {
  await bench.expect(contents);
  await bench.fillLog();
  await bench.stop(1);
  const findings = await verifyData(bench.cluster.member(1).disk);
  deepStrictEqual(findings.filter(({ state }) => state === "damaged"), []);
  await bench.cluster.boot(1);
  await bench.expect(contents);
}

Deno.test("names that differ only in case get separate files, even in the same checkpoint round", async () => {
  const bench = await RollbackCluster.start(1, { ...FOLDING, retainMs: 0 });
  const main = await create(bench, "Main", 3) - 1;
  await bench.checkpoint("Main");
  await create(bench, "Shop", 4);
  await create(bench, "shop", 5);
  // Stopping the node checkpoints both databases in one round.
  await bench.stop(1);
  deepStrictEqual(bench.files(1).length, 4);
  await bench.cluster.boot(1);
  await expectInFiles(bench, { main: [1, 2], Main: [3], Shop: [4], shop: [5] });
  ok(bench.files(1).includes(`Main~${main}.db`));

  await bench.cluster.finish(bench.cluster.node(1).dropDatabase("main", 10_000));
  await expectInFiles(bench, { Main: [3], Shop: [4], shop: [5] });
  ok(bench.files(1).includes("Main.db"));
  await bench.cluster.close();
});

Deno.test("a rollback may change only the case of a name whose files have an id", async () => {
  const bench = await RollbackCluster.start(1, FOLDING);
  await bench.cluster.finish(bench.cluster.node(1).branch("main", { name: "Main", timeoutMs: 10_000 }));
  const index = await bench.insert(3, "Main");
  await bench.checkpoint("Main");
  await bench.rollBack({ target: { index }, keepAs: "MAIN" }, 1, "Main");
  await bench.insert(4, "MAIN");
  await expectInFiles(bench, { main: [1, 2], Main: [1, 2, 3], MAIN: [1, 2, 3, 4] });
  await bench.cluster.close();
});

Deno.test("files left by a failed first checkpoint do not endanger a database with another spelling", async () => {
  const bench = await RollbackCluster.start(1, FOLDING);
  const id = await create(bench, "Main", 3) - 1;
  await create(bench, "shop", 4);
  for (const file of ["Shop.db", `MAIN~${id}.db`]) {
    bench.cluster.member(1).disk.putFile(`db/${file}`, Uint8Array.of(0));
  }
  await expectInFiles(bench, { main: [1, 2], Main: [3], shop: [4] });
  await bench.cluster.close();
});

Deno.test("a snapshot distinguishes names that differ only in case", async () => {
  const bench = await RollbackCluster.start(3, FOLDING);
  await create(bench, "Shop", 3);
  await bench.checkpoint("Shop");
  bench.crash(3);
  await bench.cluster.finish(bench.cluster.node(1).dropDatabase("Shop", 10_000));
  await create(bench, "shop", 4);
  await create(bench, "Main", 5);
  await bench.fillLog();
  await bench.cluster.boot(3);
  const contents = { main: [1, 2], Main: [5], shop: [4] };
  await bench.expect(contents);
  ok(bench.cluster.events.some(({ name }) => name === "snapshot_installed"));
  await bench.stop(3);
  await bench.cluster.boot(3);
  await bench.expect(contents);
  await bench.cluster.close();
});

Deno.test("a case-sensitive directory that has plain files for both spellings keeps them", async () => {
  const bench = await RollbackCluster.start(1, { ...FOLDING, foldsCase: false });
  await create(bench, "Main", 3);
  await bench.checkpoint("Main");
  await bench.stop(1);
  const { disk } = bench.cluster.member(1);
  for (const file of disk.list("db")) {
    if (file.includes("~")) disk.rename(`db/${file}`, `db/${file.replace(/~\d+/, "")}`);
  }
  await bench.cluster.boot(1);
  await bench.expect({ main: [1, 2], Main: [3] });
  await bench.insert(4, "Main");
  await expectInFiles(bench, { main: [1, 2], Main: [3, 4] });
  deepStrictEqual(bench.files(1), ["Main.db", "filler.db", "main.db"]);
  await bench.cluster.close();
});
