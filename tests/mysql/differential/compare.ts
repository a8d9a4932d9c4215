/** Sets up the servers for a run of the differential tester, and formats its report. */
import type { InlineOptions } from "../../dqlite/wire_node.ts";
import { withServer } from "../with_server.ts";
import { Connection, type Product, startReference, startRelease } from "./servers.ts";
import { Tester } from "./tester.ts";
import { describe } from "./verdict.ts";

export interface Options {
  readonly seeds: readonly number[];
  /** The number of statements per seed. */
  readonly statements: number;
  /** The number of additional queries on declared collations per seed. Defaults to a fifth of `statements`. */
  readonly orders?: number | undefined;
  /** The number of expressions per seed to run in a view, trigger, generated column and check. */
  readonly placements?: number | undefined;
  readonly shrinksMax: number;
  /** Chooses between the main thread and the executors. By default, the node decides. */
  readonly inline?: InlineOptions;
  /**
   * The loopback ports of running reference servers. If a port is omitted, that server is started from the
   * PATH.
   */
  readonly mysqlPort?: number | undefined;
  readonly mariadbPort?: number | undefined;
  /** A checkout of an older release. */
  readonly release?: string | undefined;
}

/** Runs the tester and passes its report to `print`, even if an error interrupts the run. */
export async function compare(options: Options, print: (report: string) => void): Promise<Tester["counts"]> {
  await using stack = new AsyncDisposableStack();
  // The name is unique so that concurrent runs can share the reference servers.
  const database = `diff_${crypto.randomUUID().slice(0, 8)}`;
  const open = async (product: Product, port: number): Promise<Connection> => {
    const connection = stack.use(await Connection.open(product, port, database));
    stack.defer(() => connection.run(`DROP DATABASE ${database}`));
    const version = describe({ result: await connection.query("SELECT VERSION()") });
    if (!version.includes(product === "MySQL" ? '"8.' : product)) {
      throw new Error(`Expected ${product} on port ${port}, but the server's version is ${version}`);
    }
    return connection;
  };
  const mysql = await open("MySQL", options.mysqlPort ?? await startReference("MySQL", stack));
  const mariadb = await open("MariaDB", options.mariadbPort ?? await startReference("MariaDB", stack));
  const release = options.release === undefined
    ? undefined
    : await open("walraft", await startRelease(options.release, stack));
  let counts: Tester["counts"] | undefined;
  const use = async (port: number): Promise<void> => {
    using walraft = await Connection.open("walraft", port, database);
    const tester = new Tester({ walraft, mysql, mariadb, release }, options.shrinksMax);
    counts = tester.counts;
    try {
      for (const seed of options.seeds) {
        await tester.run(seed, options.statements);
        await tester.runOrders(seed, options.orders ?? options.statements / 5);
      }
      for (const seed of options.seeds) await tester.runPlacements(seed, options.placements ?? 0);
    } finally {
      print(reportOf(tester));
    }
  };
  await withServer(undefined, use, undefined, undefined, { inline: options.inline ?? {} });
  return counts!;
}

export function reportOf({ counts, total, groups, reasons }: Tester): string {
  const share = (count: number): string => `${count} (${(100 * count / Math.max(total, 1)).toFixed(2)}%)`;
  const ungrouped = counts.failed - groups.reduce((sum, { count }) => sum + count, 0);
  return [
    ...groups.toSorted((a, b) => b.count - a.count).map(({ count, reason, script }) =>
      `-- ${count} × ${reason}\n${script}\n`
    ),
    ...(ungrouped === 0 ? [] : [`${ungrouped} more failures were not shrunk; raise --shrink to see them.`]),
    ...[...reasons].sort((a, b) => b[1] - a[1]).map(([reason, count]) => `${count} × ${reason}`),
    `${counts.discarded} generated statements were discarded because they are invalid or plan-dependent in MySQL.`,
    `${total} statements: ${share(counts.equal)} equal, ${share(counts.unsupported)} unsupported, ` +
    `${share(counts.documented)} documented-different, ${share(counts.failed)} failed`,
  ].join("\n");
}
