/**
 * The only allowed differences from an earlier release. Each entry names a wrong result that has been corrected,
 * and the reference that shows the correct one. Never add an entry for a result that was merely different.
 */
import { RELEASE_0_6, RELEASE_0_7 } from "../cluster/older_program.ts";
import type { EntryName } from "../scripts/entries.ts";

interface Described {
  /** The commit of the last release that gave the wrong result. */
  readonly release: string;
  /** The wrong result, in one sentence. */
  readonly wrong: string;
}

/** Generated scripts whose text matches. The comparison checks both results against native SQLite. */
export interface ScriptCorrection extends Described {
  readonly reference: "SQLite";
  readonly scripts: RegExp;
  /** Defaults to all entry points. */
  readonly entries?: readonly EntryName[];
}

/** Generated statements and schedules whose text matches. The comparison checks the new result against MySQL 8. */
export interface MysqlCorrection extends Described {
  readonly reference: "MySQL";
  readonly mysql: RegExp;
}

/** Generated requests whose SQL matches. `dqlite/differential_test.ts` checks the new results against dqlite. */
export interface DqliteCorrection extends Described {
  readonly reference: "dqlite";
  readonly dqlite: RegExp;
}

/** Results of one program in `programs/`. */
export interface ProgramCorrection extends Described {
  /** The source of the correct values, such as a command for the `sqlite3` shell or a section of the manual. */
  readonly reference: string;
  readonly program: string;
  /** The correct values, by the labels that the program passes to `note`. */
  readonly correct: Readonly<Record<string, unknown>>;
}

export type Correction = ScriptCorrection | MysqlCorrection | DqliteCorrection | ProgramCorrection;

const UNCHANGED_LIBRARY = [
  ["author", 1, "Ann"],
  ["author", 2, "Bob"],
  ["book", 1, "by Ann"],
  ["book", 2, "by Bob"],
  ["log", 0, null],
];

export const CORRECTED: readonly Correction[] = [
  {
    release: RELEASE_0_7,
    wrong: "The old books belonged to the new authors that had the same IDs.",
    reference:
      "The sqlite3 shell with foreign keys on deletes them. docs/foreign-keys.md fails a script like this.",
    program: "a script swaps in a parent table with other rows",
    correct: {
      "load": 1,
      "rows after load": UNCHANGED_LIBRARY,
      "batch": { error: "constraint_failed" },
      "rows after batch": UNCHANGED_LIBRARY,
    },
  },
  {
    release: RELEASE_0_7,
    wrong: "An old book belonged to the new author that had the same ID.",
    reference: "The sqlite3 shell with foreign keys on",
    program: "a script archives a parent table and starts again",
    correct: {
      "rows after load": [["author", 1, "Cy"], ["log", 0, null]],
      "rows after batch": [["author", 1, "Cy"], ["log", 0, null]],
    },
  },
  {
    release: RELEASE_0_6,
    wrong: "Next.js served query results from its cache indefinitely, because requests set no cache mode.",
    reference: "The step called no read is stale, in tests/clients/apps/runtimes_test.ts",
    program: "the client passes options to fetch",
    correct: { cache: ["no-store"] },
  },
];
