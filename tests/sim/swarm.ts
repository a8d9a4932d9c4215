import { LIMITS } from "../../core/base/limits.ts";
import type { ArchiveOptions } from "../../core/archive/archive_options.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import { divideMemory, MEMORY_BYTES_MIN } from "../../core/base/resources/memory_budget.ts";
import type { NodeTuning } from "../support/node_cluster.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import { STORE_FAULTS } from "./sim_store.ts";

const KIB = 1024;

const CLUSTER_FAULTS = [
  "crash",
  "crash_at_operation",
  "crash_all",
  "isolate",
  "pause",
  "cut_one_way",
  "drop",
  "delay",
  "duplicate",
  "slow_disk",
  "stalled_disk",
  "sync_failure",
  "disk_full",
  "bit_rot",
  "misdirected_write",
  "lost_write",
  "clock_jump",
  "transfer",
  "wipe",
  "add_member",
  "remove_member",
  "change_role",
] as const;
type ClusterFault = (typeof CLUSTER_FAULTS)[number];
/** Faults that leave a node short of bandwidth or executors. */
const CAPACITY_FAULTS = ["slow_link", "failing_starts", "slow_executors", "overload"] as const;
/** The faults that a step can inject. */
export const FAULTS = [...CLUSTER_FAULTS, ...STORE_FAULTS, ...CAPACITY_FAULTS] as const;
export type Fault = (typeof FAULTS)[number];

/** The faults that a minority may have indefinitely, while the other nodes must keep serving requests. */
export const SICKNESSES = [
  "slow_link",
  "slow_disk",
  "stalled_disk",
  "failing_starts",
  "clock_jump",
] as const satisfies readonly Fault[];
export type Sickness = (typeof SICKNESSES)[number];

const FIRST_OPERATIONS = [
  "put",
  "get",
  "append",
  "list",
  "read_own",
  "once",
  "group",
  "shrink",
  "checkpoint",
  "backup",
  "as_of",
  "read_here",
  "page",
  "drop_and_create",
  "restore",
  "transaction",
  "read_then_write",
  "cancel",
  "quota",
  "mount",
] as const;
/** A run without any of these operations has no procedures or timers. */
const PROCEDURE_OPERATIONS = ["call", "add_job", "work", "deploy"] as const;
/** The results of these operations are compared with a model of the Raft log. */
const PAST_OPERATIONS = ["reshape", "backup_as_of", "restore_as_of", "branch", "rollback"] as const;
export const OPERATIONS = [
  ...FIRST_OPERATIONS,
  ...PROCEDURE_OPERATIONS,
  ...PAST_OPERATIONS,
  "write_first",
] as const;
export type Operation = (typeof OPERATIONS)[number];

/** Faults that destroy data after it was synced. */
const SPOILING = ["bit_rot", "misdirected_write", "lost_write"] as const satisfies readonly Fault[];
/** Faults that remove a node's copy of the data or stop replication to that node. */
const TAKES_COPIES = ["wipe", "change_role"] as const satisfies readonly Fault[];
/** Faults that a single-node cluster cannot survive. */
const NEEDS_OTHERS = [
  "wipe",
  "add_member",
  "remove_member",
  "change_role",
  "disk_full",
  ...SPOILING,
] as const;
/** Faults that are slow or rare in practice. Their weights are capped. */
const RARE = ["crash_all", "wipe", "add_member", "remove_member", "disk_full", ...SPOILING] as const;

/**
 * How long the archive keeps files after merging them. The period exceeds the archive lease duration plus the
 * longest delay of a store request.
 */
const MERGED_KEEP_MS = 2_500;

/** Weights that are added to the random weights in every run. */
const ALWAYS: Partial<Record<Operation, number>> = { put: 4, get: 3, append: 4, list: 2 };

export type ArchivePlan = Required<Omit<ArchiveOptions, "store" | "sites" | "uploadsMax">>;

/**
 * The configuration of one run, generated from its seed. Each run enables different features, because one
 * feature can mask a bug in another (swarm testing).
 */
