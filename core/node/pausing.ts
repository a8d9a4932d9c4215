/** Gives a copy its state. A paused database runs no timers, and only its exact name selects it. */
import type { Commit, FinalCall } from "../group/final_call.ts";
import type { DatabaseState } from "../pages/catalog.ts";
import type { RestoredFile } from "../service/databases.ts";

/** Returns `kept` for the state of the database that is replaced, or `live` if there is none. */
type ChooseState = (file: Partial<RestoredFile>) => DatabaseState | "kept" | Promise<DatabaseState | "kept">;

/** Wraps a commit so that the database gets the chosen state in the same log entry as its name. */
export function withState(commit: Commit, choose: ChooseState): Commit {
  return async (call, facts) => {
    const state = await choose(facts);
    const request = { ...call.request, state };
    return await commit({ ...call, request } as FinalCall, {
      ...facts,
      ...state === "paused" && { isPaused: true },
    });
  };
}
