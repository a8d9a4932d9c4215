/**
 * SQLite cannot wait for a named lock, so the session makes each call and binds its result as a parameter.
 *
 * The session makes the calls first if a statement always evaluates them, or if SQLite could drop one. Otherwise, they are
 * deferred: when SQLite reaches one that has no result yet, it fails with an error that identifies the call and its
 * arguments. The session then makes that call, and runs the statement again.
 *
 * The failed run would wait for the write lock, or start a transaction's snapshot, before GET_LOCK waits. The client
 * would then miss or block the holder's writes, so the session makes such a call early, and undoes it if it is skipped.
 */
import { NodeError } from "../../../../core/base/errors.ts";
import { DEFERRED_CALL } from "../../../../core/sql/deferred_call.ts";
import { mayDropLockCall } from "./dropped_lock_calls.ts";
import type { Token } from "./grammar/statement.ts";

export const LOCK_FUNCTION = /^(?:GET_LOCK|RELEASE_LOCK|IS_FREE_LOCK|IS_USED_LOCK|RELEASE_ALL_LOCKS)$/;
/** MySQL's limit on the length of a lock name. */
export const NAME_LENGTH_MAX = 64;
/** The parameter value of a call that the session has not made. No lock function returns it. */
export const NOT_CALLED = -1;

/** The words that can skip or delay an expression. */
const CONDITIONAL: ReadonlySet<string> = new Set(
  "IF IIF CASE IFNULL COALESCE FIELD AND && OR || EXISTS FROM WHERE HAVING LIMIT UPDATE SLEEP"
    .split(" "),
);
/** The words after which the rest of an expression may be skipped. */
const SKIPS_EXPRESSION = /^(?:THEN|AND|&&|OR|\|\|)$/;
/** The functions that always evaluate only their first argument. */
const SKIPS_ARGUMENTS = /^(?:IF|IIF|IFNULL|COALESCE|FIELD|ELT)$/;
const REACHED = new RegExp(`'${DEFERRED_CALL} (\\d+)((?: (?:[0-9A-F]{2})*)*)'`);

export function defersLocks(tokens: readonly Token[]): boolean {
  return isExplain(tokens) || (needsDeferredLocks(tokens) && !mayDropLockCall(tokens));
}

function isExplain([first]: readonly Token[]): boolean {
  return /^(?:EXPLAIN|DESCRIBE|DESC)$/.test(first?.word ?? "");
}

/** Whether a statement may skip a lock function, or computes the arguments of one. */
function needsDeferredLocks(tokens: readonly Token[]): boolean {
  return tokens.some(({ word, inner }, at) =>
    CONDITIONAL.has(word) || needsDeferredLocks(inner) ||
    (LOCK_FUNCTION.test(word) && tokens[at + 1]?.inner.every(isPlainArgument) === false)
  );
}

/**
 * Returns the offsets of the lock calls that are outside all branches, so that only a lack of rows skips them.
 * @param caller the word before the parentheses that contain `tokens`
 */
export function callsOutsideBranches(tokens: readonly Token[], caller = ""): readonly number[] {
  if (isExplain(tokens)) return [];
  const found: (readonly number[])[] = [];
  let isInBranch = false;
  for (const [at, { word, start, inner }] of tokens.entries()) {
    if (word === "DUPLICATE" || (word === "," && SKIPS_ARGUMENTS.test(caller))) break;
    isInBranch = word !== "," && word !== "WHERE" && (isInBranch || SKIPS_EXPRESSION.test(word));
    if (isInBranch) continue;
    found.push(LOCK_FUNCTION.test(word) ? [start] : callsOutsideBranches(inner, tokens[at - 1]?.word));
  }
  return found.flat();
}

function isPlainArgument({ kind, word }: Token, at: number, all: readonly Token[]): boolean {
  if (word === "-") return all[at - 1]?.word === "," && all[at + 1]?.kind === "number";
  return word === "," || kind === "string" || kind === "number" || kind === "parameter";
}

/** An invalid JSON path raises the error, so every release can run this SQL. */
export function deferredCall(placeholder: string, start: number, values: readonly string[]): string {
  // A character has up to four bytes, so a name that is too long remains too long.
  const encoded = values.map((sql) =>
    ` || ' ' || hex(substr(CAST(${sql} AS BLOB), 1, ${4 * NAME_LENGTH_MAX + 1}))`
  );
  const raise = `json_extract('0', '${DEFERRED_CALL} ${start}'${encoded.join("")})`;
  return `CASE ${placeholder} WHEN ${NOT_CALLED} THEN ${raise} ELSE ${placeholder} END`;
}

export interface ReachedCall {
  readonly start: number;
  readonly values: readonly Uint8Array[];
}

/** Returns the deferred call that caused an error, if any. */
export function reachedCall(error: unknown): ReachedCall | undefined {
  const match = error instanceof NodeError && error.code === "sql_error" ? REACHED.exec(error.message) : null;
  if (match === null) return undefined;
  return {
    start: Number(match[1]),
    values: match[2]!.split(" ").slice(1).map((hex) => Uint8Array.fromHex(hex)),
  };
}

/**
 * Joins terms so that SQLite evaluates them in order until the result is known, as it does with an IN list of two values.
 * Outside a filter, its own operators evaluate all terms, or none if a literal decides the result.
 */
export function shortCircuited(operator: "AND" | "OR", terms: readonly string[]): string {
  if (terms.length === 1 || !terms.some((term) => term.includes(DEFERRED_CALL))) {
    return terms.join(` ${operator} `);
  }
  const middle = Math.floor(terms.length / 2);
  const halves = [terms.slice(0, middle), terms.slice(middle)];
  const negated = halves.map((half) => `NOT (${shortCircuited(operator, half)})`).join(", ");
  return operator === "AND" ? `1 NOT IN (${negated})` : `0 IN (${negated})`;
}
