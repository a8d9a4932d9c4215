import { catching, type MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import type { EncodedFields } from "../../../../core/sql/values.ts";
import type { RunOptions, Session } from "../../../server/sessions/session.ts";
import { withTimeoutAdvice } from "../../../server/sessions/timeout_setting.ts";
import { CanceledBegin } from "../failure.ts";
import { failureOf } from "../failure_codes.ts";
import type { SqlitePlan } from "../sql/run_plan.ts";

type Run = (session: Session, options: RunOptions) => MaybePromise<EncodedFields | undefined>;

/** Runs a query again if its result was too large for memory. Otherwise, throws the error for a MySQL client. */
export function afterFailure(
  { statement: { kind }, queryTimeoutMs }: SqlitePlan,
  format: string,
  session: Session,
  run: Run,
  error: unknown,
): ReturnType<Run> {
  if (kind === "begin_immediate" && error instanceof NodeError && error.code === "cancelled") {
    const { number, state, message } = failureOf(error);
    throw new CanceledBegin(number, state, message);
  }
  if (kind !== "read") throw error;
  const rethrow = (error: unknown): never => {
    throw queryTimeoutMs === undefined ? error : withTimeoutAdvice(error, "SET max_execution_time = MS");
  };
  if (!session.maySpool(error)) return rethrow(error);
  return catching(() => run(session, { format, queryTimeoutMs, isSpooled: true }), rethrow);
}