export interface Plan {
  readonly machines: number;
  /** The number of steps during which faults are injected. */
  readonly steps: number;
  /** The probability of a fault in each step. */
  readonly faultChance: number;
  readonly faults: Readonly<Record<Fault, number>>;
  /** The probability that a client starts an operation in each step. */
  readonly operationChance: number;
  readonly operations: Readonly<Record<Operation, number>>;
  /** The maximum number of concurrent operations. */
  readonly concurrency: number;
  readonly keys: number;
  readonly downMsMax: Milliseconds;
  readonly tuning: NodeTuning;
  /** The leader lease duration, or 0 to disable leases. */
  readonly leaseMs: Milliseconds;
  /** Whether no machine ever starts without that lease. */
  readonly hasEqualLeases?: boolean;
  /**
   * The probability that a machine loses power just after granting a vote. Random crashes would rarely happen
   * at this critical point.
   */
  readonly crashAfterVoteChance: number;
  /**
   * A transaction larger than this is split into several entries. In generated plans, an entry holds one
   * page, a few pages, or enough pages that transactions are rarely split.
   */
  readonly entryBytesMax: number;
  /** A larger transaction spills, and other entries can come between its parts. */
  readonly spillAfterBytes?: number;
  /** The probability that a fault or a cancellation interrupts the replication of those parts. */
  readonly interruptChance?: number;
  /** The probability that a leader is deposed while it uploads an archive file. */
  readonly deposeChance?: number;
  /** Whether write transactions may begin on a follower, which forwards them to the leader. */
  readonly hasRemoteTransactions: boolean;
  /** Whether executors may stall or crash. */
  readonly hasExecutorTrouble: boolean;
  /** Whether half of the nodes use an older peer protocol version. */
  readonly hasOlderMembers: boolean;
  /** Whether clients subscribe to live queries. */
  readonly hasLiveQueries?: boolean;
  /** Whether TypeScript clients read through call sockets, and use witnesses. */
  readonly hasWitnessReads?: boolean;
  /**
   * If true, a client runs short transactions in its own database, and sessions move to the main thread eagerly. If
   * false, executors run every statement.
   */
  readonly hasShortTransactions?: boolean;
  /** Whether some transactions have an idempotency key, with which clients look up their outcome. */
  readonly hasKeyedCommits?: boolean;
  /** The run begins with one node for each of these faults, and checks that the other nodes make progress. */
  readonly sicknesses?: readonly Sickness[];
  /** If omitted, the run has no archive. */
  readonly archive?: ArchivePlan;
  /** If omitted, the run has no clients for the serializability check. */
  readonly serial?: SerialPlan;
  /** Set for a fleet, whose clusters each have `machines` machines. */
  readonly clusters?: number;
  readonly fleet?: FleetPlan;
}

export interface FleetPlan {
  /** Whether quotas change, and movers copy the settings. */
  readonly hasSettings: boolean;
  readonly hasSpare: boolean;
  /** The store goes back in time during the faults, or loses objects after them. */
  readonly accident: "none" | "goes_back" | "loses_objects";
  /** What finally happens to one cluster. A replacement needs an archive. */
  readonly ending: "old_disks" | "disks_of_different_ages" | "replacement";
}

export interface SerialPlan {
  /** Whether most statements can run on the main thread. Every other one must then wait for a later turn. */
  readonly isInline?: boolean;
  /** The value of `PRAGMA concurrent_transactions`. With "switching", it changes during the run. */
  readonly setting: "on" | "off" | "switching";
  readonly clients: number;
  /** Fewer accounts cause more conflicts. */
  readonly accounts: number;
  readonly hasAutoincrementTags: boolean;
  /** Whether the run begins with a trigger that inserts orders without reserving their rowids. */
  readonly hasFees: boolean;
  /** The longest pause between two statements. */
  readonly pauseMsMax: Milliseconds;
  /** The probability that a statement is one that needs the write lock. */
  readonly lockChance: number;
  /** The probability that the leader loses power around the time of a commit. */
  readonly killChance: number;
}

/** Picks a random weight for each name. About half of the names get weight 0 and never occur in the run. */
function drawWeights<K extends string>(
  random: SeededRandom,
  names: readonly K[],
  chance = 0.45,
): Record<K, number> {
  const weights = {} as Record<K, number>;
  for (const name of names) weights[name] = random.chance(chance) ? random.integer(1, 10) : 0;
  return weights;
}

