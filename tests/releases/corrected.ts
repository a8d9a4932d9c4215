/**
 * The only allowed differences from an earlier release. Each entry names a wrong result that has been corrected,
 * and the reference that shows the correct one. Never add an entry for a result that was merely different.
 */
import { RELEASE_0_6 } from "../cluster/older_program.ts";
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

export const CORRECTED: readonly Correction[] = [
  {
    release: RELEASE_0_6,
    wrong: "Next.js served query results from its cache indefinitely, because requests set no cache mode.",
    reference: "The step called no read is stale, in tests/clients/apps/runtimes_test.ts",
    program: "the client passes options to fetch",
    correct: { cache: ["no-store"] },
  },
];
