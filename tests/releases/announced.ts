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
  {
    changelog: "Replace the `--wire` options",
    losses: /^\w+ --(advertise-wire|wire|wire-insecure|wire-port):|: option_renamed$/,
  },
  {
    changelog: "Update alerts that use former names",
    losses: /^metrics: walraft_(sql_workers_replaced|write_sqlite_worker_seconds)_total$/,
  },
  {
    changelog: "Correct the options of a cluster that started on 0.1",
    losses:
      /--allow-old-members:|^events: (old_folder_accepted|engine_kept|format_not_recorded|log_readable_by_older_versions)$/,
  },
  {
    changelog: "libSQL clients always receive the libSQL server's error codes",
    losses: /^(compat |Compatibility\.|\w+ \/v1\/compatibility ).*libsql[-_]?(errors|unique[-_]?code)\b/i,
  },
  {
    changelog: "`walraft/wire` and `walraft/tuple` are removed",
    losses: /^module walraft\/(wire|tuple)$|^dqlite request (hello|read|write)$/,
  },
  {
    changelog: "`walraft compat` no longer has `--release`",
    losses:
      /^(compat --|POST \/v1\/compatibility application\/json\.)(release|mysql[-_](dialect|unmarked[-_]tables))\b/,
  },
  {
    changelog: "Clusters from before 0.5.0 follow the current rules",
    losses:
      /^events: (idempotency_key_reused|old_behavior_kept|mysql_account_ambiguous|mysql_grants_unreviewed)$/,
  },
  {
    changelog: "Put each table rebuild in one transaction or batch",
    losses: /^events: drop_(changed|kept)_rows$/,
  },
  {
    changelog: "Name the databases in each signed token",
    losses: /^events: signed_tokens_unrestricted$/,
  },
  {
    changelog: "`--jwks-reject-bound` is on by default",
    losses: /^\w+ --jwks-reject-bound: the default was false$/,
  },
  {
    changelog: "In a nested Drizzle transaction, do not await a later sibling",
    losses: /Transaction\.setDeadline of walraft$/,
  },
  {
    changelog: "Nodes keep 24 hours of history by default",
    losses: /^\w+ --retain: the default was 0$/,
  },
  {
    changelog: "Resume the copies that must be live",
    losses:
      /^RestoreAsOfResult\.warning of |^events: jwks_copy_granted$|\/(restore|rollback) 200 application\/json\.warning is gone$/,
  },
];

/** Results that have changed. Each names the reference that shows the correct one. */
export const CORRECTED: readonly Correction[] = [
  { changelog: "An index made a MySQL query miss", reference: "MySQL", mysql: /\b(?:name|code)\b/ },
  { changelog: "compared a date with a computed string", reference: "MySQL", mysql: /\b(?:day|at)\b/ },
  { changelog: "A hexadecimal literal in a nested", reference: "MySQL", mysql: /CONCAT\(.*(?:0x|x')/ },
  {
    changelog: "Put each table rebuild in one transaction or batch",
    reference: "SQLite",
    scripts: /DROP TABLE p\b/,
    mayBeRejected: true,
  },
  {
    changelog: "Move a separate `PRAGMA foreign_keys = OFF`",
    reference: "SQLite",
    scripts: /PRAGMA foreign_keys/,
    mayBeRejected: true,
  },
  {
    changelog: "must change before the column is dropped",
    reference: "SQLite 3.55, which rejects the same ALTER TABLE",
    program: "a migration drops a column before it replaces a view",
    correct: { "exit code": 1, rows: [["name"], ["fax"]] },
  },
  {
    changelog: "`local()` runs a node's own engine",
    reference: "A node's result in the same program",
    program: "values keep their types",
    correct: { 'local: "a\\x00é"': { value: "a\0é", type: "text" } },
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
