/** The retry policy. It is pure: the caller supplies the elapsed time and a random number. */
import type { ErrorDetails, Retry } from "../../../core/base/errors.ts";

/** The maximum backoff before jitter. An election takes about a second. */
const PAUSE_MS_MAX = 1_000;
const PAUSE_MS_MIN = 50;
/** An overload lasts for seconds, and quick retries would multiply it. They skip this many doublings of the backoff. */
const OVERLOAD_STEPS = 3;

export interface FailedAttempt {
  readonly code: string;
  readonly retry: Retry;
  /** Whether the response identified a different leader than the one the client knew about. */
  readonly namedNewLeader: boolean;
  /** Whether the node is too old to recognize the request. See `isFromOlderNode`. */
  readonly isOlder?: boolean;
  /** Whether the call will not try this URL again. See `isUnusableUrl`. */
  readonly isUnusable?: boolean;
  /** Whether the node's queue is full, and calls are piling up in the client too. */
  readonly isOverloaded?: boolean;
}

export interface RetryState {
  /**
   * Whether it is safe to retry the call when its outcome is unknown. True for reads, for writes that have an
   * idempotency key, and for idempotent calls.
   */
  readonly repeatable: boolean;
  /** The number of attempts so far, including the failed one. */
  readonly attempts: number;
  readonly attemptsMax: number;
  /** The number of nodes that this call has not tried yet, excluding nodes known to be down. */
  readonly freshNodes: number;
  readonly elapsedMs: number;
  readonly timeoutMs: number;
  /** A random number in [0, 1). */
  readonly random: number;
}

export type RetryPlan =
  | { readonly again: false; readonly reason: "not_safe" | "attempts" | "time" }
  | { readonly again: true; readonly pauseMs: number };

/**
 * Error codes that affect only the node that was contacted. After such an error, the client can try another
 * node immediately.
 */
const NODE_SPECIFIC_CODES: ReadonlySet<string> = new Set([
  "network_error",
  "invalid_answer",
  "not_leader",
  "stopping",
  "index_not_reached",
  "too_stale",
  "too_many_connections",
  "view_expired",
  "data_damaged",
]);

/** Whether the error concerns only the node that was tried. */
export function isNodeSpecific(code: string): boolean {
  return NODE_SPECIFIC_CODES.has(code);
}

/**
 * Whether a node is still healthy after returning this error code. Other requests can keep using a healthy
 * node.
 */
export function isHealthy(code: string): boolean {
  return code === "not_leader" || code === "view_expired";
}

interface NodeFailure {
  readonly code: string;
  readonly details: Pick<ErrorDetails, "unrecognized">;
}

/**
 * Whether the error comes from a node that runs an older version. The client sends only valid routes and
 * fields, so only an older node can fail to recognize them. During an upgrade, another node may accept the
 * request.
 */
export function isFromOlderNode({ code, details: { unrecognized } }: NodeFailure): boolean {
  return unrecognized === "route" || unrecognized === "field" || code === "method_not_allowed";
}

/** Returns the backoff. Half of it is random, so that clients that failed together do not retry together. */
export function pauseMs(attempts: number, random: number): number {
  const whole = Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN * 2 ** Math.min(attempts - 1, 10));
  return Math.round(whole / 2 + whole / 2 * random);
}

export function planRetry(failed: FailedAttempt, state: RetryState): RetryPlan {
  const { isOlder = false, isUnusable = false } = failed;
  // Expired history never comes back, so a retry on the same node cannot succeed.
  if ((isOlder || failed.code === "view_expired") && state.freshNodes === 0) {
    return { again: false, reason: "not_safe" };
  }
  const needsOtherNode = isOlder || isUnusable;
  const safe = failed.retry === "with_key" ? state.repeatable : failed.retry === "safe" || needsOtherNode;
  if (!safe) return { again: false, reason: "not_safe" };
  if (state.attempts >= state.attemptsMax) return { again: false, reason: "attempts" };
  const immediately = state.freshNodes > 0 &&
    (needsOtherNode || failed.namedNewLeader || isNodeSpecific(failed.code));
  const steps = state.attempts + (failed.isOverloaded ? OVERLOAD_STEPS : 0);
  const pause = immediately ? 0 : pauseMs(steps, state.random);
  if (state.elapsedMs + pause >= state.timeoutMs) return { again: false, reason: "time" };
  return { again: true, pauseMs: pause };
}
