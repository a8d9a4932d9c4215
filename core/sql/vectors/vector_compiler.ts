import { type PreparedText, SqliteError } from "../engine.ts";
import type { SqlSession } from "../sql_session.ts";
import { translateVectorSql } from "./vector_sql.ts";

/**
 * Compiles a user's statement. libSQL's vector index syntax is translated only after SQLite has rejected it, so
 * that other statements pay nothing. A translation depends on the schema, so writers do not cache it.
 */
export function prepareWithVectors(
  session: SqlSession,
  sql: string,
  isCacheable: boolean,
  prepare: (sql: string, isCacheable: boolean) => PreparedText,
): PreparedText & { readonly isCacheable: boolean } {
  let translated: string | undefined;
  try {
    const { statement, rest } = prepare(sql, isCacheable);
    return { statement, rest, isCacheable };
  } catch (error) {
    if (error instanceof SqliteError) translated = translateVectorSql(session.vectorSearches, sql, error);
    if (translated === undefined) throw error;
  }
  isCacheable &&= session.vectorSearches.hasCandidates;
  try {
    return { ...prepare(translated, isCacheable), isCacheable };
  } catch (error) {
    // The offset would refer to SQL that the client has never seen.
    throw error instanceof SqliteError ? new SqliteError(error.resultCode, error.message, undefined) : error;
  }
}
