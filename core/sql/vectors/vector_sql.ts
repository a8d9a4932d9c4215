import { foldCase, nameOf, tokensOf } from "../../sql_text/sql_tokens.ts";
import { messageOf } from "../../base/thrown.ts";
import { ResultCode, SqliteError } from "../engine.ts";
import { FIND_KEYS } from "./correlated_search.ts";
import type { IndexSearches } from "./index_searches.ts";
import { VECTOR_FUNCTIONS } from "./vector_functions.ts";
import { closingOf, translateCreateIndex } from "./vector_index.ts";
import { translateSearches } from "./vector_search.ts";
import { VectorError } from "./vector_values.ts";

/** These patterns match the start of SQLite's message, because Deno's driver appends the statement. */
const OTHER_CONSTRUCTOR = /^no such function: (vector(?:64|16|b16|8|1bit))(?: |$)/i;
const MISSING_INDEX = /^no such function: libsql_vector_idx(?: |$)/i;
const MISSING_SEARCH = /^no such table: (?:main\.)?vector_top_k(?: |$)/i;
const MISSING_COLUMN = /^no such column: (\S+)/;
const JOIN_ADVICE =
  "if it is an argument of vector_top_k from a joined table, put the call after that table " +
  "in a SELECT, and join it with a comma or ON, without parentheses";

/**
 * Passes plain SQL to `compile` for a statement that failed to compile because it creates or searches a vector index.
 *
 * @throws `error` if it has another cause, or SqliteError if the statement misuses a vector feature
 */
export function compileTranslation<T>(
  searches: IndexSearches,
  sql: string,
  error: unknown,
  compile: (sql: string) => T,
): T {
  const message = messageOf(error);
  const other = OTHER_CONSTRUCTOR.exec(message)?.[1]?.toLowerCase();
  try {
    if (other !== undefined) throw new VectorError(`${other}() is not supported; use vector32()`);
    if (MISSING_INDEX.test(message)) return compile(translateCreateIndex(searches.session, sql));
    if (MISSING_SEARCH.test(message)) return compileSearches(searches, sql, compile);
  } catch (cause) {
    if (cause instanceof VectorError) throw new SqliteError(ResultCode.error, cause.message, undefined);
    // The offset would refer to SQL that the client has never seen.
    throw cause instanceof SqliteError ? new SqliteError(cause.resultCode, cause.message, undefined) : cause;
  }
  throw error;
}

/** Only SQLite can resolve names, so arguments count as correlated after it has reported a missing column. */
function compileSearches<T>(searches: IndexSearches, sql: string, compile: (sql: string) => T): T {
  const plain = translateSearches(searches, sql, false);
  let correlated = plain;
  try {
    return compile(plain);
  } catch (error) {
    if (MISSING_COLUMN.test(messageOf(error))) correlated = translateSearches(searches, sql, true);
    if (correlated === plain) throw error;
  }
  try {
    return compile(correlated);
  } catch (error) {
    const message = messageOf(error);
    const column = MISSING_COLUMN.exec(message)?.[1];
    if (!column || !/\b(?:join|update)\b/i.test(sql) || !isSubqueryArgument(correlated, column)) throw error;
    throw new VectorError(`${message}; ${JOIN_ADVICE}`);
  }
}

/** Whether the column is an argument of a call that became a subquery, which cannot see the tables next to it. */
function isSubqueryArgument(translation: string, column: string): boolean {
  const tokens = [...tokensOf(translation)];
  return tokens.some(({ text }, at) =>
    text === FIND_KEYS && tokens[at - 1]?.text === "SELECT" &&
    ` ${tokens.slice(at, closingOf(tokens, at + 1)).map(nameOf).join(" ")} `
      .includes(` ${column.replaceAll('"', "").replaceAll(".", " . ")} `)
  );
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
