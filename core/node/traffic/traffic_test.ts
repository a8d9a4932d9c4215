import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import type { CallSeries, TrafficReport } from "../../service/cluster.ts";
import { Traffic, type TrafficDeps } from "./traffic.ts";

const OPTIONS = { format: "json", rowShape: "arrays", timeoutMs: 5_000 } as const;

async function withCluster(body: (cluster: NodeCluster) => Promise<void>): Promise<void> {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (name TEXT)"));
  await cluster.advance(11_000);
  await body(cluster);
  await cluster.close();
}

const report = (cluster: NodeCluster, id: number): Promise<TrafficReport> =>
  cluster.finish(cluster.node(id).traffic());

/** Returns the number of calls in the last two steps. */
function callsIn({ rates }: CallSeries, stepMs: number): number {
  return Math.round(rates.slice(-2).reduce<number>((sum, rate) => sum + (rate ?? 0), 0) * stepMs / 1_000);
}

Deno.test("Node.traffic() counts each call on the node that received it from the client", async () => {
  await withCluster(async (cluster) => {
    // Node 2 forwards its writes to the leader.
    for (let count = 0; count < 3; count++) {
      await cluster.finish(cluster.write(2, "INSERT INTO t VALUES (1)"));
    }
    for (let count = 0; count < 5; count++) await cluster.rows(3, "SELECT * FROM t");
    const transaction = await cluster.finish(
      cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 5_000 }),
    );
    const statement = { sql: "INSERT INTO t VALUES (2)", parameters: [] };
    for (let count = 0; count < 4; count++) {
      await cluster.finish(transaction.run(statement, { ...OPTIONS, needsWriter: true }));
    }
    await cluster.finish(transaction.commit(5_000));
    await cluster.advance(5_000);
    const { members, databases, unreachable, stepMs } = await report(cluster, 3);
    const counts = members.map((
      { id, reads, writes },
    ) => [id, callsIn(reads, stepMs), callsIn(writes, stepMs)]);
    deepStrictEqual(counts, [[1, 0, 1], [2, 0, 3], [3, 5, 0]]);
    deepStrictEqual([databases.map(({ name }) => name), unreachable], [["main"], []]);
    const [leader] = members;
    ok((leader?.writes.medianMs.at(-1) ?? 0) > 0 && (leader?.dataBytes ?? 0) > 4_096);
  });
});

Deno.test("Node.traffic() lists unreachable nodes", async () => {
  await withCluster(async (cluster) => {
    cluster.crash(3);
    const { members, unreachable } = await report(cluster, 1);
    deepStrictEqual([members.map(({ id }) => id), unreachable], [[1, 2], [3]]);
  });
});

Deno.test("Traffic keeps 15 minutes of history, with a gap where the machine slept", async () => {
  const clock = new ManualClock();
  const parts = { clock, log: { bytes: 0 }, disk: { freeBytes: () => Infinity } };
  const store = { find: () => ({}), *visible() {} };
  const options = { ...parts, store, known: { isSpare: false }, reads: { age: { ms: 3 } } };
  const traffic = new Traffic({ ...options, tickMs: 100 } as unknown as TrafficDeps);
  const pass = (ms: number): void => {
    clock.advance(ms);
    traffic.tick();
  };
  for (let step = 0; step < 200; step++) {
    traffic.countRead("main", traffic.startRead());
    pass(5_000);
  }
  deepStrictEqual((await traffic.here()).reads.rates, Array(180).fill(0.2));
  pass(15_000);
  deepStrictEqual((await traffic.here()).reads.rates.slice(-4), [0.2, null, null, 0]);
  strictEqual((await traffic.here()).reads.rates.length, 180);
});
