import { pauseMs } from "../calls/retry.ts";
import type { QueryTarget } from "../query_calls.ts";
import { toNodeTimeoutMs } from "../values/call_arguments.ts";

/** The settings that all attempts of a transaction share. */
export interface TransactionTarget extends QueryTarget {
  readonly inTransaction: true;
  /** The default for the `guard` option of each statement. */
  readonly guard: boolean | undefined;
  /** The commit's idempotency key. */
  readonly key: string | undefined;
  /** The deadline, on the runtime's monotonic clock. */
  readonly deadlineMs: number;
  /** See `CallLimits`. */
  readonly ownTimeoutMs: number | undefined;
  readonly signal: AbortSignal | undefined;
}

/**
 * Looks up whether a keyed transaction committed. The leader reports `waiting` for as long as the transaction
 * holds the write lock, so `false` means that it can no longer commit.
 *
 * @returns undefined if the lookup failed or timed out
 */
export async function hasCommitted(
  { runner, path, key, deadlineMs, ownTimeoutMs, signal }: TransactionTarget,
): Promise<boolean | undefined> {
  const { runtime } = runner;
  for (let lookups = 1;; lookups++) {
    const timeoutMs = deadlineMs - runtime.nowMs();
    const response = await runner.run({
      method: "GET",
      path: `${path}/outcome?timeout_ms=${toNodeTimeoutMs(timeoutMs)}`,
      isWrite: false,
      idempotencyKey: key,
      repeat: "always",
      skipsQueue: true,
      purpose: "leader",
      timeoutMs,
      ownTimeoutMs,
      signal,
    }).catch(() => undefined);
    if (response?.outcome === "committed") return true;
    if (response?.outcome === "not_done") return false;
    if (response?.outcome !== "waiting") return undefined;
    await runtime.sleep(pauseMs(lookups, runtime.random()), signal ?? new AbortController().signal);
  }
}
