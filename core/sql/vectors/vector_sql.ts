import { foldCase, nameOf, tokensOf } from "../../base/sql_tokens.ts";
import { ResultCode, SqliteError } from "../engine.ts";
import { missingFunction } from "../sql_errors.ts";
import type { IndexSearches } from "./index_searches.ts";
import { VECTOR_FUNCTIONS } from "./vector_functions.ts";
import { translateCreateIndex } from "./vector_index.ts";
import { translateSearches } from "./vector_search.ts";
import { VectorError } from "./vector_values.ts";

const OTHER_CONSTRUCTOR = /^vector(?:64|16|b16|8|1bit)$/;
const MISSING_SEARCH = /^no such table: (?:main\.)?vector_top_k$/i;

/**
 * Returns plain SQL for a statement that failed to compile because it creates or searches a vector index.
 *
 * @returns undefined if `error` has another cause
 * @throws SqliteError if the statement misuses a vector feature
 */
export function translateVectorSql(
  searches: IndexSearches,
  sql: string,
  error: SqliteError,
): string | undefined {
  const name = missingFunction(error)?.toLowerCase() ?? "";
  try {
    if (OTHER_CONSTRUCTOR.test(name)) throw new VectorError(`${name}() is not supported; use vector32()`);
    if (name === "libsql_vector_idx") return translateCreateIndex(searches.session, sql);
    return MISSING_SEARCH.test(error.message) ? translateSearches(searches, sql) : undefined;
  } catch (cause) {
    throw cause instanceof VectorError ? new SqliteError(ResultCode.error, cause.message, undefined) : cause;
  }
}

/**
 * Rejects an ALTER TABLE statement that would store a call of a vector function. SQLite rejects such calls in
 * other schema statements, but does not look up the functions in a new column. An expression in ALTER TABLE
 * is always in parentheses, unlike a type such as `vector(3)`. Inside an expression, a type follows AS.
 */
export function rejectStoredVectorCall(sql: string): string | undefined {
  let name = "";
  for (const token of tokensOf(sql)) {
    if (token.text === "(" && token.depth > 0 && VECTOR_FUNCTIONS.has(name)) {
      return `unsafe use of ${name}(): a schema cannot call it, because other SQLite programs lack it`;
    }
    name = name === "as" ? "" : foldCase(nameOf(token));
  }
  return undefined;
}
