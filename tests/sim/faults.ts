import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds, NodeId } from "../../core/base/ids.ts";
import type { MemoryLink } from "../support/memory_transport.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import type { SimDisk } from "../support/sim_disk.ts";
import type { Machine, SimCluster } from "./sim_cluster.ts";
import { draw, type Fault, type Plan, type Sickness, spoilsDisks } from "./swarm.ts";

/** A scheduled power failure occurs within this many disk operations. */
const CRASH_WITHIN_OPERATIONS = 150;
const PAGE_BYTES = 4_096;
const HOUR_MS = 3_600_000;
/** The probability that a fault targets the leader, where most bugs show up. */
const LEADER_CHANCE = 0.3;
/** A leader keeps its role on a slow link, so a lasting limit must leave enough bandwidth for the workload. */
const SICK_BYTES_PER_SECOND = 1_000_000;

/** Injects faults and ends them. Every fault except bit rot ends automatically after a while. */
export class Faults {
  readonly #cluster: SimCluster;
  readonly #random: SeededRandom;
  readonly #plan: Plan;
  readonly #onAdmin: (what: string, action: Promise<unknown>) => void;
  /**
   * The only machine whose disk may corrupt data. Corruption is limited to one machine, because data is
   * unrecoverable if every copy is corrupt.
   */
  readonly #spoiledSlot: number;
  /** The scheduled callbacks that end the active faults. */
  #endings: { readonly atMs: Milliseconds; readonly end: () => void }[] = [];
  #isHealing = false;
  readonly counts = new Map<string, number>();
  onFault: (fault: Fault, slot: number) => void = () => {};

