/** Gives a copy its state. A paused database runs no timers, and only its exact name selects it. */
import type { Commit, FinalCall } from "../group/final_call.ts";
import { notUpgraded } from "../group/members/format_gate.ts";
import type { DatabaseState } from "../pages/catalog.ts";
import type { RestoredFile } from "../service/databases.ts";
import type { Sql } from "../service/sql.ts";

/** Returns `kept` for the state of the database that is replaced, or `live` if there is none. */
type ChooseState = (file: Partial<RestoredFile>) => DatabaseState | "kept" | Promise<DatabaseState | "kept">;

export type OlderLeader = Pick<Sql, "mayHaveOlderLeader">;

/** Wraps a commit so that the database gets the chosen state in the same log entry as its name. */
export function withState(commit: Commit, node: OlderLeader, choose: ChooseState): Commit {
  return async (call, facts) => {
    const state = await choose(facts);
    if (state === "paused") requirePausing(node);
    // Remove after 0.14 the field `isUndone`, which a leader that runs 0.13.0 reads instead of `state`.
    const request = { ...call.request, state, ...state === "undone" && { isUndone: true } };
    return await commit({ ...call, request } as FinalCall, {
      ...facts,
      ...state === "paused" && { isPaused: true },
    });
  };
}

/** Remove after 0.14: a leader that runs 0.13.0 would create a live copy. */
export function requirePausing(node: OlderLeader): void {
  requireUpgradedLeader(node, "A paused copy");
}

/** Remove after 0.14. */
export function requireUpgradedLeader(node: OlderLeader, label: string): void {
  if (!node.mayHaveOlderLeader()) return;
  throw notUpgraded(label, "the leader may run an older one. Upgrade it, then try again");
}