/** Generates a plan. Add any new random choices at the end, so that each seed's existing choices stay the same. */
export function drawPlan(random: SeededRandom): Plan {
  const machines = random.pick([1, 3, 3, 3, 3, 3, 5]);
  const first = drawWeights(random, FIRST_OPERATIONS);
  for (const [name, weight] of Object.entries(ALWAYS)) first[name as keyof typeof first] += weight;
  // A mount blocks all other writers, so keep mounts rare.
  first.mount = Math.min(first.mount, 1);
  // Most groups are large enough to spill.
  first.group = Math.ceil(first.group * 0.75) || 1;
  const plan = {
    machines,
    faults: drawFaults(random, machines),
    steps: random.integer(400, 1_200),
    faultChance: random.pick([0, 0.01, 0.02, 0.05]),
    operationChance: random.pick([0.1, 0.3, 0.6]),
    concurrency: random.pick([2, 6, 20]),
    keys: random.pick([1, 2, 5]),
    downMsMax: random.pick([50, 500, 3_000]),
    tuning: {
      checkpointBytes: random.pick([16 * KIB, 64 * KIB, 512 * KIB]),
      checkpointAgeMs: random.pick([500, 3_000, 60_000]),
      appendBytesMax: random.pick([1, 16 * KIB, 1_024 * KIB]),
      retainMs: random.pick([0, LIMITS.retainMsDefault, LIMITS.retainMsDefault, 1_000, 10_000]),
      logBytesMax: random.pick([512 * KIB, 2_048 * KIB, 64 * 1_024 * KIB]),
      leadershipReturnMs: random.pick([20, 200, 60_000]),
    },
    entryBytesMax: random.pick([1, 1, 16 * KIB, 64 * KIB]),
    crashAfterVoteChance: random.pick([0, 0, 0, 0.5]),
    leaseMs: random.pick([0, 0, 0, 100, 250]),
    hasRemoteTransactions: random.chance(0.5),
    hasExecutorTrouble: random.chance(0.5),
    hasOlderMembers: random.chance(0.3),
  };
  // Procedures are disabled while any node is too old to support them.
  const hasProcedures = random.chance(0.6) && !plan.hasOlderMembers;
  const later = drawWeights(random, PROCEDURE_OPERATIONS);
  for (const name of PROCEDURE_OPERATIONS) if (!hasProcedures) later[name] = 0;
  const { archive, storeFaults, operations } = drawPast(random);
  const features = {
    operations: { ...first, ...later, ...operations, ...drawWeights(random, ["write_first"]) },
    ...archive === undefined ? {} : { archive },
    hasLiveQueries: random.chance(0.3),
    spillAfterBytes: random.pick([8 * KIB, 16 * KIB]),
    interruptChance: random.pick([0, 0.2, 0.5]),
    hasShortTransactions: random.chance(0.8),
  };
  const capacityFaults = drawWeights(random, CAPACITY_FAULTS, 0.25);
  // A burst takes long to simulate.
  capacityFaults.overload = Math.min(capacityFaults.overload, 2);
  const budget = random.chance(0.3) ? { memory: divideMemory(MEMORY_BYTES_MIN, 2) } : {};
  // A crash after a vote would leave no healthy majority.
  const sickCount = random.chance(0.4) && plan.crashAfterVoteChance === 0 ? (machines - 1) / 2 : 0;
  return {
    ...plan,
    ...features,
    faults: { ...plan.faults, ...storeFaults, ...capacityFaults },
    sicknesses: Array.from({ length: sickCount }, () => random.pick(SICKNESSES)),
    hasKeyedCommits: random.chance(0.6),
    tuning: { ...plan.tuning, ...budget, pagePatches: random.pick(["on", "on", "auto"] as const) },
    // An older node would prevent the setting.
    ...random.chance(0.25) && !plan.hasOlderMembers && { serial: drawSerial(random, 2) },
  };
}

