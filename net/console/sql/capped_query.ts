import type { StatementText } from "../../common/sql_text.ts";

/** Rows that are fetched for the page; a file can have them all. */
export const RESULT_ROWS_MAX = 1_000;

const SELECTS: ReadonlySet<string> = new Set(["SELECT", "VALUES", "WITH"]);

/** The same query with one row more than is shown, so that the page knows whether there are more. Undefined for what is no query. */
export function cappedQuery({ text, kind, keyword }: StatementText): string | undefined {
  if (kind !== "read" || !SELECTS.has(keyword)) return undefined;
  return `SELECT * FROM (\n${text}\n) LIMIT ${RESULT_ROWS_MAX + 1}`;
}

/** Around a query SQLite numbers columns of the same name: `id`, `id:1`. */
export function withoutNumbers(columns: readonly string[]): string[] {
  const seen = new Set<string>();
  return columns.map((column) => {
    seen.add(column);
    const name = column.replace(/:\d+$/, "");
    return seen.has(name) ? name : column;
  });
}
