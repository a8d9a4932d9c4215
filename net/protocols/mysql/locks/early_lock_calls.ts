import type { LockCall } from "../sql/parameter_sources.ts";

/** What a run of a statement takes before it can reach a lock call. */
export type RunTakes = "write lock" | "snapshot" | "nothing";

/**
 * Chooses the deferred calls to make before a statement runs. A probe cannot replace this, because it may see other
 * rows, and itself waits for the write lock. The calls keep their order, so the first one that must wait ends the list.
 * @param nameOf returns undefined if a call can concern any lock
 */
export function earlyLockCalls(
  calls: readonly LockCall[],
  nameOf: (call: LockCall) => string | undefined,
  takes: RunTakes,
  canProbe: boolean,
): readonly LockCall[] {
  if (takes === "nothing") return [];
  const taken = new Set<string | undefined>();
  const early: LockCall[] = [];
  for (const call of calls) {
    // A release cannot be undone.
    if (call.values === undefined || isRelease(call)) break;
    const name = nameOf(call);
    if (isTake(call)) {
      // A query's probe waits for nothing, so it can decide a branch.
      if (call.isInBranch && canProbe && takes === "snapshot") break;
      taken.add(name);
    } else if (taken.has(name)) {
      continue;
    }
    early.push(call);
  }
  return early;
}

export function isTake({ lock }: LockCall): boolean {
  return lock === "GET_LOCK";
}

export function isRelease({ lock }: LockCall): boolean {
  return lock.startsWith("RELEASE");
}