function drawSerial(random: SeededRandom, clients: number): SerialPlan {
  return {
    setting: random.pick(["on", "on", "on", "on", "switching", "off"] as const),
    clients,
    accounts: random.pick([3, 10, 40]),
    hasAutoincrementTags: random.chance(0.5),
    hasFees: random.chance(0.3),
    pauseMsMax: random.pick([10, 20, 60]),
    lockChance: random.pick([0, 0.02, 0.1]),
    killChance: random.pick([0, 0.005, 0.02]),
    isInline: random.chance(0.15),
  };
}

/** Generates a short plan in which the serializability check has more clients, and the other clients are idle. */
export function drawSerialPlan(random: SeededRandom): Plan {
  const { archive: _, spillAfterBytes, ...plan } = drawPlan(random);
  return {
    ...plan,
    // A commit that spills is slow, which leaves time for fewer transactions.
    ...random.chance(0.2) ? { spillAfterBytes: spillAfterBytes! } : { entryBytesMax: 1_024 * KIB },
    machines: Math.min(plan.machines, 3),
    steps: random.integer(300, 600),
    faultChance: random.pick([0, 0.005, 0.01]),
    faults: { ...plan.faults, overload: 0 },
    downMsMax: random.pick([50, 500]),
    crashAfterVoteChance: 0,
    sicknesses: [],
    operationChance: 0,
    operations: drawWeights(random, OPERATIONS, 0),
    tuning: { ...plan.tuning, logBytesMax: 64 * 1_024 * KIB },
    hasOlderMembers: false,
    hasLiveQueries: false,
    serial: drawSerial(random, random.pick([3, 6, 10])),
  };
}

/** The faults that change the leader or the voters, or keep a node from learning that they changed. */
const WITNESS_FAULTS = [
  "crash",
  "crash_all",
  "isolate",
  "pause",
  "cut_one_way",
  "drop",
  "delay",
  "stalled_disk",
  "transfer",
  "wipe",
  "add_member",
  "remove_member",
  "change_role",
] as const satisfies readonly Fault[];

/** Generates a plan in which TypeScript clients read, and the other clients only put and get. */
export function drawWitnessPlan(random: SeededRandom): Plan {
  const {
    archive: _archive,
    serial: _serial,
    spillAfterBytes: _spill,
    hasShortTransactions: _short,
    ...plan
  } = drawPlan(random);
  const faults = { ...drawWeights(random, FAULTS, 0), ...drawWeights(random, WITNESS_FAULTS, 0.6) };
  for (const fault of RARE) faults[fault] = Math.min(faults[fault], 2);
  return {
    ...plan,
    machines: 3,
    steps: random.integer(1_000, 1_600),
    // A client needs a quiet moment to choose a witness.
    faultChance: random.pick([0.003, 0.006, 0.01]),
    faults: { ...faults, pause: faults.pause + 3 },
    operationChance: 0.2,
    operations: { ...drawWeights(random, OPERATIONS, 0), put: 2, get: 1 },
    concurrency: 6,
    keys: 2,
    leaseMs: random.chance(0.15) ? 100 : 0,
    downMsMax: random.pick([50, 500]),
    tuning: { ...plan.tuning, logBytesMax: 64 * 1_024 * KIB },
    sicknesses: [],
    hasLiveQueries: false,
    hasWitnessReads: true,
  };
}

/** The faults of a fleet. The others change a cluster's machines or destroy data, which `drawPlan` covers. */
const FLEET_FAULTS = [
  "crash",
  "crash_at_operation",
  "crash_all",
  "isolate",
  "pause",
  "cut_one_way",
  "drop",
  "delay",
  "duplicate",
  "slow_disk",
  "stalled_disk",
  "sync_failure",
  "clock_jump",
  "transfer",
  ...STORE_FAULTS,
] as const satisfies readonly Fault[];

