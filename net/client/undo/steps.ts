/** The steps of an undo's transaction. They can be run or printed. */
import { sqlLiteral } from "../../common/value_text.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { SqlStatement } from "../values/row_types.ts";
import type { Remedy } from "./refusal.ts";

export type Step = Write | Check;

export interface Write {
  readonly sql: string;
  /** The form that runs, if it differs from the printed one. */
  readonly bound?: SqlStatement;
  /** Whether the statement changes the user's rows, so that foreign key actions must be off. */
  readonly changesRows?: boolean;
  /** Runs instead if `sql` violates a constraint, so that a later check can name the rows. */
  readonly lenient?: string;
  /** Set if the statement is a check that fails with `sql_error`. */
  readonly refusal?: Pick<Check, "problem" | "remedies">;
}

/** A query that returns a description of each row that prevents the undo. */
export interface Check {
  readonly rows: string;
  readonly problem: string;
  readonly remedies?: readonly Remedy[];
  /** If set, the rows are reported as skipped in this table, and the undo continues. */
  readonly skipsIn?: string;
}

/** Returns an expression for text such as `ticket (id = 7)`. */
export function rowLabel(table: string, columns: readonly string[], values: readonly string[]): string {
  const parts = columns.map((name, at) =>
    `${sqlLiteral(`${name} = `)} || substr(quote(${values[at]}), 1, 100)`
  );
  return `${sqlLiteral(`${table} (`)} || ${parts.join(" || ', ' || ")} || ')'`;
}

/** Yields a script that has the same effect as the steps. A failed check violates a constraint with its name. */
export function* scriptOf(steps: readonly Step[]): Generator<string> {
  yield "PRAGMA foreign_keys = OFF;\nBEGIN;\n";
  for (const step of steps) {
    if ("sql" in step) yield `${step.sql};\n`;
    else if (step.skipsIn === undefined) {
      yield `CREATE TEMP TABLE undo_check (n CONSTRAINT ${quoteName(step.problem)} CHECK (n = 0));\n` +
        `INSERT INTO temp.undo_check SELECT count(*) FROM (${step.rows});\nDROP TABLE temp.undo_check;\n`;
    }
  }
  yield "COMMIT;\nPRAGMA foreign_keys = ON;\n";
}
