import type { ErrorDetails } from "../../../base/errors.ts";
import { COMMENT, QUOTED, WORD } from "../../../sql_text/sql_tokens.ts";
import { callsOneOf } from "../../../sql_text/statements.ts";

/** The table that records a database's applied migrations. Clients and module deployments both use this table. */
const TABLE = "applied_migration";

/** The SQL statements for a migration table. A migration is identified by its one-based position in the list. */
export interface MigrationList {
  readonly create: string;
  readonly add: string;
  /** After `add`, these set `last_insert_rowid()` and `changes()` back to 0, as on a new connection. */
  readonly resetCounters: readonly string[];
  /** Returns no row if no migration has been applied. */
  readonly find: string;
  readonly select: string;
}

/** @param module the name of a module that has its own migration table */
export function migrationList(module?: string): MigrationList {
  const table = module === undefined ? TABLE : `${TABLE}_${module}`;
  const removeZero = `DELETE FROM ${table} WHERE number = 0`;
  return {
    create: `CREATE TABLE IF NOT EXISTS ${table} (
  number INTEGER PRIMARY KEY, sql TEXT NOT NULL, applied_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP)`,
    add: `INSERT INTO ${table} (number, sql) VALUES (?, ?)`,
    resetCounters: [`INSERT INTO ${table} (number, sql) VALUES (0, '')`, removeZero, removeZero],
    find: `SELECT 1 FROM sqlite_schema WHERE name = '${table}' COLLATE NOCASE`,
    select: `SELECT * FROM ${table} ORDER BY number`,
  };
}

export const {
  create: CREATE_MIGRATIONS,
  add: ADD_MIGRATION,
  resetCounters: RESET_COUNTERS,
  find: FIND_MIGRATIONS,
  select: SELECT_MIGRATIONS,
} = migrationList();
/** Selects the deployed modules whose migrations are recorded in the shared table. */
export const MODULES_WITH_SHARED_LIST =
  `SELECT name FROM sqlite_walraft_modules m WHERE json_extract(facts, '$.migrations') > 0
  AND NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE name = ('${TABLE}_' || m.name) COLLATE NOCASE)`;
/** Index of ADD_MIGRATION in a migration's batch. The migration's own statements follow it. */
export const ADD_POSITION = 1;

export const callsCounter: (sql: string) => boolean = callsOneOf("last_insert_rowid", "changes");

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

/** Matches a comment, a blob, a quoted text, a word or another visible character. */
const PIECE = new RegExp(String.raw`${COMMENT}|[xX]'\w*'|${QUOTED}|${WORD}|\S`, "g");
/** An error quotes at most this many characters on each side of the first difference. */
const EXCERPT_CHARACTERS = 50;

/** Whether two versions of a migration differ only in line endings, and in whitespace outside quotes. */
export function isSameMigration(applied: string | undefined, text: string): boolean {
  return applied === text || (typeof applied === "string" && firstDifference(applied, text) === undefined);
}

/** Returns the offset of the first difference in each text. Comments count, because they can mark sections. */
function firstDifference(a: string, b: string): [number, number] | undefined {
  const [left, right] = [a.matchAll(PIECE), b.matchAll(PIECE)];
  for (;;) {
    const [x, y] = [left.next().value, right.next().value];
    if (x === undefined && y === undefined) return undefined;
    if (x && y && normalize(x[0]) === normalize(y[0])) continue;
    let shared = 0;
    while (x && y && x[0][shared] === y[0][shared]) shared++;
    return [(x?.index ?? a.length) + shared, (y?.index ?? b.length) + shared];
  }
}

function normalize(piece: string): string {
  // A statement's parameters are recorded as JSON in a line comment, where inner whitespace is significant.
  if (piece.startsWith("--")) return piece.trimEnd();
  return piece.startsWith("/*") ? piece.replace(/\s+/g, " ") : piece.replaceAll("\r\n", "\n");
}

/** Returns the error message for a migration that was edited after it was applied. */
export function changedMigration(
  number: number,
  applied: AppliedMigration | undefined,
  text: string,
): string {
  const original = String(applied?.sql ?? "");
  const [before, after] = firstDifference(original, text) ?? [0, 0];
  const excerpt = (sql: string, at: number): string =>
    JSON.stringify(sql.slice(Math.max(0, at - EXCERPT_CHARACTERS), at + EXCERPT_CHARACTERS));
  return `migration ${number} was applied on ${applied?.applied_at} with different SQL, ` +
    `${excerpt(original, before)}, which is now ${excerpt(text, after)}; ` +
    "restore the original SQL and append the change as a new migration";
}

/** Returns the error message for a client whose first migration differs from the one that `module` applied. */
export function conflictingList(module: string): string {
  return `${TABLE} holds the migrations of the module ${module}, which start with different SQL; ` +
    `if these migrations are a separate list, first run ALTER TABLE ${TABLE} RENAME TO ${TABLE}_${module}`;
}
