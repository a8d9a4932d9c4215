/**
 * Measures what a second cluster adds. All nodes share this machine's cores, so the total rate cannot grow unless
 * something else limits it. `fleet_bench.ts` runs these measurements.
 */
import type { Client } from "../../net/client/mod.ts";
import { STABLE_LEADER } from "../../tests/cluster/process_cluster.ts";
import { ProcessFleet } from "../../tests/cluster/process_fleet.ts";
import { walraft } from "../../tests/cluster/run_walraft.ts";
import { DistantCluster } from "../support/distant_cluster.ts";
import { cpuMs } from "../support/usage.ts";
import { figureRow, relativeCpuRow, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";

/** Each tenant has one connection, so that its writes are batched equally in one cluster and in two. */
const TENANTS = ["left", "right"].flatMap((half) => Array.from({ length: 8 }, (_, at) => `${half}-${at}`));
/** The limit is so low that two cores can saturate the links of both clusters. */
const LINK_MBITS = 2;
/** The two layouts alternate this many times. */
const ROUNDS = 3;

/** Runs the command in its own process, so that it does not delay the load generator. */
export async function runMove(fleet: ProcessFleet, pattern: string, to: string): Promise<void> {
  const { code, stdout, stderr } = await walraft(["move", pattern, "--to", to], {
    env: fleet.environmentOf("a"),
  });
  if (code !== 0) throw new Error(`Cannot move ${pattern}: ${stdout}${stderr}`);
}

async function createTenants(client: Client): Promise<void> {
  for (const name of TENANTS) {
    await client.database(name).execute("CREATE TABLE t (id INTEGER PRIMARY KEY, body)");
  }
}

/** Returns the number of writes. */
async function writeWhile(client: Client, hasMore: (count: number) => boolean): Promise<number> {
  const counts = await Promise.all(TENANTS.map(async (name) => {
    let count = 0;
    for (; hasMore(count); count++) {
      await client.database(name).execute("INSERT INTO t (body) VALUES (randomblob(1000))");
    }
    return count;
  }));
  return counts.reduce((sum, count) => sum + count);
}

/** Returns the mean of a measurement with all tenants in one cluster, and with half of them in the other. */
async function alternate(fleet: ProcessFleet, rounds: number, measure: () => Promise<number>) {
  const sums = { one: 0, two: 0 };
  for (let round = 0; round < rounds; round++) {
    for (const [layout, to] of [["two", "b"], ["one", "a"]] as const) {
      await runMove(fleet, "right-*", to);
      sums[layout] += await measure() / rounds;
    }
  }
  return sums;
}

export async function cpuRows(fleet: ProcessFleet, { smoke }: ScenarioOptions): Promise<ScenarioRow[]> {
  const client = fleet.client("a");
  await createTenants(client);
  const processIds = ["a", "b"].flatMap((name) =>
    fleet.cluster(name).nodes.map(({ processId }) => processId)
  );
  const used = (): number[] => processIds.map((id) => cpuMs([id]) ?? NaN);
  const work = (each: number): Promise<number> => writeWhile(client, (count) => count < (smoke ? 10 : each));
  // Both leaders warm up with all tenants, or the second one would still be compiling while it is measured.
  for (const to of ["b", "a"]) {
    await runMove(fleet, "*-*", to);
    await work(1_000);
  }
  const { one, two } = await alternate(fleet, smoke ? 1 : ROUNDS, async () => {
    await work(100);
    const before = used();
    const writes = await work(200);
    return used().reduce((most, ms, at) => Math.max(most, ms - before[at]!), 0) * 1_000 / writes;
  });
  return [relativeCpuRow("busiest node's CPU time per write, two clusters against one", two, one, 0.6)];
}

/** Nearly all bytes leave a cluster's leader, so one limit for each cluster models that node's link. */
export async function linkRows({ seconds, smoke }: ScenarioOptions): Promise<ScenarioRow[]> {
  await using fleet = new ProcessFleet();
  const flags = [STABLE_LEADER, "--fleet", fleet.store];
  await using a = await DistantCluster.start(0, flags);
  await using b = await DistantCluster.start(0, flags);
  for (const [name, { processes }] of Object.entries({ a, b })) {
    fleet.use(name, processes);
    await fleet.client(name).dropDatabase("main");
    await fleet.ok(name, "fleet", name === "a" ? "init" : "join", name);
  }
  const client = fleet.client("a");
  await createTenants(client);
  const writeFor = async (ms: number): Promise<number> => {
    const startMs = performance.now();
    return await writeWhile(client, () => performance.now() - startMs < ms) * 1_000 /
      (performance.now() - startMs);
  };
  const limit = (bitsPerSecond: number): void =>
    [a, b].forEach(({ bandwidth }) => bandwidth.bitsPerSecond = bitsPerSecond);
  const { one, two } = await alternate(fleet, smoke ? 1 : ROUNDS, async () => {
    limit(LINK_MBITS * 1e6);
    // The nodes need a while to detect the slow link and to start sending page patches.
    await writeFor(3_000 * seconds);
    const rate = await writeFor(3_000 * seconds);
    limit(Infinity);
    return rate;
  });
  const title = `writes per second with links of ${LINK_MBITS} Mbit/s`;
  return [
    figureRow(`${title}, one cluster`, one),
    figureRow(`${title}, two clusters`, two, 1.8 * one, "at least"),
  ];
}
