import type { LogIndex, Milliseconds } from "../base/ids.ts";
import type { GroupMethods, LeaderCalls } from "./group_calls.ts";

type FinalMethod =
  | "create_database"
  | "drop_database"
  | "import_finish"
  | "import_finish_unchanged"
  | "rollback";

/** The call to the leader that makes a catalog change take effect. All earlier steps are invisible to clients. */
export type FinalCall = {
  [M in FinalMethod]: { readonly method: M; readonly request: GroupMethods[M]["request"] };
}[FinalMethod];

/** Makes the final call of a catalog change. Returns `facts` together with the log index of the change. */
export type Commit = <Facts extends object>(
  call: FinalCall,
  facts: Facts,
) => Promise<Facts & { readonly index: LogIndex }>;

/** Returns the `Commit` for a request without an idempotency key. */
export function directCommit(calls: LeaderCalls, deadlineMs: () => Milliseconds): Commit {
  return async ({ method, request }, facts) => {
    const result = await calls.atLeader(method, request, deadlineMs());
    return { ...facts, index: typeof result === "number" ? result : result.index };
  };
}
