import type { StatementText } from "../../common/sql_text.ts";

/** The maximum number of rows displayed. An export includes all rows. */
export const RESULT_ROWS_MAX = 1_000;

const SELECTS: ReadonlySet<string> = new Set(["SELECT", "VALUES", "WITH"]);

/**
 * Wraps a query so that it returns at most `RESULT_ROWS_MAX` + 1 rows. The extra row reveals whether the
 * result was truncated. Returns undefined if the statement is not a query.
 */
export function cappedQuery({ text, kind, keyword }: StatementText): string | undefined {
  if (kind !== "read" || !SELECTS.has(keyword)) return undefined;
  return `SELECT * FROM (\n${text}\n) LIMIT ${RESULT_ROWS_MAX + 1}`;
}

/** Removes the suffixes that SQLite adds to duplicate column names in a subquery, as in `id:1`. */
export function withoutNumbers(columns: readonly string[]): string[] {
  const seen = new Set<string>();
  return columns.map((column) => {
    seen.add(column);
    const name = column.replace(/:\d+$/, "");
    return seen.has(name) ? name : column;
  });
}
