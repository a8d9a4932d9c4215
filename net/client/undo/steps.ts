/** The steps of an undo's transaction. They can be run or printed. */
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import type { SqlStatement } from "../values/row_types.ts";
import type { Remedy } from "./refusal.ts";

export type Step = Write | Check | Report | Loop;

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
  /** Whether a failure only means that the later entries must be examined further. */
  readonly isRace?: boolean;
}

/** A query that describes the rows that the undo does not restore exactly. */
export interface Report {
  readonly rows: string;
  readonly report: "kept" | "skipped" | "renumbered";
}

/** Steps that run again as long as one of their reports finds a row. */
export interface Loop {
  readonly repeat: readonly Step[];
}

/** Steps that run before and after the undo's changes. */
export interface Phases {
  readonly before: readonly Step[];
  readonly after: readonly Step[];
}

/** Rows that cannot be restored, but that the user can choose to leave out. */
export interface Conflict {
  /** A query with the columns `label` and `id`, which is the rowid in the group's temporary table. */
  readonly rows: string;
  readonly problem: string;
}

/** A script cannot loop. If this many passes are too few, a later check fails. */
const PRINTED_PASSES = 3;

/** Yields a script that has the same effect as the steps. A failed check violates a constraint with its name. */
export function* scriptOf(steps: readonly Step[]): Generator<string> {
  yield "PRAGMA foreign_keys = OFF;\nBEGIN;\n";
  for (const step of steps) yield* statementsOf(step);
  yield "COMMIT;\nPRAGMA foreign_keys = ON;\n";
}

function* statementsOf(step: Step): Generator<string> {
  if ("sql" in step) yield `${step.sql};\n`;
  else if ("repeat" in step) {
    for (let pass = 0; pass < PRINTED_PASSES; pass++) {
      for (const each of step.repeat) yield* statementsOf(each);
    }
  } else if ("problem" in step) {
    yield `CREATE TEMP TABLE undo_check (n CONSTRAINT ${quoteName(step.problem)} CHECK (n = 0));\n` +
      `INSERT INTO temp.undo_check SELECT count(*) FROM (${step.rows});\nDROP TABLE temp.undo_check;\n`;
  }
}
