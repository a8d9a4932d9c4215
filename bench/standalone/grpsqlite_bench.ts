/**
 * Measures transactions, cold reads and cached reads in a SQLite client. The client mounts a database from a
 * three-node cluster over gRPC.
 *
 *     deno run -A bench/standalone/grpsqlite_bench.ts [--smoke]
 *
 * The client comes from the test suite. For each gRPC call, the client waits while another thread makes the
 * call.
 */
import { RemoteSqlite } from "../../tests/grpsqlite/remote_sqlite.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { BenchCluster } from "../support/bench_cluster.ts";

const ROWS = 20_000;
const VERSION = 2;

/** Prints the median latency and the number of gRPC calls per statement. */
async function measure(name: string, mounted: RemoteSqlite, statements: readonly string[]): Promise<void> {
  const times: number[] = [];
  mounted.calls.length = 0;
  for (const sql of statements) {
    const startedMs = performance.now();
    await mounted.run(sql);
    times.push(performance.now() - startedMs);
  }
  const median = times.sort((a, b) => a - b)[Math.floor(times.length / 2)]!;
  const calls = mounted.calls.length / statements.length;
  console.log(`${name.padEnd(36)} ${median.toFixed(2).padStart(7)} ms ${calls.toFixed(1).padStart(5)} calls`);
}

async function measureMounted(count: number): Promise<void> {
  await using cluster = await BenchCluster.serving("pages");
  const random = new SeededRandom(1);
  for (const node of [await cluster.leader(), (await cluster.followers())[0]!]) {
    const where = node === await cluster.leader() ? "leader" : "follower";
    const options = { port: node.protocolPort, version: VERSION } as const;
    using writer = await RemoteSqlite.open(where, "rw", options);
    await writer.run(
      `CREATE TABLE t (id INTEGER PRIMARY KEY, text TEXT); WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c ` +
        `WHERE x < ${ROWS}) INSERT INTO t SELECT x, hex(randomblob(200)) FROM c`,
    );
    const insert = "INSERT INTO t (text) VALUES ('some text')";
    await measure(`transaction, ${where}`, writer, Array(count).fill(insert));
    await writer.close();
    using reader = await RemoteSqlite.open(where, "ro", options);
    const read = (id: number): string => `SELECT text FROM t WHERE id = ${id}`;
    const cold = Array.from({ length: count }, () => read(random.integer(1, ROWS)));
    await measure(`cold read, ${where}`, reader, cold);
    await measure(`cached read, ${where}`, reader, Array(count).fill(read(7)));
  }
}

await measureMounted(Deno.args.includes("--smoke") ? 5 : 300);
