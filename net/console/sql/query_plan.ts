import type { SqlRowArray } from "../../client/mod.ts";

/** A step of EXPLAIN QUERY PLAN, and those that it needs. */
export interface PlanStep {
  readonly text: string;
  /** Reads a whole table or index: slow when that is large. */
  readonly isScan: boolean;
  readonly steps: readonly PlanStep[];
}

/** @param rows of EXPLAIN QUERY PLAN: id, parent, unused, detail */
export function toPlanSteps(rows: readonly SqlRowArray[], parent: unknown = 0n): PlanStep[] {
  return rows.filter((row) => row[1] === parent).map(([id, , , detail]) => ({
    text: String(detail),
    isScan: /^SCAN (?!CONSTANT ROW|\d+ CONSTANT ROWS)/.test(String(detail)),
    steps: toPlanSteps(rows, id),
  }));
}

/** Whether a result is such a plan, which somebody asked for by hand. */
export function isPlan(columns: readonly string[]): boolean {
  return columns.join() === "id,parent,notused,detail";
}
