import type { ErrorDetails } from "../../../base/errors.ts";

/** The table that records a database's applied migrations. Clients and module deployments both use this table. */
const TABLE = "applied_migration";

/** The SQL statements for a migration table. A migration is identified by its one-based position in the list. */
export interface MigrationList {
  readonly create: string;
  readonly add: string;
  /** Returns no row if no migration has been applied. */
  readonly find: string;
  readonly select: string;
}

/** @param module the name of a module that has its own migration table */
export function migrationList(module?: string): MigrationList {
  const table = module === undefined ? TABLE : `${TABLE}_${module}`;
  return {
    create: `CREATE TABLE IF NOT EXISTS ${table} (
  number INTEGER PRIMARY KEY, sql TEXT NOT NULL, applied_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP)`,
    add: `INSERT INTO ${table} (number, sql) VALUES (?, ?)`,
    find: `SELECT 1 FROM sqlite_schema WHERE name = '${table}' COLLATE NOCASE`,
    select: `SELECT * FROM ${table} ORDER BY number`,
  };
}

export const {
  create: CREATE_MIGRATIONS,
  add: ADD_MIGRATION,
  find: FIND_MIGRATIONS,
  select: SELECT_MIGRATIONS,
} = migrationList();
/** Selects the deployed modules whose migrations are recorded in the shared table. */
export const MODULES_WITH_SHARED_LIST =
  `SELECT name FROM sqlite_walraft_modules m WHERE json_extract(facts, '$.migrations') > 0
  AND NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE name = ('${TABLE}_' || m.name) COLLATE NOCASE)`;
/** Index of ADD_MIGRATION in a migration's batch. The migration's own statements follow it. */
export const ADD_POSITION = 1;

export interface AppliedMigration {
  readonly number: number;
  readonly sql: string;
  readonly applied_at: string;
}

/**
 * Rewrites a batch error as a migration error. The statement is renumbered to exclude the two bookkeeping
 * statements at the start of the batch.
 */
export function inMigration(
  number: number,
  statementCount: number,
  error: { readonly message: string; readonly details: ErrorDetails },
): { readonly message: string; readonly details: ErrorDetails } {
  const { statement_index: position = 0, ...details } = error.details;
  const index = position - ADD_POSITION - 1;
  const place = index < 0 ? "" : `, statement ${index + 1} of ${statementCount}`;
  const reason = error.message.replace(/^Statement \d+ of \d+: /, "");
  return {
    message: `Cannot apply migration ${number}${place}: ${reason}`,
    details: { ...details, ...(index < 0 ? {} : { statement_index: index }), migration: number },
  };
}

/** Returns the error message for a migration that was edited after it was applied. */
export function changedMigration(number: number, applied: AppliedMigration | undefined): string {
  return `migration ${number} was applied on ${applied?.applied_at} with different SQL, ` +
    `"${applied?.sql.slice(0, 100)}"; restore the original SQL and append the change as a new migration`;
}

/** Returns the error message for a client whose first migration differs from the one that `module` applied. */
export function conflictingList(module: string): string {
  return `${TABLE} holds the migrations of the module ${module}, which start with different SQL; ` +
    `if these migrations are a separate list, first run ALTER TABLE ${TABLE} RENAME TO ${TABLE}_${module}`;
}
