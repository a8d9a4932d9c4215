/** Detects that a table has changed since a statement was translated. See `StatementOptions.definitions`. */
import { createHash } from "node:crypto";
import type { SqlWithOptions } from "../sql_text/statement_options.ts";

/** The error message ends with this text. */
export const CHANGED_DEFINITION = "a table has changed since the statement was translated";

/** @param definitions the SQL of a table or view, its indexes and its triggers, in any order */
export function definitionDigest(definitions: readonly string[]): string {
  // An index that is not unique changes no result.
  const relevant = definitions.filter((sql) => !sql.startsWith("CREATE INDEX")).sort();
  return createHash("sha256").update(relevant.join("\0")).digest("hex").slice(0, 12);
}

/** A journal records a query without its definitions, so that only a changed result is a conflict. */
export function withoutQueryDefinitions<Query extends SqlWithOptions>(query: Query): Query {
  const { options } = query;
  if (options?.definitions === undefined || options.hasMysqlRules) return query;
  return { ...query, options: { ...options, definitions: undefined } };
}
