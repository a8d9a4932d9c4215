import { tokensOf } from "./sql_tokens.ts";
import { keywordOf } from "./statements.ts";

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
  let isChange = false;
  for (const { text, depth } of tokensOf(sql)) {
    if (depth > 0 || !(MAIN_WORD.test(text) || WHERE.test(text))) continue;
    if (isChange) return !WHERE.test(text);
    if (!CHANGES.test(text)) return false;
    isChange = true;
  }
  return isChange;
}
