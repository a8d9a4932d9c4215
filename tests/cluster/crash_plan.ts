/** Generates each round's fault from a seed. */
import type { SeededRandom } from "../support/seeded_random.ts";

/**
 * The fault that a round injects:
 * - `leader`, `follower`: kills that node.
 * - `two`, `all`: kills that many nodes simultaneously.
 * - `starting`: kills a node, and then kills it up to three more times during startup.
 * - `voter`: kills the leader, and then kills the first node that persists a vote in the election.
 * - `away`: lets a follower fall far behind, and kills the follower or the leader during catch-up.
 * - `frozen`: pauses the leader (SIGSTOP) until a new leader is elected, and then kills or resumes it.
 * - `serving_killed`: kills a serving process.
 * - `serving_stopped`: pauses a serving process, and then resumes it or waits for its node to kill it.
 */
export type FaultKind =
  | "leader"
  | "follower"
  | "two"
  | "all"
  | "starting"
  | "voter"
  | "away"
  | "frozen"
  | ServingFault;
export type ServingFault = typeof SERVING_FAULTS[number];

const SERVING_FAULTS = ["serving_killed", "serving_stopped"] as const;
/** The share of faults that target a serving process, in the rounds that have such processes. */
const SERVING_SHARE = 0.35;

export interface RoundPlan {
  readonly kind: FaultKind;
  /** Number of acknowledged writes to wait for before the fault. */
  readonly writesBefore: number;
  /** Additional delay, so that the kill does not always directly follow a response. */
  readonly delayMs: number;
  /**
   * Whether to delay the fault until a checkpoint runs. A checkpoint is detected by a change to the node's
   * `.db` files.
   */
  readonly atCheckpoint: boolean;
  /** When to restart the node: immediately, once the other nodes accept writes, or after `downMs`. */
  readonly restart: "at_once" | "after_failover" | "after_pause";
  readonly downMs: number;
  /** The delays between starting a node and killing it, for the `starting` and `away` faults. */
  readonly startingMs: readonly number[];
  /** A random number that selects among nodes and fault variants. */
  readonly choice: number;
  /** Whether the next round waits for all nodes to catch up, instead of starting as soon as writes succeed. */
  readonly waitsForAll: boolean;
}

const KINDS: readonly (readonly [FaultKind, number])[] = [
  ["leader", 40],
  ["follower", 13],
  ["two", 10],
  ["all", 9],
  ["starting", 10],
  ["voter", 6],
  ["away", 6],
  ["frozen", 6],
];
/** Approximate time from process start until a node serves requests. */
const STARTING_MS_MAX = 450;

function drawKind(random: SeededRandom): FaultKind {
  let left = random.next() * KINDS.reduce((sum, [, weight]) => sum + weight, 0);
  for (const [kind, weight] of KINDS) {
    left -= weight;
    if (left < 0) return kind;
  }
  return "leader";
}

export function drawRound(random: SeededRandom, hasServingProcesses: boolean): RoundPlan {
  const plan: RoundPlan = {
    kind: drawKind(random),
    writesBefore: random.chance(0.2) ? 0 : random.integer(1, 60),
    delayMs: random.next() * 20,
    atCheckpoint: random.chance(0.15),
    restart: random.pick(["at_once", "after_failover", "after_failover", "after_pause"] as const),
    downMs: random.next() * 250,
    startingMs: Array.from({ length: random.integer(1, 3) }, () => random.next() * STARTING_MS_MAX),
    choice: random.word(),
    waitsForAll: random.chance(0.35),
  };
  return hasServingProcesses && random.chance(SERVING_SHARE)
    ? { ...plan, kind: random.pick(SERVING_FAULTS) }
    : plan;
}
