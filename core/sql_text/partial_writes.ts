/**
 * SQLite can undo a failed statement inside a transaction only if it expected an error while compiling it. It overlooks
 * the type checks of `STRICT` tables, a rowid that is not an integer where conflicts do not abort, an overflow in `sum()`,
 * and the errors of table-valued functions and full-text queries. Such a statement needs a savepoint.
 */
import { hasKeywords } from "./keywords.ts";
import { foldCase, nameOf, tokensOf } from "./sql_tokens.ts";

const CONFLICT_WORDS = ["conflict", "ignore", "replace"];
const FAILING_WORDS = ["match", "json_each", "json_tree", "jsonb_each", "jsonb_tree"];
/** SQL that contains none of these, even as part of another word, is safe. */
export const PARTIAL_WRITE_WORDS: readonly string[] = ["strict", "sum", ...CONFLICT_WORDS, ...FAILING_WORDS];
const MENTION = new RegExp(PARTIAL_WRITE_WORDS.join("|"), "i");

/** SQLITE_ERROR, SQLITE_TOOBIG, SQLITE_MISMATCH and SQLITE_CONSTRAINT_DATATYPE. */
const OVERLOOKED_CODES: ReadonlySet<number> = new Set([1, 18, 20, 3091]);

const isOrFail = [hasKeywords("insert", "or", "fail"), hasKeywords("update", "or", "fail")];

/** Whether a statement, or one that uses this table, trigger or view, may keep its earlier rows after an error. */
export function mayWritePartially(sql: string): boolean {
  if (!MENTION.test(sql)) return false;
  let [handlesConflicts, isOneRow, previous] = [false, false, ""];
  for (const token of tokensOf(sql)) {
    const word = foldCase(token.text);
    if (word === "strict" && token.depth === 0) return true;
    if ((word === "(" && previous === "sum") || FAILING_WORDS.includes(foldCase(nameOf(token)))) return true;
    if (previous === "") isOneRow = word === "insert" || word === "replace";
    if (word === "select" || (word === "(" && previous === "," && token.depth === 0)) isOneRow = false;
    handlesConflicts ||= CONFLICT_WORDS.includes(word);
    if (handlesConflicts && !isOneRow) return true;
    previous = word;
  }
  return false;
}

/** Whether a failed statement's savepoint must be rolled back. After other errors, only `FAIL` leaves changes. */
export function needsUndo(sql: string, resultCode: number): boolean {
  return OVERLOOKED_CODES.has(resultCode) && !isOrFail.some((test) => test(sql));
}
