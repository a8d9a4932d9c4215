import { NodeError } from "../base/errors.ts";
import type { Clock } from "../base/ports.ts";
import type { LeaderCalls } from "../group/group_calls.ts";
import type { RollbackAnswer, RollbackOptions } from "../service/databases.ts";
import type { Past } from "./past.ts";

export interface RollbackDeps {
  readonly clock: Clock;
  readonly calls: LeaderCalls;
  readonly past: Past;
}

/** See `Databases.rollback`. This node copies the past; the leader swaps the names. */
export async function rollBack(
  { clock, calls, past }: RollbackDeps,
  name: string,
  { target, keepAs, timeoutMs }: RollbackOptions,
): Promise<RollbackAnswer> {
  const deadlineMs = clock.nowMs() + timeoutMs;
  const explain = (error: unknown): never => explainOlderLeader(error, name);
  if ("database" in target) {
    const names = { name, keepAs, to: target.database };
    return { index: await calls.atLeader("rollback", names, deadlineMs).catch(explain) };
  }
  await calls.atLeader("rollback_check", { name, keepAs }, deadlineMs).catch(explain);
  const { index, shows } = await past.restore(name, { asOf: target, replace: true, timeoutMs }, { keepAs });
  return { index, shows };
}

function explainOlderLeader(error: unknown, name: string): never {
  if (!(error instanceof NodeError) || error.code !== "not_found") throw error;
  const message =
    `Cannot roll back ${name}: the leader has an older version of walraft, which has no rollbacks; upgrade that member`;
  throw new NodeError("statement_refused", message, error.details, { cause: error });
}
