import type { Token } from "./grammar/statement.ts";

type Clause = "tables" | "filter" | "values";

const CHANGES_LOCKS = /^(?:GET_LOCK|RELEASE_LOCK|RELEASE_ALL_LOCKS)$/;
const STARTS_TABLES = /^(?:FROM|WITH|UPDATE)$/;
const STARTS_FILTER = /^(?:WHERE|HAVING)$/;
const STARTS_VALUES = /^(?:SELECT|SET|ORDER|LIMIT|UNION)$/;
const ENDS_EXPRESSION = /^(?:,|THEN)$/;
const ENDS_TERM = /^(?:AND|&&|OR|\|\||WHEN|ELSE|GROUP|FOR|LOCK|ON)$/;
const OR = /^(?:OR|\|\|)$/;
const LOGICAL_OPERATOR = /^(?:AND|&&|OR|\|\|)$/;
const CONSTANT_WORD = /^(?:AND|OR|NOT|IS|NULL|TRUE|FALSE|CASE|WHEN|THEN|ELSE|END|SELECT)$/;
/** MySQL may evaluate the constant arguments of any other function while it prepares a statement. */
const LAZY_FUNCTION =
  /^(?:IF|IIF|IFNULL|ISNULL|COALESCE|FIELD|ELT|ABS|CAST|CONCAT|COUNT|SUM|MIN|MAX|GET_LOCK|RELEASE_LOCK)$/;
const LAZY_KEYWORD = /^(?:AND|OR|XOR|NOT|WHEN|ELSE|EXISTS|DO|VALUES?|ALL|DISTINCT|BY)$/;

/**
 * Whether SQLite could leave out a lock call that MySQL makes. MySQL evaluates derived tables, IN lists and the constant
 * parts of a condition before it reads rows, but SQLite evaluates them only if it needs their results.
 */
export function mayDropLockCall(tokens: readonly Token[], outer: Clause = "values"): boolean {
  if (!changesLocks(tokens)) return false;
  if (outer === "filter" && tokens.some(({ word }) => word === "SELECT")) return true;
  return partsOf(groupCases(tokens), outer).some(([clause, part]) =>
    changesLocks(part) && mayDropIn(clause, part)
  );
}

function mayDropIn(clause: Clause, tokens: readonly Token[]): boolean {
  if (clause === "tables" || (clause === "filter" && maySkipTerm(tokens))) return true;
  if (termsOf(tokens).some((term) => isPlanned(clause, term))) return true;
  return tokens.some(({ word, inner }, at) =>
    word === "BETWEEN" || filtersByLock(inner) ||
    (evaluatesEarly(tokens[at - 1]) ? changesLocks(inner) : mayDropLockCall(inner, clause))
  );
}

/** @param caller the token before a pair of parentheses */
function evaluatesEarly(caller: Token | undefined): boolean {
  return caller?.kind === "word" && !LAZY_FUNCTION.test(caller.word) && !LAZY_KEYWORD.test(caller.word);
}

/** Whether MySQL may make a call while it simplifies a term: a test for NULL, or a comparison or negation in a filter. */
function isPlanned(clause: Clause, term: readonly Token[]): boolean {
  const hasWord = (wanted: string): boolean => term.some(({ word }) => word === wanted);
  const testsNull = hasWord("ISNULL") || (hasWord("IS") && hasWord("NULL"));
  const filtersRows = clause === "filter" && !isConstant(term);
  return term.some(({ kind, inner }, at) => {
    const caller = term[at - 1]?.word ?? "";
    if (kind !== "group" || !(CHANGES_LOCKS.test(caller) || changesLocks(inner))) return false;
    return isConstant(inner) ? testsNull || filtersRows : filtersRows && (testsNull || caller === "NOT");
  });
}

function filtersByLock(subquery: readonly Token[]): boolean {
  return partsOf(subquery, "values").some(([clause, part]) => clause === "filter" && changesLocks(part));
}

function termsOf(tokens: readonly Token[]): readonly (readonly Token[])[] {
  const terms: Token[][] = [[]];
  for (const token of tokens) {
    if (ENDS_TERM.test(token.word)) terms.push([]);
    else terms.at(-1)!.push(token);
  }
  return terms;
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

/** Turns each CASE expression into a group, so that it is one operand. */
function groupCases(tokens: readonly Token[]): readonly Token[] {
  const levels: Token[][] = [[]];
  for (const token of tokens) {
    if (token.word === "CASE") {
      levels.push([]);
    } else if (token.word === "END" && levels.length > 1) {
      const inner = levels.pop()!;
      levels.at(-1)!.push({ ...token, kind: "group", word: "", inner });
    } else {
      levels.at(-1)!.push(token);
    }
  }
  return levels.flat();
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
