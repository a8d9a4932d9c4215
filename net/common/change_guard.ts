import { NodeError } from "../../core/base/errors.ts";
import { textWithoutValues } from "../../core/sql/text_without_values.ts";
import { meansEveryRow } from "../../core/sql_text/every_row.ts";

/**
 * Enforces the `guard` option. Statements in triggers and procedures are not checked, because the caller did
 * not write them.
 *
 * @throws NodeError statement_refused, naming the first UPDATE or DELETE that would change every row
 */
export function requireWhere(statements: readonly { readonly sql: string }[]): void {
  const index = statements.findIndex(({ sql }) => meansEveryRow(sql));
  const sql = statements[index]?.sql;
  if (sql === undefined) return;
  const place = statements.length === 1 ? "" : `statement ${index + 1} of ${statements.length}, `;
  throw new NodeError(
    "statement_refused",
    `Cannot run ${place}${textWithoutValues(sql)}: it has no WHERE clause, so it would change every row, ` +
      "and guard is on; write WHERE true to change every row",
    statements.length === 1 ? {} : { statement_index: index },
  );
}
