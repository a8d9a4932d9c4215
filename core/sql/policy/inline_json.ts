/** The JSON functions that may run inline. */
import { foldCase, nameOf, tokensOf } from "../../sql_text/sql_tokens.ts";
import type { SqlSession } from "../sql_session.ts";

/** These functions parse or copy each argument once, which takes under a millisecond for the largest inline value. */
export const JSON_FUNCTIONS: ReadonlySet<string> = new Set(
  ["json", "json_valid", "json_extract", "->", "->>", "json_object", "json_array", "json_group_array"],
);
/** The guard runs only between the iterations of a loop, so the calls in one iteration need a limit. */
const CALLS_MAX = 8;
const EXTRACTING_DEFINITIONS = "SELECT sql FROM sqlite_schema WHERE instr(lower(sql), 'json_extract')";
const UTF8 = new TextDecoder();

/** @param calls the function of each call in the statement's program */
export function areJsonCallsShort(session: SqlSession, sql: string, calls: readonly string[]): boolean {
  if (calls.length > CALLS_MAX) return false;
  if (!calls.includes("json_extract")) return true;
  // Each path searches the value again. A program shows neither their number nor where the call is defined.
  const definitions = session.examineCached(
    EXTRACTING_DEFINITIONS,
    [],
    (row) => UTF8.decode(row.columnText(0)),
  );
  return ![sql, ...definitions].some(extractsSeveralPaths);
}

function extractsSeveralPaths(sql: string): boolean {
  /** For each open parenthesis, the number of commas that may still follow. */
  const commasLeft: number[] = [];
  let previous = "";
  for (const token of tokensOf(sql)) {
    const { text, depth } = token;
    if (text === "(") commasLeft[depth + 1] = previous === "json_extract" ? 1 : Infinity;
    if (text === "," && depth > 0 && --commasLeft[depth]! < 0) return true;
    previous = foldCase(nameOf(token));
  }
  return false;
}
