/** Tests the promises of `docs/failover.md` while nodes are restarted and leaders are killed. */
import { deepStrictEqual } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { eventually, type NodeProcess, ProcessCluster } from "../cluster/process_cluster.ts";
import { isRotating } from "../support/rotation.ts";
import { hasProgram } from "./foreign_programs.ts";
import { startProxy } from "./haproxy.ts";
import { type Driver, installDrivers, OWN_CLIENTS, type Ports, type TestClient } from "./restarts/clients.ts";
import { SCHEMA, Workload } from "./restarts/workload.ts";

/** Each round begins with a rolling restart, in which the short version restarts only the leader. */
const [ROUNDS, KILLS_PER_ROUND] = isRotating ? [1, 1] : [10, 2];

interface Setup {
  readonly cluster: ProcessCluster;
  readonly proxy: Ports;
  readonly drivers: readonly Driver[];
}

interface Plan {
  readonly name: string;
  readonly open: (database: string) => TestClient;
  readonly errorCountMax: number;
  /** Whether the client can reach only the node that stops. */
  readonly needsVictim?: boolean;
}

function plansFor(
  { cluster, proxy, drivers }: Setup,
  victim: NodeProcess,
  follower: NodeProcess,
  isCrash: boolean,
): Plan[] {
  const urls = cluster.nodes.map(({ url }) => url);
  const plans = Object.entries(OWN_CLIENTS)
    .map(([name, open]): Plan => ({ name, open: (database) => open(urls, database), errorCountMax: 0 }));
  const portsOf = (node: NodeProcess): Ports => ({ httpPort: node.httpPort, mysqlPort: node.protocolPort });
  for (const { name, isBound, open } of drivers) {
    const through = (route: string, ports: Ports, mayFail: boolean): Plan => ({
      name: `${name}_${route}`,
      open: (database) => open(ports, database),
      errorCountMax: mayFail ? 1 : 0,
    });
    plans.push(through("follower", portsOf(follower), isCrash), through("proxy", proxy, isCrash || isBound));
    if (isBound) plans.push({ ...through("victim", portsOf(victim), true), needsVictim: true });
  }
  return plans;
}

/** Waits until every workload has run a new transfer and a new insert. */
function progress(workloads: readonly Workload[]): Promise<void> {
  const counts = workloads.map(({ outcomes }) => outcomes.length + 3);
  const isReached = (): boolean => workloads.every(({ outcomes }, at) => outcomes.length >= counts[at]!);
  return eventually("every client makes progress", () => Promise.resolve(isReached()));
}

/** Stops or kills a node under load, starts it again, and verifies every client's outcomes. */
async function interrupt(setup: Setup, victim: NodeProcess, isCrash: boolean, suffix: string): Promise<void> {
  const { cluster } = setup;
  const follower = (await cluster.followers()).find((node) => node !== victim)!;
  const plans = plansFor(setup, victim, follower, isCrash);
  const databases = plans.map(({ name }) => connect(follower.url).database(`${name}_${suffix}`));
  await Promise.all(databases.map((db) => db.batch(SCHEMA)));
  let restarted = Promise.resolve();
  const workloads = plans.map(({ open, needsVictim }, at) => {
    const db = databases[at]!;
    return new Workload(open(db.name), db, () => needsVictim ? restarted : cluster.leader());
  });
  try {
    await progress(workloads);
    await (restarted = (async () => {
      await (isCrash ? victim.kill() : victim.stop());
      await progress(workloads.filter((_, at) => !plans[at]!.needsVictim));
      victim.start();
      await cluster.ready();
    })());
    await progress(workloads);
  } finally {
    await Promise.all(workloads.map((each) => each.stop()));
  }
  const results = await Promise.allSettled(
    workloads.map((each, at) => each.verify(plans[at]!.errorCountMax, isCrash)),
  );
  const [outcomes, errors] = [
    workloads.flatMap((each) => each.outcomes),
    workloads.flatMap((each) => each.errors),
  ];
  console.log(`${outcomes.length} operations, ${errors.length} errors`);
  deepStrictEqual(results.flatMap((each) => each.status === "rejected" ? [String(each.reason)] : []), []);
}

Deno.test({
  name: "clients continue through rolling restarts and leader kills",
  // CI installs HAProxy, so a missing HAProxy fails the test in CI instead of skipping it.
  ignore: !await hasProgram("haproxy", "haproxy"),
  async fn(test) {
    const drivers = await installDrivers();
    // Without a memory budget, each new leader on a busy machine would spend its CPU time on starting executors.
    await using cluster = await ProcessCluster.serving("mysql", 3, ["--shutdown-delay=5s", "--memory=1GiB"]);
    await using proxy = await startProxy(cluster);
    const setup = { cluster, proxy, drivers };
    let count = 0;
    const step = (victim: NodeProcess, isCrash: boolean): Promise<boolean> =>
      test.step(`${++count}: ${isCrash ? "kill" : "restart"} ${victim.name}`, () =>
        interrupt(setup, victim, isCrash, `${count}`));
    for (let round = 0; round < ROUNDS; round++) {
      for (const node of isRotating ? [await cluster.leader()] : cluster.nodes) await step(node, false);
      for (let kill = 0; kill < KILLS_PER_ROUND; kill++) await step(await cluster.leader(), true);
    }
  },
});
