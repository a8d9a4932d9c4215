/** Decides which steps of a batch run, and recognizes the batches that one write can replace. */
import { NodeError } from "../../../core/base/errors.ts";
import type { StatementText } from "../../../core/sql_text/statements.ts";
import type { BoundStatement } from "../../server/sessions/session.ts";
import type { HranaError } from "./errors.ts";
import type { Batch, Condition, Stmt } from "./messages.ts";

/** A skipped step has neither a result nor an error. */
export interface StepOutcome<T> {
  readonly result?: T;
  readonly error?: HranaError;
}

export interface BoundStep extends BoundStatement {
  /** The step's position in its batch. */
  readonly at: number;
}

/** The steps that run if none fails. */
export interface WholeTransaction {
  readonly begin: BoundStep;
  readonly statements: readonly BoundStep[];
  readonly commit: BoundStep;
}

/** @throws NodeError bad_request */
export function isTrue(
  condition: Condition,
  outcomes: readonly StepOutcome<unknown>[],
  isAutocommit: boolean,
): boolean {
  switch (condition.type) {
    case "ok":
    case "error": {
      const outcome = outcomes[condition.step];
      if (outcome === undefined) {
        throw new NodeError(
          "bad_request",
          `Cannot run the request: a condition refers to step ${condition.step}, which is not an earlier step`,
        );
      }
      return (condition.type === "ok" ? outcome.result : outcome.error) !== undefined;
    }
    case "not":
      return !isTrue(condition.cond, outcomes, isAutocommit);
    case "and":
      return condition.conds.every((each) => isTrue(each, outcomes, isAutocommit));
    case "or":
      return condition.conds.some((each) => isTrue(each, outcomes, isAutocommit));
    case "is_autocommit":
      return isAutocommit;
  }
}

const beginsWrite = ({ kind }: StatementText): boolean => kind === "begin" || kind === "begin_immediate";

/**
 * A driver's `batch()` is BEGIN, the statements, COMMIT, and a ROLLBACK that runs after an error.
 * @returns undefined for any other batch, or if a step is invalid
 */
export function wholeTransactionOf(
  { steps }: Batch,
  bind: (stmt: Stmt) => BoundStatement,
): WholeTransaction | undefined {
  const outcomes: StepOutcome<true>[] = [];
  const running: BoundStep[] = [];
  try {
    for (const [at, { condition, stmt }] of steps.entries()) {
      const isAutocommit = running.length === 0 || running.at(-1)!.statement.kind === "commit";
      const runs = condition === undefined || isTrue(condition, outcomes, isAutocommit);
      outcomes.push(runs ? { result: true } : {});
      if (!runs) continue;
      running.push({ at, ...bind(stmt) });
      if (!beginsWrite(running[0]!.statement)) return undefined;
    }
  } catch (error) {
    if (error instanceof NodeError) return undefined;
    throw error;
  }
  if (running.length < 3 || running.at(-1)!.statement.kind !== "commit") return undefined;
  return { begin: running[0]!, statements: running.slice(1, -1), commit: running.at(-1)! };
}
