import type { Warning } from "../values/assignment.ts";
import { quoted } from "./literals.ts";

/** asyncmy fetches warnings automatically, and loses its connection if a column reports the default length of 4 GiB. */
export const WARNING_TYPES = "varchar(7),exact|bigint|varchar(16383),exact";

/** Returns the query for SHOW WARNINGS. */
export function warningsText(warnings: readonly Warning[]): string {
  const rows = warnings.map(({ code, message }) => `('Warning', ${code}, ${quoted(message)})`);
  const columns = "column1 AS Level, column2 AS Code, column3 AS Message";
  return `SELECT ${columns} FROM (VALUES ${rows.join() || "(NULL, NULL, NULL)"})${
    rows.length === 0 ? " WHERE 0" : ""
  }`;
}