  constructor(
    cluster: SimCluster,
    random: SeededRandom,
    plan: Plan,
    onAdmin: (what: string, action: Promise<unknown>) => void,
  ) {
    this.#cluster = cluster;
    this.#random = random;
    this.#plan = plan;
    this.#onAdmin = onAdmin;
    this.#spoiledSlot = random.integer(1, plan.machines);
    // Use a separate generator, so that these random choices do not affect the rest of the run.
    const voters = new SeededRandom(plan.steps);
    cluster.onVote = (voter, candidate) => {
      if (this.#isHealing || !voters.chance(plan.crashAfterVoteChance)) return;
      // Sometimes crash the candidate too, so that another node can still win the election for that term.
      this.#crashAtEndOfStep(voters.chance(0.5) ? [voter] : [voter, candidate]);
    };
  }

  step(): void {
    this.#endDue();
    if (!this.#random.chance(this.#plan.faultChance)) return;
    const fault = draw(this.#random, this.#plan.faults);
    const leader = this.#random.chance(LEADER_CHANCE) ? this.#cluster.leaders[0] : undefined;
    this.#inject(fault, leader ?? this.#random.pick(this.#cluster.machines));
  }

  /** Sometimes interrupts a transaction between its parts, which randomly timed faults rarely do. */
  onParts(slot: number, database: string): void {
    const { interruptChance = 0, faults } = this.#plan;
    if (this.#cluster.isHealthy || interruptChance === 0 || !this.#random.chance(interruptChance)) return;
    this.#after(this.#random.integer(5, 30), () => {
      const machine = this.#cluster.up.find((each) => each.slot === slot);
      if (this.#isHealing || machine === undefined) return;
      if (this.#random.chance(0.5)) this.#inject(draw(this.#random, faults), machine);
      else machine.node?.member.group.writes.active(database)[0]?.cancel();
    });
  }

  /**
   * Sometimes deposes a leader that begins to upload an archive file, which randomly timed faults rarely do.
   * @returns whether it does
   */
  onUpload(slot: number): boolean {
    const { deposeChance = 0 } = this.#plan;
    if (this.#cluster.isHealthy || deposeChance === 0 || !this.#random.chance(deposeChance)) return false;
    this.#after(0, () => {
      const [leader] = this.#cluster.leaders;
      if (!this.#isHealing && leader?.slot === slot) this.#inject("transfer", leader);
    });
    return true;
  }

  /** Interrupts the leader within the next few steps, as one of its entries is being committed. */
  interruptLeader(): void {
    this.#after(this.#random.integer(0, 40), () => {
      const [leader] = this.#cluster.leaders;
      if (this.#isHealing || leader === undefined) return;
      const fault = this.#random.pick(["transfer", "crash", "cut_one_way", "cut_one_way"] as const);
      if (fault !== "cut_one_way") return this.#inject(fault, leader);
      // The entry reaches the followers, and the leader learns only from its successor that it committed.
      this.onFault(fault, leader.slot);
      const others = this.#cluster.machines.filter((other) => other !== leader);
      this.#cut(others.map((other) => this.#link(other, leader)), this.#random.integer(500, 2_000));
    });
  }

  #inject(fault: Fault | undefined, machine: Machine): void {
    if (fault === undefined || !machine.isUp) return;
    this.counts.set(fault, (this.counts.get(fault) ?? 0) + 1);
    this.onFault(fault, machine.slot);
    this.#begin(fault, machine);
  }

  /** Starts a fault that lasts until the returned function is called. */
  sicken(sickness: Sickness, machine: Machine): () => void {
    this.onFault(sickness, machine.slot);
    switch (sickness) {
      case "slow_link":
        return this.#throttle(machine, SICK_BYTES_PER_SECOND);
      case "slow_disk":
      case "stalled_disk":
        machine.mood = sickness === "slow_disk" ? "slow" : "stalled";
        return () => (machine.mood = "fast");
      case "failing_starts":
        machine.failsStarts = true;
        return () => (machine.failsStarts = false);
      case "clock_jump":
        this.#begin(sickness, machine);
        return () => (machine.wallSkewMs = 0);
    }
  }

  /** Limits the bandwidth of all of the machine's links until the returned function is called. */
  #throttle(machine: Machine, bytesPerSecond: number): () => void {
    const links = this.#cluster.machines.flatMap((
      other,
    ) => [this.#link(machine, other), this.#link(other, machine)]);
    for (const { throttle } of links) throttle.bytesPerSecond = bytesPerSecond;
    return () => links.forEach(({ throttle }) => (throttle.bytesPerSecond = Infinity));
  }

  /** Ends all active faults. */
  healAll(): void {
    this.#isHealing = true;
    for (const { end } of this.#endings.splice(0)) end();
    const { machines, network } = this.#cluster;
    this.#cluster.isHealthy = true;
    for (const machine of machines) {
      machine.mood = "fast";
      machine.isPaused = false;
      machine.disk.capacityBytes = Infinity;
      machine.disk.crashAtOperation(undefined);
      machine.disk.failNextSyncs(0);
      machine.disk.spoilNextWrite(undefined);
      for (const other of machines) {
        network.link(machine.memberId, other.memberId).cut = false;
      }
    }
  }

  #begin(fault: Fault, machine: Machine): void {
    const random = this.#random;
    const { machines } = this.#cluster;
    switch (fault) {
      case "crash":
        return this.#cluster.kill(machine);
      case "crash_at_operation":
        return machine.disk.crashAtOperation(
          machine.disk.operationCount + random.integer(1, CRASH_WITHIN_OPERATIONS),
        );
      case "crash_all":
        for (const each of machines) this.#cluster.kill(each);
        return;
      case "isolate":
        return this.#isolate(machine);
      case "pause":
        return this.#pause(machine);
      case "cut_one_way":
        return this.#cut([this.#link(machine, random.pick(machines))]);
      case "drop":
      case "delay":
      case "duplicate":
        return this.#disturb(fault, machine, random.pick(machines));
      case "slow_disk":
      case "stalled_disk":
        machine.mood = fault === "slow_disk" ? "slow" : "stalled";
        return this.#after(random.integer(100, 2_000), () => (machine.mood = "fast"));
      case "sync_failure":
        return machine.disk.failNextSyncs(1);
      case "disk_full":
        machine.disk.capacityBytes = machine.disk.usedBytes + random.integer(0, 100_000);
        return this.#after(random.integer(500, 4_000), () => (machine.disk.capacityBytes = Infinity));
      case "bit_rot":
        return this.#rot();
      case "misdirected_write":
      case "lost_write":
        return this.#spoilWrite(fault);
      case "clock_jump":
        machine.wallSkewMs = random.integer(-HOUR_MS, HOUR_MS);
        return;
      case "slow_store":
      case "failing_store":
      case "full_store":
      case "lost_answers":
      case "store_away":
        this.#cluster.store.faults.add(fault);
        return this.#after(random.integer(200, 6_000), () => this.#cluster.store.faults.delete(fault));
      default:
        return this.#limitCapacity(fault, machine);
    }
  }

  #limitCapacity(fault: Fault, machine: Machine): void {
    const random = this.#random;
    switch (fault) {
      case "slow_link":
        return this.#after(
          random.integer(200, 4_000),
          this.#throttle(machine, random.pick([20_000, 200_000])),
        );
      case "failing_starts":
        machine.failsStarts = true;
        return this.#after(random.integer(200, 4_000), () => (machine.failsStarts = false));
      case "slow_executors":
      case "overload":
        // An overload is a burst of requests, which `onFault` starts. Longer delays cause preemption.
        machine.executorDelayMs = fault === "overload" ? random.integer(10, 100) : random.integer(200, 2_500);
        return this.#after(random.integer(500, 3_000), () => (machine.executorDelayMs = 0));
      default:
        return this.#administer(fault, machine);
    }
  }

  #administer(fault: Fault, machine: Machine): void {
    const { node } = machine;
    if (node === undefined) return;
    switch (fault) {
      case "transfer":
        return this.#onAdmin("transfer", node.transferLeadership(undefined, 2_000));
      case "wipe": {
        // Wipe a disk only while every machine is an up-to-date voter. At any other time, a wipe could leave
        // a majority of the nodes without some data, which would be unrecoverable.
        if (!this.#cluster.isWhole) return;
        return this.#cluster.wipe(machine);
      }
      case "change_role": {
        const role = this.#random.pick(["voter", "voter", "stand_by", "spare"] as const);
        const member = this.#random.pick(this.#cluster.machines).memberId;
        const change = {
          role,
          weight: this.#random.integer(0, 2),
          failureDomain: this.#random.integer(0, 1),
        };
        // Do not change roles until every wiped machine has rejoined. If a voter were demoted, the nodes that
        // lack the wiped entries could form a majority.
        if (this.#cluster.machines.some(({ memberId }) => memberId === 0)) return;
        return this.#onAdmin(`change_role to ${role}`, node.changeMember(member, change, 2_000));
      }
      case "add_member":
        if (this.#cluster.machines.length < this.#plan.machines + 2) this.#cluster.addMachine();
        return;
      case "remove_member": {
        const { machines, up } = this.#cluster;
        const last = machines.at(-1) as Machine;
        if (machines.length <= this.#plan.machines || up.length < machines.length || last === machine) return;
        this.#onAdmin(
          "remove",
          node.removeMember(last.memberId, 2_000).then(() => {
            this.#cluster.kill(last);
            machines.splice(machines.indexOf(last), 1);
          }),
        );
        return;
      }
    }
  }

  #link(from: Machine, to: Machine): MemoryLink {
    return this.#cluster.network.link(from.memberId, to.memberId);
  }

  /** Cuts all of the machine's links together, and later restores them together. */
  #isolate(machine: Machine): void {
    const others = this.#cluster.machines.filter((other) => other !== machine);
    this.#cut(others.flatMap((other) => [this.#link(machine, other), this.#link(other, machine)]));
    if (this.#plan.leaseMs === 0) return;
    // Also close the connections, so that the other nodes start an election immediately.
    for (const other of others) this.#cluster.network.disconnect(machine.memberId, other.memberId);
  }

  /** Suspends the process. A suspended leader does not notice when a new leader is elected. */
  #pause(machine: Machine): void {
    machine.isPaused = true;
    const ms = this.#random.integer(500, 3_000);
    const others = this.#cluster.machines.filter((other) => other !== machine);
    this.#cut(others.flatMap((other) => [this.#link(machine, other), this.#link(other, machine)]), ms);
    this.#after(ms, () => (machine.isPaused = false));
  }

  #cut(links: readonly MemoryLink[], ms = this.#random.integer(200, 4_000)): void {
    for (const link of links) link.cut = true;
    this.#after(ms, () => {
      for (const link of links) link.cut = false;
    });
  }

  #disturb(fault: "drop" | "delay" | "duplicate", machine: Machine, other: Machine): void {
    const random = this.#random.fork();
    const link = this.#link(machine, other);
    const chance = random.pick([0.1, 0.5]);
    if (fault === "drop") link.drop = () => random.chance(chance);
    else if (fault === "duplicate") link.duplicate = () => random.chance(chance);
    // Each message gets its own delay, so messages are reordered.
    else Object.defineProperty(link, "delayMs", { get: () => random.integer(0, 120), configurable: true });
    this.#after(this.#random.integer(200, 4_000), () => {
      link.drop = () => false;
      link.duplicate = () => false;
      Object.defineProperty(link, "delayMs", { value: 0, writable: true, configurable: true });
    });
  }

  /**
   * Flips one bit in a durable file. `raft/state` and `node.json` are never chosen, because no other node has
   * a copy of them.
   */
  #rot(): void {
    const disk = this.#spoiledDisk();
    if (disk === undefined) return;
    const files = [
      ...disk.list("raft/log").slice(0, -1).map((name) => `raft/log/${name}`),
      ...disk.list("db").filter((name) => /\.(db|sum)$/.test(name)).map((name) => `db/${name}`),
    ];
    if (files.length === 0) return;
    const path = this.#random.pick(files);
    const size = disk.contentOf(path).length;
    if (size > 0) disk.flipBit(path, this.#random.integer(0, size - 1), this.#random.integer(0, 7));
  }

  #spoiledDisk(): SimDisk | undefined {
    const machine = this.#cluster.machines.find(({ slot }) => slot === this.#spoiledSlot);
    return machine === undefined || !machine.isUp || machine.disk.isDown ? undefined : machine.disk;
  }

  /** Silently misdirects or drops the next checkpoint write. */
  #spoilWrite(fault: "misdirected_write" | "lost_write"): void {
    const random = this.#random.fork();
    this.#spoiledDisk()?.spoilNextWrite((path, offset, size) => {
      if (!/^db\/.*\.db$/.test(path)) return offset;
      const places = Math.floor(size / PAGE_BYTES);
      return fault === "lost_write" || places === 0 ? undefined : random.integer(0, places - 1) * PAGE_BYTES;
    });
  }

  #crashAtEndOfStep(members: readonly NodeId[]): void {
    this.counts.set("crash_after_vote", (this.counts.get("crash_after_vote") ?? 0) + 1);
    this.#after(0, () => {
      for (const machine of this.#cluster.machines) {
        if (machine.isUp && members.includes(machine.memberId)) this.#cluster.kill(machine);
      }
    });
  }

  #after(ms: Milliseconds, end: () => void): void {
    this.#endings.push({ atMs: this.#cluster.clock.nowMs() + ms, end });
  }

  #endDue(): void {
    const nowMs = this.#cluster.clock.nowMs();
    for (const ending of this.#endings) if (ending.atMs <= nowMs) ending.end();
    this.#endings = this.#endings.filter(({ atMs }) => atMs > nowMs);
  }
}

/** Whether the node exited because it had been removed from the cluster. */
export function wasRemoved(error: Error | undefined): boolean {
  return error !== undefined && /^Node \d+ was removed from the cluster/.test(error.message);
}

/** Whether the plan's faults explain why the node exited with this error. */
export function isExpected(error: Error, plan: Plan): boolean {
  if (error.name === "SimCrash") return true;
  const { faults } = plan;
  // A failed join is acceptable, because a supervisor would restart the node.
  if (/^Cannot join a cluster/.test(error.message)) return true;
  if (faults.remove_member > 0 && wasRemoved(error)) return true;
  if (faults.sync_failure > 0 && /Input\/output error/.test(error.message)) return true;
  // A node exits if it reads a corrupt log entry before the scrubber finds the corruption. The node repairs
  // its log on the next start.
  if (spoilsDisks(plan.faults) && error.name === "DamageError") return true;
  return error instanceof NodeError && error.code === "disk_full" && faults.disk_full > 0;
}
