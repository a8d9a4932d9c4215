/**
 * Rebuilds outdated indexes. An index is outdated if it was computed by a different SQLite build or version.
 * Two builds may evaluate the same expression differently (for example, JSON with real numbers, or LIKE on
 * blobs). One build may then fail to find a row's entry in an index that the other build created. SQLite
 * reports this as a corrupt index.
 */
import { NodeError } from "../../base/errors.ts";
import { type EngineStatement, SqliteError } from "../engine.ts";
import { CORRUPT_INDEX } from "../sql_errors.ts";
import type { SqlSession } from "../sql_session.ts";
import { quoteName } from "../../sql_text/quote_name.ts";

/**
 * Selects the indexes that depend on computed values: expression indexes, indexes on generated columns, and
 * partial indexes.
 */
const COMPUTED = `SELECT json_group_array(DISTINCT i.name)
  FROM sqlite_schema t JOIN pragma_index_list(t.name) i JOIN pragma_index_xinfo(i.name) x
  LEFT JOIN pragma_table_xinfo(t.name) c ON c.cid = x.cid
  WHERE t.type = 'table' AND (i.partial OR x.cid = -2 OR c.hidden IN (2, 3))`;

/** Whether a statement failed because of an outdated index. */
export function isOutdatedIndexError(error: unknown): boolean {
  if (error instanceof SqliteError) return error.resultCode === CORRUPT_INDEX;
  return error instanceof NodeError && error.details.sqlite_code === CORRUPT_INDEX;
}

const firstText = (row: EngineStatement): string => new TextDecoder().decode(row.columnText(0));

function computedIndexes(session: SqlSession): string[] {
  return JSON.parse(session.internal(COMPUTED, [], firstText) ?? "[]");
}

/**
 * Rebuilds the computed indexes one at a time.
 *
 * @param run runs a statement under the request's time limit
 * @returns the names of the indexes
 */
export function rebuildIndexes(session: SqlSession, run: (sql: string) => unknown): string[] {
  const names = computedIndexes(session);
  for (const name of names) run(`REINDEX ${quoteName(name)}`);
  return names;
}

/** Whether the database has computed indexes and its page 1 was last written by a different SQLite version. */
export function hasForeignIndexes(session: SqlSession, writtenBy: number): boolean {
  const [major = 0, minor = 0, patch = 0] = session.sqliteVersion.split(".").map(Number);
  return major * 1_000_000 + minor * 1_000 + patch !== writtenBy && computedIndexes(session).length > 0;
}

/**
 * Rebuilds the computed indexes if a different SQLite version last wrote page 1. Page 1 is then rewritten, so
 * that it records the current SQLite version.
 * @returns the names of the rebuilt indexes
 */
export function reindexIfOutdated(session: SqlSession, writtenBy: number): string[] {
  if (!hasForeignIndexes(session, writtenBy)) return [];
  const names = rebuildIndexes(session, (sql) => session.internal(sql));
  const version = session.internal("PRAGMA user_version", [], (row) => Number(row.columnInteger(0))) ?? 0;
  session.internal(`PRAGMA user_version = ${version}`);
  return names;
}
