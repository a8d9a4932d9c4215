/**
 * The allowed differences from SQLite. Each one is in the manual. Delete a row when the
 * difference disappears, and never add one to make a script pass.
 *
 * `Reference` applies two more differences to all entry points: `PRAGMA foreign_keys` may take effect inside a
 * transaction, and a rebuild keeps the rows that refer to its table (foreign-keys.md).
 */
import { ENTRY_NAMES, type EntryName } from "./entries.ts";
import type { Step } from "./reference.ts";

export interface Difference {
  readonly entries: readonly EntryName[];
  /** Whether the statement may fail with this message, although SQLite runs it. */
  readonly rejects?: (step: Step, message: string, statementCount: number) => boolean;
  /** Whether this error of SQLite may go unreported. */
  readonly ignores?: (step: Step, error: string) => boolean;
  /** Whether a failure may also undo these steps, the last of which failed. */
  readonly undoes?: (steps: readonly Step[]) => boolean;
  /** Whether SQLite has no equivalent for what follows this statement. */
  readonly diverges?: (step: Step, error: string) => boolean;
  /** Set if a failure must undo the whole script. */
  readonly isAtomic?: true;
}

const CONNECTIONS: readonly EntryName[] = ["terminal", "libsql", "dqlite", "mysql"];
const SEQUENCES: readonly EntryName[] = ["libsql-sequence", "dqlite-sequence"];
const REQUESTS: readonly EntryName[] = ["batch", "line"];
const MODULES: readonly EntryName[] = ["module", "local-module"];
const MIGRATIONS: readonly EntryName[] = ["migrate", "local-migrate", ...MODULES];
export const CONTROL = /^(BEGIN|START|COMMIT|END|ROLLBACK|SAVEPOINT|RELEASE)\b/i;
export const CREATES_TEMPORARY = /^CREATE (TEMP|TABLE temp\.)/;

const usesOutlived = ({ sql, outlivedNames }: Step): boolean =>
  sql.split(/\W+/).some((word) => outlivedNames.includes(word)) ||
  // The trigger g is on the table c.
  (outlivedNames.includes("g") && sql.includes("INTO c"));

export const DIFFERENCES: readonly Difference[] = [
  // import-export.md and http-api.md: a migration, a load into a new database and a request are atomic.
  { entries: [...MIGRATIONS, "load-new", ...REQUESTS], isAtomic: true },
  // http-api.md and other-protocols.md: a request cannot control its transaction.
  { entries: REQUESTS, rejects: ({ sql }, message) => CONTROL.test(sql) && /transaction/i.test(message) },
  // sqlite.md: a request cannot read a counter that it has not set.
  {
    entries: REQUESTS,
    rejects: ({ sql }, message) => /changes\(|last_insert_rowid\(/.test(sql) && /has no value/.test(message),
  },
  // import-export.md and `load --help`: BEGIN and COMMIT are ignored, and ROLLBACK is an error.
  {
    entries: [...MIGRATIONS, "load-existing"],
    rejects: ({ sql }, message) => sql.startsWith("ROLLBACK") && message.includes("ROLLBACK"),
    ignores: (_, error) => /cannot (start a transaction|commit)/.test(error),
  },
  // `load --help`: each batch is atomic and checks foreign keys at its end, and RELEASE is ignored.
  {
    entries: ["load-existing"],
    undoes: () => true,
    ignores: ({ sql }, error) => sql.startsWith("RELEASE") && error.includes("no such savepoint"),
    diverges: (_, error) => error.includes("FOREIGN KEY"),
  },
  // foreign-keys.md: DROP TABLE fails unless one transaction copies and replaces the table.
  {
    entries: ENTRY_NAMES,
    rejects: ({ isRebuilding }, message) => isRebuilding && /Cannot drop the table p/.test(message),
  },
  // foreign-keys.md: an OFF fails if its stream ends before a statement uses it.
  {
    entries: ["libsql", "libsql-sequence"],
    rejects: ({ sql, isInTransaction }, message) =>
      !isInTransaction && sql.startsWith("PRAGMA foreign_keys") &&
      /Cannot turn foreign keys off/.test(message),
  },
  // reference/modules.md: a module's migration cannot have savepoints.
  {
    entries: MODULES,
    rejects: ({ sql }, message) => /^(SAVEPOINT|RELEASE|ROLLBACK TO)/.test(sql) && /SAVEPOINT/.test(message),
  },
  // foreign-keys.md: with foreign keys off, a batch still cannot orphan rows.
  {
    entries: [...MIGRATIONS, ...REQUESTS],
    rejects: ({ hasKeysOff }, message) => hasKeysOff && /foreign.key/i.test(message),
  },
  // foreign-keys.md: neither can a transaction.
  {
    entries: ["shell", "console", ...CONNECTIONS, ...SEQUENCES],
    rejects: ({ hasKeysOff, isInTransaction, temporaryNames }, message) =>
      hasKeysOff && (isInTransaction || temporaryNames.length > 0) && /foreign.key/i.test(message),
  },
  // guarantees.md: while a script has temporary objects, it runs as one transaction.
  {
    entries: ["shell", "console", ...SEQUENCES],
    undoes: ([first, ...rest]) =>
      CREATES_TEMPORARY.test(first!.sql) &&
      rest.every((step) => step.temporaryNames.length > 0 || step.isInTransaction),
  },
  // protocols.md: after an error rolls a connection's transaction back, statements fail until the client ends it.
  {
    entries: ["libsql", "dqlite", "mysql"],
    rejects: ({ sql, isAborted }, message) =>
      isAborted && !sql.startsWith("PRAGMA foreign_keys") &&
      /rolled back by the server|Deadlock/.test(message),
    ignores: ({ sql, isAborted }) => isAborted && /^ROLLBACK;?$/.test(sql),
  },
  // guarantees.md: on a connection, a temporary object needs a transaction and ends with it.
  {
    entries: [...CONNECTIONS, "console", ...SEQUENCES, "line"],
    rejects: ({ sql, isInTransaction }, message, statementCount) =>
      statementCount === 1 && CREATES_TEMPORARY.test(sql) && !isInTransaction && /temporary/i.test(message),
  },
  {
    entries: CONNECTIONS,
    rejects: (step, message) =>
      usesOutlived(step) && /temporary|no such (table|view)|doesn't exist/i.test(message),
    diverges: (step) => CREATES_TEMPORARY.test(step.sql) && usesOutlived(step),
  },
  // mysql.md: as in MySQL, a referenced table cannot be dropped while foreign keys are checked.
  {
    entries: ["mysql"],
    rejects: ({ sql }, message) =>
      sql.startsWith("DROP TABLE p") && /referenced by a foreign key/.test(message),
  },
  // mysql.md: transaction control follows MySQL, which accepts more, commits before a schema change, and keeps
  // temporary tables after ROLLBACK. Like MySQL, it rejects an unclosed comment and the drop of a referenced table.
  {
    entries: ["mysql"],
    rejects: (_, message) => /^(Unterminated comment|Cannot drop table '\w+' referenced by)/.test(message),
    diverges: ({ sql, isInTransaction, temporaryNames }, error) =>
      (sql.startsWith("ROLLBACK") && temporaryNames.length > 0) ||
      (CONTROL.test(sql) && error !== "" && !sql.includes("\n")) ||
      (isInTransaction ? /^(CREATE TABLE|DROP|ALTER)/ : /^SAVEPOINT/).test(sql),
  },
];
