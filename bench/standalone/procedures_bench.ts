/**
 * Compares three ways to run a read-modify-write transaction: a procedure, an interactive transaction and a
 * batch. Unlike the other two, a batch cannot make decisions based on the data that it reads. The transaction
 * is a purchase, which reads an item's stock, decrements the stock and records the sale.
 *
 *     deno run -A bench/standalone/procedures_bench.ts [--seconds 3] [--rounds 5] [--clients 1,32]
 */
import { parseArgs } from "node:util";
import { fileURLToPath } from "node:url";
import { connect, type Database, sql } from "../../net/client/mod.ts";
import { bundleModule } from "../../net/cli/procedures/bundle_module.ts";
import type { NodeProcess } from "../../tests/cluster/process_cluster.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { processSeconds } from "../support/process_memory.ts";
import { markdownTable } from "../support/report.ts";
import type shop from "../modules/shop_module.ts";
import { WARM_UP_SECONDS_MAX, warmUp } from "../support/warm_up.ts";

const ITEMS = 1_000;

type Way = "procedure" | "transaction" | "batch";

/** The measured cost of one of the three methods. */
interface Cost {
  readonly perSecond: number;
  /** CPU time per purchase across all nodes. */
  readonly cpuMs: number;
}

const WAYS: { readonly [way in Way]: (db: Database, item: number) => Promise<unknown> } = {
  procedure: (db, item) => db.module<typeof shop>("shop").buy({ item }),
  transaction: (db, item) =>
    db.transaction(async (tx) => {
      const { rows: [found] } = await tx.query<{ stock: number }>(
        sql`SELECT stock FROM item WHERE id = ${item}`,
      );
      if (!found?.stock) throw new Error("Sold out");
      await tx.run(sql`UPDATE item SET stock = stock - 1 WHERE id = ${item}`);
      await tx.run(sql`INSERT INTO sale (item) VALUES (${item})`);
    }),
  batch: (db, item) =>
    db.batch([
      sql`UPDATE item SET stock = stock - 1 WHERE id = ${item}`,
      sql`INSERT INTO sale (item) VALUES (${item})`,
    ]),
};

/**
 * Returns the costs per round. Each round measures the three methods in turn.
 * @param flags extra node options
 */
export async function benchProcedures(
  clients: number,
  rounds: number,
  seconds: number,
  flags: readonly string[] = [],
): Promise<readonly { readonly [way in Way]: Cost }[]> {
  await using cluster = await BenchCluster.start(3, ["--log-level", "error", ...flags]);
  const [node] = cluster.nodes as [NodeProcess];
  const db = connect(node.url, { database: "main" });
  const module = {
    name: "shop",
    ...await bundleModule(fileURLToPath(new URL("../modules/shop_module.ts", import.meta.url))),
  };
  await db.execute("CALL modules.deploy(?)", [JSON.stringify(module)]);
  await db.execute(
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) INSERT INTO item SELECT i, 1e9 FROM n",
    [ITEMS],
  );
  const cpu = () => cluster.nodes.reduce((sum, { processId }) => sum + processSeconds(processId), 0);
  const measure = async (way: Way, forMs: number): Promise<Cost> => {
    const [cpuBefore, beganMs] = [cpu(), performance.now()];
    let count = 0;
    await Promise.all(Array.from({ length: clients }, async () => {
      do await WAYS[way](db, 1 + count++ % ITEMS); while (performance.now() - beganMs < forMs);
    }));
    const passed = (performance.now() - beganMs) / 1_000;
    return { perSecond: count / passed, cpuMs: (cpu() - cpuBefore) * 1_000 / count };
  };
  const ways = Object.keys(WAYS) as Way[];
  const rateOf = async (way: Way, seconds: number) => (await measure(way, seconds * 1_000)).perSecond;
  await warmUp(ways, rateOf, seconds < 1 ? seconds / 2 : WARM_UP_SECONDS_MAX);
  const results = [];
  for (let round = 0; round < rounds; round++) {
    const costs: [Way, Cost][] = [];
    for (const way of ways) costs.push([way, await measure(way, seconds * 1_000)]);
    results.push(Object.fromEntries(costs) as { [way in Way]: Cost });
  }
  return results;
}

function median(numbers: readonly number[]): number {
  return numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length / 2)] ?? NaN;
}

if (import.meta.main) {
  const { values } = parseArgs({
    args: Deno.args,
    options: {
      seconds: { type: "string", default: "3" },
      rounds: { type: "string", default: "5" },
      clients: { type: "string", default: "1,32" },
    },
  });
  const rows: string[][] = [];
  for (const clients of values.clients.split(",").map(Number)) {
    const rounds = await benchProcedures(clients, Number(values.rounds), Number(values.seconds));
    for (const way of Object.keys(WAYS) as Way[]) {
      const of = (number: (cost: Cost) => number) => median(rounds.map((round) => number(round[way])));
      const shares = rounds.map((round) => 100 * round[way].cpuMs / round.transaction.cpuMs);
      rows.push([
        ...[way, String(clients), of(({ perSecond }) => perSecond).toFixed(0)],
        ...[of(({ cpuMs }) => cpuMs).toFixed(2), `${median(shares).toFixed(0)} %`],
      ]);
    }
  }
  const head = ["method", "clients", "purchases/s", "CPU ms of all nodes", "CPU vs. transaction"];
  console.log(markdownTable(head, rows, 1));
}
