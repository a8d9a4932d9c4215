import { statementSize } from "../../sql/statement_size.ts";
import type { Statement } from "../../sql/values.ts";
import { keywordOf } from "../../sql_text/statements.ts";

/** Longer SQL is mostly a bulk insert. JavaScript also scans the text, which cannot be aborted. */
export const TEXT_LENGTH_MAX = 10_000;
/** JavaScript copies and hashes the parameters, too. */
export const STATEMENT_BYTES_MAX = 64 * 1024;
/** Only these statements leave the schema and the connection's settings as they are. */
const KEYWORDS: ReadonlySet<string> = new Set(
  ["SELECT", "VALUES", "WITH", "INSERT", "REPLACE", "UPDATE", "DELETE", "SAVEPOINT", "RELEASE", "ROLLBACK"],
);

/** Whether a statement is tried on the main thread. Compiling it can still show that it needs an executor. */
export function isInlineCandidate(statement: Statement): boolean {
  return statement.sql.length <= TEXT_LENGTH_MAX && KEYWORDS.has(keywordOf(statement.sql)) &&
    statementSize(statement) <= STATEMENT_BYTES_MAX;
}
