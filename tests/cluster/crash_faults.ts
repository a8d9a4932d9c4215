/** Kills and restarts nodes according to the plans from `crash_plan.ts`. */
import { childrenRunning } from "../../bench/support/process_memory.ts";
import { metricIn } from "../../bench/support/usage.ts";
import type { CrashLoad } from "./crash_load.ts";
import type { RoundPlan, ServingFault } from "./crash_plan.ts";
import { eventually, type NodeProcess, type ProcessCluster } from "./process_cluster.ts";

/** The cluster is considered available after it has acknowledged this many writes. */
const SERVING_WRITES = 10;
/** A round stops waiting for a checkpoint after this many writes. */
const CHECKPOINT_WRITES_MAX = 300;
/**
 * The amount of data to write while a follower is down. With the minimum log size (16 MiB), this amount
 * forces the follower to catch up from a snapshot.
 */
const AWAY_MEGABYTES = 14;

/** Server log events that are counted to show which code paths the rounds covered. */
export type CoveredEvent =
  | "checkpoint_done"
  | "log_trimmed"
  | "log_tail_cut"
  | "log_truncated"
  | "snapshot_begun"
  | "snapshot_installed";
/** Server log events that always indicate a bug, even after a kill. */
const FORBIDDEN = [
  "fork_detected",
  "two_leaders",
  "log_damaged",
  "log_rebuilt",
  "append_malformed",
  "reply_malformed",
  "fatal",
];

export class CrashFaults {
  readonly #cluster: ProcessCluster;
  readonly #load: CrashLoad;
  #round = 0;
  #ended = false;
  /** Resumes the paused serving process, if any. A paused process would outlive its node. */
  #resumeServing: (() => void) | undefined;
  kills = 0;
  readonly servingFaults: Record<ServingFault, number> = { serving_killed: 0, serving_stopped: 0 };
  readonly covered: Record<CoveredEvent, number> = {
    checkpoint_done: 0,
    log_trimmed: 0,
    log_tail_cut: 0,
    log_truncated: 0,
    snapshot_begun: 0,
    snapshot_installed: 0,
  };

  constructor(cluster: ProcessCluster, load: CrashLoad) {
    this.#cluster = cluster;
    this.#load = load;
  }

  /** Runs one round. When the round ends, all nodes are running again. */
  async run(plan: RoundPlan, round: number): Promise<void> {
    this.#round = round;
    await this.#load.moreAcknowledged(plan.writesBefore);
    const victims = await this.#load.guard(this.#chooseVictims(plan));
    if (plan.atCheckpoint) await this.#checkpointBegins(victims[0] as NodeProcess);
    await delay(plan.delayMs);
    await this.#load.guard(this.#strike(plan, victims));
    if (plan.waitsForAll) await this.#load.guard(this.#cluster.ready());
    else await this.#load.moreAcknowledged(SERVING_WRITES);
  }

  /** Kills all nodes permanently: a round in progress will not restart them. */
  async end(): Promise<void> {
    this.#ended = true;
    await this.#killAll();
  }

  async #killAll(): Promise<void> {
    this.#resumeServing?.();
    for (const node of this.#cluster.nodes) node.resume();
    await this.#kill(...this.#cluster.nodes);
  }

  async restartAll(): Promise<void> {
    await this.#killAll();
    for (const node of this.#cluster.nodes) this.#start(node);
  }

  /** Fails the test if a node exited without being killed. Such an exit indicates a bug. */
  failIfEnded(): void {
    for (const node of this.#cluster.nodes) {
      if (!node.endedByItself) continue;
      node.printed.then((printed) =>
        this.#load.fail(new Error(`${node.name} exited unexpectedly; its output:\n${printed}`))
      );
    }
  }

  /** Returns the nodes to kill. The fault's main target comes first. */
  async #chooseVictims(plan: RoundPlan): Promise<NodeProcess[]> {
    const { nodes } = this.#cluster;
    const leader = await this.#cluster.leader();
    const others = nodes.filter((node) => node !== leader);
    const [follower, other] = plan.choice % 2 === 0 ? others : [...others].reverse();
    const all = [leader, follower as NodeProcess, other as NodeProcess];
    switch (plan.kind) {
      case "leader":
      case "voter":
      case "frozen":
      case "all":
        return all;
      case "follower":
        return [all[1], all[0], all[2]] as NodeProcess[];
      case "serving_killed":
      case "serving_stopped":
        // Clients send their writes to the leader, so it is the target in two out of three cases.
        return [plan.choice % 3 === 0 ? follower as NodeProcess : leader];
      case "away":
        return [all[1], plan.choice % 4 < 2 ? all[0] : all[1]] as NodeProcess[];
      case "starting":
      case "two":
        // In two out of three cases, the leader is one of the victims.
        return plan.choice % 3 === 0 ? [all[1], all[2]] as NodeProcess[] : all.slice(0, 2);
    }
  }

