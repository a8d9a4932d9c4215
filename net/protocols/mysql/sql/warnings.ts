import type { Warning } from "../values/assignment.ts";
import { quoted } from "./literals.ts";

/** Returns the query for SHOW WARNINGS. */
export function warningsText(warnings: readonly Warning[]): string {
  const rows = warnings.map(({ code, message }) => `('Warning', ${code}, ${quoted(message)})`);
  const columns = "column1 AS Level, column2 AS Code, column3 AS Message";
  return `SELECT ${columns} FROM (VALUES ${rows.join() || "(NULL, NULL, NULL)"})${
    rows.length === 0 ? " WHERE 0" : ""
  }`;
}
