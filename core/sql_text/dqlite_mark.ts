import { REBUILD_MARK } from "./copied_tables.ts";

/**
 * The settings of a dqlite connection that change how SQLite compiles a statement. They travel as a comment in front
 * of each statement that they affect. Statement caches are keyed by text, so a setting cannot reach another client.
 */
export type DqliteSetting = "quoted_strings" | "case_sensitive_like" | "ignore_check_constraints";

const OPENING = "/*dqlite ";
const CLOSING = "*/";

/** Returns the comment for these settings, or "" if there are none. Only `REBUILD_MARK` may precede it. */
export function dqliteMark(settings: readonly DqliteSetting[]): string {
  return settings.length === 0 ? "" : OPENING + settings.join(" ") + CLOSING;
}

/** Returns the statement's `dqliteMark`, or "" if it has none. */
export function dqliteMarkOf(sql: string): string {
  const start = sql.startsWith(REBUILD_MARK) ? REBUILD_MARK.length : 0;
  if (!sql.startsWith(OPENING, start)) return "";
  const end = sql.indexOf(CLOSING, start);
  return end < 0 ? "" : sql.slice(start, end + CLOSING.length);
}

export function hasDqliteSetting(sql: string, setting: DqliteSetting): boolean {
  return dqliteMarkOf(sql).includes(setting);
}
