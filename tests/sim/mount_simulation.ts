/** Two mounts compete for one database, while they and the cluster's nodes crash, pause and lose their network. */
import { ok } from "node:assert/strict";
import { SeededRandom } from "../support/seeded_random.ts";
import { DirectoryHost, DirectoryLedger } from "./directory_host.ts";
import { Ledger, MountHost } from "./mount_host.ts";
import { SimCluster, STEP_MS } from "./sim_cluster.ts";
import type { OnNote } from "./simulation.ts";
import { drawPlan } from "./swarm.ts";

const FAULT_COUNT = 12;
/** A healthy cluster must start a node, or let a mount take over and commit, within this time. */
const WAIT_MS_MAX = 60_000;

/** Each function starts a fault, and returns the function that ends it. */
function faultsOf(
  cluster: SimCluster,
  host: MountHost,
  random: SeededRandom,
): Record<string, () => () => unknown> {
  const machine = cluster.leaders[0] ?? random.pick(cluster.machines);
  const others = cluster.machines.filter((other) => other !== machine).map(({ memberId }) => memberId);
  const isolate = (isCut: boolean) => cluster.network.partition([machine.memberId], others, isCut);
  const crash = (machines: typeof cluster.machines) => {
    machines.forEach((each) => cluster.kill(each));
    return () => machines.forEach((each) => void cluster.boot(each));
  };
  return {
    "crash the leader": () => crash([machine]),
    "crash every node": () => crash(cluster.machines),
    "isolate or pause the leader"() {
      isolate(true);
      machine.isPaused = random.chance(0.5);
      return () => {
        isolate(false);
        machine.isPaused = false;
      };
    },
    "crash a mount"() {
      host.life.isOver = true;
      return () => host.restart();
    },
    ...host instanceof DirectoryHost && {
      "cut a mount's power"() {
        host.losePower();
        return () => host.restart();
      },
      "replace a mount's machine"() {
        host.erase();
        return () => host.restart();
      },
    },
    "pause a mount"() {
      host.life.isPaused = true;
      return () => host.life.isPaused = false;
    },
    "disturb or cut a mount's link"() {
      Object.assign(host, { lossChance: random.pick([0.15, 0.15, 1]), repeatChance: 0.5 });
      return () => Object.assign(host, { lossChance: 0, repeatChance: 0 });
    },
  };
}

/** @throws Error that describes the violated guarantee */
export async function simulateMounts(seed: number, onNote: OnNote = () => {}, hasFiles = false) {
  const random = new SeededRandom(seed);
  const cluster = new SimCluster(random.fork(), drawPlan(random.fork()));
  const [ledger, Host] = hasFiles ? [new DirectoryLedger(), DirectoryHost] : [new Ledger(), MountHost];
  const hosts = ["a", "b"].map((name) => new Host(name, cluster, ledger, random.fork()));
  const note = (text: string) => onNote(cluster.clock.nowMs(), text);
  cluster.onEvent = (slot, event, facts) => note(`${slot}: ${event} ${JSON.stringify(facts)}`);
  let steps = 0;
  const pass = async (durationMs: number, isDone = () => false) => {
    for (let ms = 0; ms < durationMs && !isDone(); ms += STEP_MS) {
      await cluster.step();
      steps++;
      for (const { violation } of hosts) if (violation !== undefined) throw violation;
      for (const { fatal } of cluster.machines) if (fatal !== undefined) throw fatal;
      ok(!hosts.every(({ isOwner }) => isOwner), "Two mounts serve reads at the same time");
    }
    return isDone();
  };
  try {
    for (let i = 0; i < 3; i++) {
      const machine = cluster.addMachine();
      void cluster.boot(machine);
      ok(
        await pass(WAIT_MS_MAX, () => machine.node?.isReady() === true && cluster.isWhole),
        "A node did not start",
      );
    }
    for (const host of hosts) host.restart();
    for (let i = 0; i < FAULT_COUNT; i++) {
      await pass(random.integer(0, 3_000));
      // A standby with files has state of its own to lose.
      const isEligible = ({ isOwner }: MountHost) => isOwner && !(hasFiles && random.chance(0.3));
      const host = hosts.find(isEligible) ?? random.pick(hosts);
      const [name, start] = random.pick(Object.entries(faultsOf(cluster, host, random)));
      const durationMs = random.integer(100, random.pick([2_000, 14_000]));
      note(`${name} for ${durationMs} ms, with mount ${host.name} selected`);
      cluster.clock.after(durationMs, start());
      await pass(durationMs + STEP_MS);
    }
    for (const host of hosts) host.restart();
    const { commits } = ledger.counts;
    ok(await pass(WAIT_MS_MAX, () => ledger.counts.commits > commits), "No mount took over");
  } finally {
    for (const host of hosts) host.life.isOver = true;
    await cluster.stopAll();
  }
  return { steps, counts: { ...ledger.counts } as Record<string, number> };
}
