import { keywordOf } from "../../sql_text/statements.ts";
import { type EngineStatement, type PreparedText, ResultCode, SqliteError } from "../engine.ts";
import type { IndexSearches } from "./index_searches.ts";
import { type Inspect, withCandidates } from "./nearest_rewrite.ts";
import { compileTranslation } from "./vector_sql.ts";

type Prepare = (sql: string, isCacheable: boolean) => PreparedText;

const DISTANCE_CALL = /vector_distance_/i;

/**
 * Compiles a user's statement. libSQL's vector index syntax is translated only after SQLite has rejected it, so
 * that other statements pay nothing. A translation depends on the schema, so writers do not cache it.
 */
export function prepareWithVectors(
  searches: IndexSearches,
  sql: string,
  isCacheable: boolean,
  prepare: Prepare,
): PreparedText & { readonly isCacheable: boolean } {
  const mayRewrite = searches.hasCandidates && DISTANCE_CALL.test(sql) && searches.indexes().length > 0;
  const compile = (text: string, isCacheable: boolean) => {
    let { statement, rest } = prepare(text, isCacheable);
    if (mayRewrite && statement?.isReadOnly && keywordOf(rest) === "") {
      statement.finalize();
      ({ statement, rest } = prepare(
        withCandidates(text, searches.indexes(), inspector(prepare)),
        isCacheable,
      ));
    }
    return { statement, rest, isCacheable };
  };
  try {
    return compile(sql, isCacheable);
  } catch (error) {
    if (!(error instanceof SqliteError)) throw error;
    return compileTranslation(
      searches,
      sql,
      error,
      (text) => compile(text, isCacheable && searches.hasCandidates),
    );
  }
}

function inspector(prepare: Prepare): Inspect {
  return (sql, read) => {
    let statement: EngineStatement | undefined;
    try {
      statement = prepare(sql, false).statement;
      const result = statement && read(statement);
      statement?.finalize();
      return result;
    } catch (error) {
      if (!(error instanceof SqliteError)) throw error;
      statement?.finalize();
      // A timeout must not leave the slow form in the statement cache.
      if (error.primaryCode !== ResultCode.error && error.primaryCode !== ResultCode.tooBig) throw error;
      return undefined;
    }
  };
}