  async #strike(plan: RoundPlan, victims: readonly NodeProcess[]): Promise<void> {
    const [first, second] = victims as [NodeProcess, NodeProcess];
    switch (plan.kind) {
      case "leader":
      case "follower":
        await this.#kill(first);
        return await this.#startAgain(plan, first);
      case "two":
        await this.#kill(first, second);
        return await this.#startInTurn(plan, [first, second]);
      case "all":
        await this.#kill(...victims);
        return await this.#startInTurn(plan, victims);
      case "starting":
        return await this.#killWhileStarting(plan, first);
      case "voter":
        return await this.#killVoter(plan, victims);
      case "away":
        return await this.#killDuringCatchUp(plan, first, second);
      case "frozen":
        return await this.#freeze(plan, first);
      case "serving_killed":
      case "serving_stopped":
        return await this.#strikeServing(plan, plan.kind, first);
    }
  }

  async #startAgain(plan: RoundPlan, node: NodeProcess): Promise<void> {
    if (plan.restart === "after_failover") await this.#load.moreAcknowledged(SERVING_WRITES);
    if (plan.restart === "after_pause") await delay(plan.downMs);
    this.#start(node);
  }

  /**
   * Starts the nodes one at a time, with a delay before each. The delay cannot be replaced by waiting for
   * writes, because writes succeed only once a majority is running.
   */
  async #startInTurn(plan: RoundPlan, nodes: readonly NodeProcess[]): Promise<void> {
    const order = plan.choice % 5 < 2 ? nodes : [...nodes].reverse();
    for (const node of order) {
      if (plan.restart !== "at_once") await delay(plan.downMs / nodes.length);
      this.#start(node);
    }
  }

  async #killWhileStarting(plan: RoundPlan, node: NodeProcess): Promise<void> {
    await this.#kill(node);
    for (const startingMs of plan.startingMs) {
      this.#start(node);
      await delay(startingMs);
      await this.#kill(node);
    }
    await this.#startAgain(plan, node);
  }

  async #killVoter(plan: RoundPlan, [leader, ...others]: readonly NodeProcess[]): Promise<void> {
    const first = leader as NodeProcess;
    const watches = others.map((node) => new DirectoryWatch(`${node.dataDirectory}/raft`, node));
    try {
      await this.#kill(first);
      // Votes arrive within milliseconds, so the watchers may miss them. Acknowledged writes also end the
      // wait, because they show that the election is over.
      const voted = Promise.race(watches.map((watch) => watch.changed));
      const voter = await this.#load.moreAcknowledged(SERVING_WRITES, voted) ?? others[0] as NodeProcess;
      await this.#kill(voter);
      await this.#startInTurn(plan, [first, voter]);
    } finally {
      for (const watch of watches) watch.close();
    }
  }

  async #killDuringCatchUp(plan: RoundPlan, follower: NodeProcess, victim: NodeProcess): Promise<void> {
    await this.#kill(follower);
    await this.#load.growLog(AWAY_MEGABYTES);
    this.#start(follower);
    await delay(plan.startingMs[0] as number);
    await this.#kill(victim);
    await this.#startAgain({ ...plan, restart: "after_pause" }, victim);
  }

  /**
   * Pauses the leader until another node is elected. The old leader then resumes as a stale leader with
   * requests in flight.
   */
  async #freeze(plan: RoundPlan, leader: NodeProcess): Promise<void> {
    leader.pause();
    await eventually("another node leads", async () => {
      for (const node of this.#cluster.nodes) {
        if (node === leader) continue;
        const { body } = await node.request("GET", "/v1/cluster");
        if (body.role === "leader") return true;
      }
      return false;
    });
    await delay(plan.downMs);
    if (plan.choice % 3 !== 0) return leader.resume();
    await this.#kill(leader);
    this.#start(leader);
  }

  async #strikeServing(plan: RoundPlan, fault: ServingFault, node: NodeProcess): Promise<void> {
    const children = (): number[] => childrenRunning(node.processId, "serving");
    await eventually(`a serving process of ${node.name} listens`, async () => {
      const { body } = await node.request("GET", "/metrics");
      if (children().length > 0) return (metricIn(body, "walraft_serving_processes") ?? 0) > 0;
      // After repeated losses, a node waits for many seconds before it starts a replacement. A restart is faster.
      if ((metricIn(body, "walraft_serving_processes_lost_total") ?? 0) > 0) {
        await this.#kill(node);
        this.#start(node);
      }
      return false;
    });
    // The process with the most open files has the most client connections.
    const openFiles = (id: number): number => [...Deno.readDirSync(`/proc/${id}/fd`)].length;
    const victim = children().reduce((most, id) => openFiles(id) > openFiles(most) ? id : most);
    Deno.kill(victim, fault === "serving_killed" ? "SIGKILL" : "SIGSTOP");
    this.servingFaults[fault]++;
    const isGone = (): boolean => !children().includes(victim);
    this.#resumeServing = () => {
      if (!isGone()) Deno.kill(victim, "SIGCONT");
    };
    if (fault === "serving_stopped" && plan.restart !== "after_pause") await delay(plan.downMs);
    else {
      await eventually(
        `serving process ${victim} of ${node.name} has ended`,
        () => Promise.resolve(isGone()),
      );
    }
    this.#resumeServing();
    this.#resumeServing = undefined;
  }

  async #checkpointBegins(node: NodeProcess): Promise<void> {
    const watch = new DirectoryWatch(`${node.dataDirectory}/db`, node);
    try {
      await this.#load.moreAcknowledged(CHECKPOINT_WRITES_MAX, watch.changed);
    } finally {
      watch.close();
    }
  }

  #start(node: NodeProcess): void {
    if (!this.#ended) node.start();
  }

  /** Kills the nodes simultaneously and appends their output to log files next to their data directories. */
  async #kill(...nodes: readonly NodeProcess[]): Promise<void> {
    this.kills += nodes.filter((node) => node.isRunning).length;
    await Promise.all(nodes.map((node) => node.kill()));
    for (const node of nodes) {
      const printed = await node.printed;
      const text = `${printed}--- killed in round ${this.#round}\n`;
      await Deno.writeTextFile(`${this.#cluster.directory}/${node.name}.log`, text, { append: true });
      this.#lookThrough(node, printed);
    }
  }

  #lookThrough(node: NodeProcess, printed: string): void {
    for (const line of printed.split("\n")) {
      const name = line.split(" ")[1] ?? "";
      if (name in this.covered) this.covered[name as CoveredEvent]++;
      if (FORBIDDEN.includes(name)) this.#load.fail(new Error(`${node.name} said: ${line}`));
    }
  }
}

/** Detects the first file change anywhere below a directory. */
class DirectoryWatch {
  readonly changed: Promise<NodeProcess>;
  readonly #watcher: Deno.FsWatcher;

  constructor(directory: string, node: NodeProcess) {
    this.#watcher = Deno.watchFs(directory);
    this.changed = this.#first(node);
  }

  async #first(node: NodeProcess): Promise<NodeProcess> {
    for await (const { kind } of this.#watcher) if (kind !== "access") return node;
    // The watcher was closed. No caller needs the result any longer, so never resolve.
    return await new Promise(() => {});
  }

  close(): void {
    this.#watcher[Symbol.dispose]();
  }
}

/** Used only to randomize the timing of a fault, never to wait for an event. */
function delay(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
