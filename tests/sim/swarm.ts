import type { ArchiveOptions } from "../../core/archive/archive_options.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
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
/** What can go wrong in a step. */
export const FAULTS = [...CLUSTER_FAULTS, ...STORE_FAULTS] as const;
export type Fault = (typeof FAULTS)[number];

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
/** A run has them, or neither procedures nor timers. */
const PROCEDURE_OPERATIONS = ["call", "add_job", "work", "deploy"] as const;
/** What they are told is compared with a model of the log. */
const PAST_OPERATIONS = ["reshape", "backup_as_of", "restore_as_of", "branch", "rollback"] as const;
export const OPERATIONS = [...FIRST_OPERATIONS, ...PROCEDURE_OPERATIONS, ...PAST_OPERATIONS] as const;
export type Operation = (typeof OPERATIONS)[number];

/** Disks that lose what they had called durable. */
const SPOILING = ["bit_rot", "misdirected_write", "lost_write"] as const satisfies readonly Fault[];
/** Members that have no copy any more, or are not sent one. */
const TAKES_COPIES = ["wipe", "change_role"] as const satisfies readonly Fault[];
/** With one machine they would be the end. */
const NEEDS_OTHERS = [
  "wipe",
  "add_member",
  "remove_member",
  "change_role",
  "disk_full",
  ...SPOILING,
] as const;
/** Slow or rare by nature: a run has few of them or none. */
const RARE = ["crash_all", "wipe", "add_member", "remove_member", "disk_full", ...SPOILING] as const;

/** Longer than a claim of the archive lasts, with the longest way of a request to the store. */
const MERGED_KEEP_MS = 2_500;

/** Every run has these, on top of what it draws. */
const ALWAYS: Partial<Record<Operation, number>> = { put: 4, get: 3, append: 4, list: 2 };

export type ArchivePlan = Required<Omit<ArchiveOptions, "store" | "sites">>;

/** One run, drawn from its seed: every run has another mix, because bugs hide behind mixes (swarm testing). */
export interface Plan {
  readonly machines: number;
  /** Steps of the clock under faults. */
  readonly steps: number;
  /** Chance of a fault in a step. */
  readonly faultChance: number;
  readonly faults: Readonly<Record<Fault, number>>;
  /** Chance that a client begins an operation in a step. */
  readonly operationChance: number;
  readonly operations: Readonly<Record<Operation, number>>;
  /** Operations that may be under way at once. */
  readonly concurrency: number;
  readonly keys: number;
  readonly downMsMax: Milliseconds;
  readonly tuning: NodeTuning;
  /** Leader leases; 0: off. */
  readonly leaseMs: Milliseconds;
  /** Chance that a machine loses power right after it granted a vote: the worst moment, and a rare one by itself. */
  readonly crashAfterVoteChance: number;
  /** A larger transaction takes several entries: of one page, of a few, or hardly ever. */
  readonly entryBytesMax: number;
  /** Transactions begin on any machine, and the leader holds them. */
  readonly hasRemoteTransactions: boolean;
  /** Executors stand still, or die. */
  readonly hasExecutorTrouble: boolean;
  /** Half of the members speak an older version of their protocol. */
  readonly hasOlderMembers: boolean;
  /** Left out: there is no archive. */
  readonly archive?: ArchivePlan;
}

/** What a plan leaves out never happens in its run; about half is left out. */
function drawWeights<K extends string>(
  random: SeededRandom,
  names: readonly K[],
  chance = 0.45,
): Record<K, number> {
  const weights = {} as Record<K, number>;
  for (const name of names) weights[name] = random.chance(chance) ? random.integer(1, 10) : 0;
  return weights;
}

/** Whatever is added is drawn last: then the rest of a seed's plan stays as it was. */
export function drawPlan(random: SeededRandom): Plan {
  const machines = random.pick([1, 3, 3, 3, 3, 3, 5]);
  const first = drawWeights(random, FIRST_OPERATIONS);
  for (const [name, weight] of Object.entries(ALWAYS)) first[name as keyof typeof first] += weight;
  // It keeps all others waiting.
  first.mount = Math.min(first.mount, 1);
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
      retainMs: random.pick([0, 0, 0, 1_000, 10_000]),
      logBytesMax: random.pick([512 * KIB, 2_048 * KIB, 64 * 1_024 * KIB]),
      leadershipReturnMs: random.pick([20, 200, 60_000]),
    },
    entryBytesMax: random.pick([1, 1, 16 * KIB, 512 * KIB]),
    crashAfterVoteChance: random.pick([0, 0, 0, 0.5]),
    leaseMs: random.pick([0, 0, 0, 100, 250]),
    hasRemoteTransactions: random.chance(0.5),
    hasExecutorTrouble: random.chance(0.5),
    hasOlderMembers: random.chance(0.3),
  };
  // Members that know no procedures keep them off.
  const hasProcedures = random.chance(0.6) && !plan.hasOlderMembers;
  const later = drawWeights(random, PROCEDURE_OPERATIONS);
  for (const name of PROCEDURE_OPERATIONS) if (!hasProcedures) later[name] = 0;
  const { archive, storeFaults, operations } = drawPast(random);
  return {
    ...plan,
    faults: { ...plan.faults, ...storeFaults },
    operations: { ...first, ...later, ...operations },
    ...archive === undefined ? {} : { archive },
  };
}

/** Copies of databases, their past, and an archive. */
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

/** The run needs a model of the log. */
export function hasPast({ archive, operations }: Plan): boolean {
  return archive !== undefined || PAST_OPERATIONS.some((name) => operations[name] > 0);
}

/** Databases have a module with a timer. */
export function hasProcedures({ operations }: Plan): boolean {
  return PROCEDURE_OPERATIONS.some((name) => operations[name] > 0);
}

function drawFaults(random: SeededRandom, machines: number): Record<ClusterFault, number> {
  const faults = drawWeights(random, CLUSTER_FAULTS);
  for (const fault of RARE) faults[fault] = Math.min(faults[fault], 2);
  // Together they take more copies than a majority can spare.
  const excluded = machines === 1 ? NEEDS_OTHERS : random.chance(0.5) ? SPOILING : TAKES_COPIES;
  for (const fault of excluded) faults[fault] = 0;
  return faults;
}

/** Whether a disk may lose what it had called durable. */
export function spoilsDisks(faults: Plan["faults"]): boolean {
  return SPOILING.some((fault) => faults[fault] > 0);
}

/** A name, as often as its weight says; undefined when none has any. */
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
