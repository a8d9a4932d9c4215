import type { SqlRowArray } from "../../client/mod.ts";

/** A step of EXPLAIN QUERY PLAN with its child steps. */
export interface PlanStep {
  readonly text: string;
  /** Whether the step scans a whole table or index, which can be slow. */
  readonly isScan: boolean;
  readonly steps: readonly PlanStep[];
}

/** @param rows the output of EXPLAIN QUERY PLAN, with the columns id, parent, notused and detail */
export function toPlanSteps(rows: readonly SqlRowArray[], parent: unknown = 0n): PlanStep[] {
  return rows.filter((row) => row[1] === parent).map(([id, , , detail]) => ({
    text: String(detail),
    isScan: /^SCAN (?!CONSTANT ROW|\d+ CONSTANT ROWS)/.test(String(detail)),
    steps: toPlanSteps(rows, id),
  }));
}

/** Whether a result has the columns of EXPLAIN QUERY PLAN. */
export function isPlan(columns: readonly string[]): boolean {
  return columns.join() === "id,parent,notused,detail";
}
