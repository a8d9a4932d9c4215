/**
 * The settings of a dqlite connection that change how SQLite compiles a statement. They travel as a comment in front
 * of each statement that they affect. Statement caches are keyed by text, so a setting cannot reach another client.
 */
export type DqliteSetting = "quoted_strings" | "case_sensitive_like" | "ignore_check_constraints";

const OPENING = "/*dqlite ";
const CLOSING = "*/";

/** Returns the comment for these settings, or "" if there are none. */
export function dqliteMark(settings: readonly DqliteSetting[]): string {
  return settings.length === 0 ? "" : OPENING + settings.join(" ") + CLOSING;
}

/** Returns the statement's `dqliteMark`, or "" if it has none. */
export function dqliteMarkOf(sql: string): string {
  if (!sql.startsWith(OPENING)) return "";
  const end = sql.indexOf(CLOSING);
  return end < 0 ? "" : sql.slice(0, end + CLOSING.length);
}

export function hasDqliteSetting(sql: string, setting: DqliteSetting): boolean {
  return dqliteMarkOf(sql).includes(setting);
}