export function drawFleetPlan(random: SeededRandom): Plan {
  const { archive: _archive, serial: _serial, ...plan } = drawPlan(random);
  const ending = random.pick(["old_disks", "old_disks", "disks_of_different_ages", "replacement"] as const);
  const archive = drawArchive(random);
  return {
    ...plan,
    fleet: {
      hasSettings: random.chance(0.5),
      hasSpare: random.chance(0.25),
      accident: random.pick(["none", "none", "goes_back", "loses_objects"] as const),
      ending,
    },
    ...(ending === "replacement" || random.chance(0.15)) && { archive: { ...archive, everyMs: 300 } },
    // The disk reserve grows with this limit, and writing it would take a fifth of a run's time.
    tuning: { ...plan.tuning, logBytesMax: random.pick([512 * KIB, 2_048 * KIB]) },
    clusters: random.pick([2, 2, 2, 3]),
    machines: random.pick([1, 3, 3, 3]),
    steps: random.integer(800, 1_600),
    faultChance: random.pick([0.001, 0.002, 0.005]),
    faults: { ...drawWeights(random, FAULTS, 0), ...drawWeights(random, FLEET_FAULTS, 0.6) },
    operationChance: random.pick([0.05, 0.2]),
    downMsMax: random.pick([50, 500]),
    crashAfterVoteChance: 0,
    hasOlderMembers: false,
    sicknesses: [],
  };
}

/** Whether the run may delay or kill executors. */
export function disturbsExecutors({ hasExecutorTrouble, faults, sicknesses = [] }: Plan): boolean {
  return hasExecutorTrouble || sicknesses.length > 0 || CAPACITY_FAULTS.some((fault) => faults[fault] > 0);
}

/** Generates the part of the plan that covers branches, point-in-time recovery and the archive. */
function drawPast(random: SeededRandom) {
  const isIn = random.chance(0.35);
  const hasArchive = isIn && random.chance(0.8);
  const operations = drawWeights(random, PAST_OPERATIONS, isIn ? 0.7 : 0);
  const storeFaults = drawWeights(random, STORE_FAULTS, hasArchive ? 0.45 : 0);
  return { archive: hasArchive ? drawArchive(random) : undefined, storeFaults, operations };
}

export function drawArchive(random: SeededRandom): ArchivePlan {
  return {
    everyMs: random.pick([50, 300, 1_000]),
    keepMs: random.pick([MERGED_KEEP_MS, MERGED_KEEP_MS, 30 * 86_400_000]),
    requestsPerSecond: random.pick([50, 1_000, 1_000]),
    periods: {
      windowsMs: [200, 600, 1_800],
      leaseRenewalMs: 150,
      mergedKeepMs: MERGED_KEEP_MS,
      checkMs: random.pick([1_000, 3_000, 86_400_000]),
    },
  };
}

/** Whether the run needs a model of the Raft log. */
export function hasPast({ archive, operations }: Plan): boolean {
  return archive !== undefined || PAST_OPERATIONS.some((name) => operations[name] > 0);
}

/** Whether the databases get a module with a timer. */
export function hasProcedures({ operations }: Plan): boolean {
  return PROCEDURE_OPERATIONS.some((name) => operations[name] > 0);
}

function drawFaults(random: SeededRandom, machines: number): Record<ClusterFault, number> {
  const faults = drawWeights(random, CLUSTER_FAULTS);
  for (const fault of RARE) faults[fault] = Math.min(faults[fault], 2);
  // Never combine SPOILING and TAKES_COPIES faults, because together they could destroy a majority of the
  // copies.
  const excluded = machines === 1 ? NEEDS_OTHERS : random.chance(0.5) ? SPOILING : TAKES_COPIES;
  for (const fault of excluded) faults[fault] = 0;
  return faults;
}

/** Whether a disk may lose data after it was synced. */
export function spoilsDisks(faults: Plan["faults"]): boolean {
  return SPOILING.some((fault) => faults[fault] > 0);
}

/** Picks a name with a probability proportional to its weight. Returns undefined if all weights are 0. */
export function draw<K extends string>(
  random: SeededRandom,
  weights: Readonly<Record<K, number>>,
): K | undefined {
  const names = Object.keys(weights) as K[];
  const sum = names.reduce((total, name) => total + weights[name], 0);
  if (sum === 0) return undefined;
  let at = random.next() * sum;
  for (const name of names) {
    at -= weights[name];
    if (at < 0) return name;
  }
  return names.at(-1);
}
