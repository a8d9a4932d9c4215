import type { Clock } from "../base/ports.ts";
import type { Commit } from "../group/final_call.ts";
import type { LeaderCalls } from "../group/group_calls.ts";
import type { RollbackOptions, RollbackResponse } from "../service/databases.ts";
import { type KeyedChanges, pointInTimeOf } from "./keyed_changes.ts";
import type { Past } from "./past.ts";
import { withState } from "./pausing.ts";

interface RollbackDeps {
  readonly clock: Clock;
  readonly calls: LeaderCalls;
  readonly past: Past;
  readonly keyed: KeyedChanges;
}

/** See `Databases.rollback`. This node copies the past state, and the leader swaps the names. */
export async function rollBack(
  deps: RollbackDeps,
  name: string,
  options: RollbackOptions,
): Promise<RollbackResponse> {
  const { target, keepAs, isNameGenerated, isPaused, idempotencyKey, timeoutMs } = options;
  const request = [
    "rollback",
    "database" in target ? target.database : pointInTimeOf(target),
    isNameGenerated ? null : keepAs,
    ...isPaused ? ["paused"] : [],
  ];
  const { index, shows, keptAs } = await deps.keyed.run(
    { database: name, idempotencyKey, request, timeoutMs },
    (commit) => {
      const finish = withState(commit, () => isPaused ? "paused" : "kept");
      return swap(deps, name, options, (call, facts) => finish(call, { ...facts, keptAs: keepAs }));
    },
  );
  return { index, ...shows && { shows }, keptAs };
}

async function swap(
  { clock, calls, past }: RollbackDeps,
  name: string,
  { target, keepAs, timeoutMs }: RollbackOptions,
  commit: Commit,
): Promise<RollbackResponse> {
  if ("database" in target) {
    const request = { name, keepAs, to: target.database };
    return await commit({ method: "rollback", request }, {});
  }
  await calls.atLeader("rollback_check", { name, keepAs }, clock.nowMs() + timeoutMs);
  return await past.restore(name, { asOf: target, replace: true, timeoutMs }, commit, { keepAs });
}
