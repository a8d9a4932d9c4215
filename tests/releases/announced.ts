/**
 * The only allowed differences from the last release. Empty both lists when you record a release.
 */
import type { EntryName } from "../scripts/entries.ts";

interface Announced {
  /** Words from the entry that announces the change, in the newest section of the changelog. */
  readonly changelog: string;
}

/** Parts of the public interface, as `formats/surface_test.ts` describes their loss. */
export interface Removal extends Announced {
  readonly losses: RegExp;
}

/** Generated scripts whose text matches. The comparison checks both results against native SQLite. */
export interface ScriptCorrection extends Announced {
  readonly reference: "SQLite";
  readonly scripts: RegExp;
  /** Set if the script may now be rejected, as `scripts/documented.ts` allows, although its result was right. */
  readonly mayBeRejected?: true;
  /** Defaults to all entry points. */
  readonly entries?: readonly EntryName[];
}

/** Generated statements and schedules whose text matches. The comparison checks the new result against MySQL 8. */
export interface MysqlCorrection extends Announced {
  readonly reference: "MySQL";
  readonly mysql: RegExp;
}

/** Generated requests whose SQL matches. `dqlite/differential_test.ts` checks the new results against dqlite. */
export interface DqliteCorrection extends Announced {
  readonly reference: "dqlite";
  readonly dqlite: RegExp;
}

/** Results of one program in `programs/`. */
export interface ProgramCorrection extends Announced {
  /** The source of the correct values, such as a command for the `sqlite3` shell or a section of the manual. */
  readonly reference: string;
  readonly program: string;
  /** The correct values, by the labels that the program passes to `note`. */
  readonly correct: Readonly<Record<string, unknown>>;
}

export type Correction = ScriptCorrection | MysqlCorrection | DqliteCorrection | ProgramCorrection;

export const REMOVED: readonly Removal[] = [
  { changelog: "The event `libsql_setting_removed` is gone", losses: /^events: libsql_setting_removed$/ },
];

/** Results that have changed. Each names the reference that shows the correct one. */
export const CORRECTED: readonly Correction[] = [
  {
    changelog: "These functions now fail until their own request or transaction has set them",
    reference: "SQLite",
    scripts: /\b(?:changes|last_insert_rowid)\(/,
    mayBeRejected: true,
    entries: ["batch", "line"],
  },
];

/** Looks up the corrected results. */
export class Corrections {
  readonly #list: readonly Correction[];

  constructor(list: readonly Correction[] = CORRECTED) {
    this.#list = list;
  }

  namesScript(entry: EntryName, text: string): boolean {
    return this.#ofScript(entry, text).length > 0;
  }

  mayRejectScript(entry: EntryName, text: string): boolean {
    return this.#ofScript(entry, text).some(({ mayBeRejected }) => mayBeRejected);
  }

  #ofScript(entry: EntryName, text: string): ScriptCorrection[] {
    return this.#list.filter((each) => "scripts" in each)
      .filter(({ scripts, entries }) => scripts.test(text) && (entries?.includes(entry) ?? true));
  }

  namesMysql(text: string): boolean {
    return this.#list.some((each) => "mysql" in each && each.mysql.test(text));
  }

  namesDqlite(sql: string): boolean {
    return this.#list.some((each) => "dqlite" in each && each.dqlite.test(sql));
  }

  /** Returns a program's corrected values by label. */
  valuesOf(program: string): Record<string, unknown> {
    const own = this.#list.map((each) => "program" in each && each.program === program ? each.correct : {});
    return Object.assign({}, ...own);
  }
}
