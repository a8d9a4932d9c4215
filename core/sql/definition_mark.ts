/**
 * A translated statement names the table definitions that it was written for, in a comment. It fails to compile if any
 * of them differs. Older nodes ignore the comment.
 */
import { createHash } from "node:crypto";
import { MYSQL_RULES } from "../sql_text/mysql_triggers.ts";

/** The error message ends with this text. */
export const CHANGED_DEFINITION = "a table has changed since the statement was translated";

/** Ends a query that reads definitions for a translation. The client does not receive its result. */
export const READS_DEFINITIONS = ";/*definitions*/";

const START = "/*tables1 ";
const MARK = /^\/\*tables1 ((?:[^\s/]+=\w+ )+)\*\//;

/** @param definitions the SQL of a table or view, its indexes and its triggers, in any order */
export function definitionDigest(definitions: readonly string[]): string {
  // An index that is not unique changes no result.
  const relevant = definitions.filter((sql) => !sql.startsWith("CREATE INDEX")).sort();
  return createHash("sha256").update(relevant.join("\0")).digest("hex").slice(0, 12);
}

/** Returns the comment for these tables and digests. It follows `MYSQL_RULES` in a write, and ends a query. */
export function definitionMark(digests: ReadonlyMap<string, string>): string {
  const list = Array.from(
    digests,
    ([table, digest]) => `${encodeURIComponent(table.toWellFormed())}=${digest} `,
  );
  return list.length === 0 ? "" : `${START}${list.join("")}*/`;
}

/** Returns a query without its mark. A journal records this text, so that only a changed result is a conflict. */
export function withoutQueryMark(sql: string): string {
  const at = sql.endsWith(" */") ? sql.lastIndexOf(`;${START}`) : -1;
  return at >= 0 && MARK.exec(sql.slice(at + 1))?.[0].length === sql.length - at - 1 ? sql.slice(0, at) : sql;
}

/** Returns the tables and digests in a statement's mark. */
export function markedDefinitions(sql: string): readonly (readonly [table: string, digest: string])[] {
  const at = sql.startsWith(MYSQL_RULES)
    ? MYSQL_RULES.length
    : sql.endsWith(" */")
    ? sql.lastIndexOf(START)
    : -1;
  const list = at < 0 ? undefined : MARK.exec(sql.slice(at))?.[1];
  return Array.from(new URLSearchParams(list?.replaceAll(" ", "&")));
}
