import type { Token } from "./grammar/statement.ts";

type Clause = "tables" | "filter" | "values";

const CHANGES_LOCKS = /^(?:GET_LOCK|RELEASE_LOCK|RELEASE_ALL_LOCKS)$/;
const STARTS_TABLES = /^(?:FROM|WITH|UPDATE)$/;
const STARTS_FILTER = /^(?:WHERE|HAVING)$/;
const STARTS_VALUES = /^(?:SELECT|SET|ORDER|LIMIT|UNION)$/;
const ENDS_EXPRESSION = /^(?:,|THEN)$/;
const OR = /^(?:OR|\|\|)$/;
const LOGICAL_OPERATOR = /^(?:AND|&&|OR|\|\|)$/;
const CONSTANT_WORD = /^(?:AND|OR|NOT|IS|NULL|TRUE|FALSE)$/;

/**
 * Whether SQLite could leave out a lock call that MySQL makes. MySQL evaluates derived tables, IN lists and the constant
 * parts of a condition before it reads rows, but SQLite evaluates them only if it needs their results.
 */
export function mayDropLockCall(tokens: readonly Token[], outer: Clause = "values"): boolean {
  if (!changesLocks(tokens)) return false;
  if (outer === "filter" && tokens.some(({ word }) => word === "SELECT")) return true;
  return partsOf(tokens, outer).some(([clause, part]) => changesLocks(part) && mayDropIn(clause, part));
}

function mayDropIn(clause: Clause, tokens: readonly Token[]): boolean {
  if (clause === "tables" || (clause === "filter" && maySkipTerm(tokens))) return true;
  return tokens.some(({ word, inner }, at) =>
    word === "BETWEEN" ||
    (tokens[at - 1]?.word === "IN" ? changesLocks(inner) : mayDropLockCall(inner, clause))
  );
}

/** Whether a row or a literal can decide a condition before SQLite evaluates its constant terms. */
function maySkipTerm(tokens: readonly Token[]): boolean {
  if (tokens.some(({ word }) => OR.test(word)) && !isConstant(tokens)) return true;
  return tokens.some(({ word }, at) => LOGICAL_OPERATOR.test(word) && isLiteral(tokens[at + 1]));
}

function isLiteral(token: Token | undefined): boolean {
  if (token?.inner.length === 1) return isLiteral(token.inner[0]);
  return token?.kind === "number" || token?.word === "TRUE" || token?.word === "FALSE";
}

/** Splits tokens into expressions and table references, each with its clause. */
function partsOf(tokens: readonly Token[], outer: Clause): readonly (readonly [Clause, readonly Token[]])[] {
  const parts: [Clause, Token[]][] = [[outer, []]];
  for (const [at, token] of tokens.entries()) {
    const [clause, part] = parts.at(-1)!;
    const isUpsert = token.word === "UPDATE" && tokens[at - 1]?.word === "KEY";
    if (isUpsert || STARTS_VALUES.test(token.word)) parts.push(["values", []]);
    else if (STARTS_TABLES.test(token.word)) parts.push(["tables", []]);
    else if (STARTS_FILTER.test(token.word)) parts.push(["filter", []]);
    else if (ENDS_EXPRESSION.test(token.word)) parts.push([clause, []]);
    else part.push(token);
  }
  return parts;
}

function changesLocks(tokens: readonly Token[]): boolean {
  return tokens.some(({ word, inner }) => CHANGES_LOCKS.test(word) || changesLocks(inner));
}

/** An unknown word counts as a column, unless it is the name of a function. */
function isConstant(tokens: readonly Token[]): boolean {
  return tokens.every(({ kind, word, inner }, at) =>
    kind === "word"
      ? CONSTANT_WORD.test(word) || tokens[at + 1]?.kind === "group"
      : kind !== "name" && isConstant(inner)
  );
}
