import { NodeError } from "../../core/base/errors.ts";
import { textWithoutValues } from "../../core/sql/text_without_values.ts";
import { tokensOf } from "../../core/sql_text/sql_tokens.ts";
import { keywordOf } from "../../core/sql_text/statements.ts";

/**
 * The keywords that can start the main statement after a WITH clause. The first match determines the
 * statement type. These words are reserved, so they cannot be table or column names.
 */
const MAIN_WORD = /^(?:SELECT|VALUES|INSERT|UPDATE|DELETE)$/i;
const CHANGES = /^(?:UPDATE|DELETE)$/i;
const WHERE = /^WHERE$/i;

/**
 * Whether the statement is an UPDATE or DELETE with no top-level WHERE clause. A WHERE in parentheses does
 * not count.
 */
export function meansEveryRow(sql: string): boolean {
  if (!/^(?:WITH|UPDATE|DELETE)$/.test(keywordOf(sql))) return false;
  const [main = "", next = ""] = tokensOf(sql).filter(({ text, depth }) =>
    depth === 0 && (MAIN_WORD.test(text) || WHERE.test(text))
  ).map(({ text }) => text);
  return CHANGES.test(main) && !WHERE.test(next);
}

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
