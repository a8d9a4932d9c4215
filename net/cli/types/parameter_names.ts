/** Names positional parameters after their columns. Only the query's text decides, never its plan. */
import { foldCase, nameOf, type SqlToken, unquote } from "../../../core/sql_text/sql_tokens.ts";
import type { ColumnInfo } from "./row_interfaces.ts";

/** An expression: the tokens between two separators at one level of parentheses or CASE. */
interface Term {
  /** The last keyword that separated terms at this level. */
  readonly clause: string;
  /** The number of commas since that keyword. */
  readonly position: number;
  readonly group: Group;
  /** The groups directly inside this term. */
  readonly inner: Group[];
  /** The first column or alias in the term, at any depth. */
  column?: string;
  /** The first function that the term calls. */
  call?: string;
}

interface Group {
  readonly parent: Term | undefined;
  readonly terms: Term[];
  /** `row` is a parenthesis that follows neither a function's name nor IN. */
  readonly kind: "row" | "list" | "case";
}

const SEPARATOR =
  /^(?:,|and|or|select|from|join|on|using|where|group|having|order|limit|union|intersect|except|set|values|returning|when|then|else)$/;
const OPERATOR =
  /^(?:not|is|in|like|glob|regexp|match|between|and|escape|null|isnull|notnull|true|false|distinct|all|exists|as|cast|case|collate|by|asc|desc|left|right|full|inner|cross|natural|outer|do|current_(?:date|time|timestamp))$/;
const IDENTIFIER = /^[A-Za-z_\u0080-\uffff"`[]/;

/** Returns `name`, or `name_2` and so on if it is taken, and adds the result to `taken`. */
export function distinctName(name: string, taken: Set<string>): string {
  let result = name;
  for (let suffix = 2; taken.has(result); suffix++) result = `${name}_${suffix}`;
  taken.add(result);
  return result;
}

/** Returns, for each token, the name that a parameter in its place should have. */
export function suggestedNames(
  tokens: readonly SqlToken[],
  columns: readonly ColumnInfo[],
): (string | undefined)[] {
  const terms = termsOf(tokens);
  const inserted = insertedColumns(tokens, columns);
  return terms.map((innermost) => {
    for (let term: Term | undefined = innermost; term !== undefined; term = term.group.parent) {
      const name = nameByPosition(term, inserted) ?? term.column;
      if (name !== undefined) return name;
    }
    return innermost.call;
  });
}

function nameByPosition(term: Term, inserted: readonly string[]): string | undefined {
  const { clause, position, group: { parent, terms, kind } } = term;
  if (clause === "offset") return "offset";
  // `LIMIT a, b` has the offset first.
  if (clause === "limit") return terms[terms.indexOf(term) + 1]?.position === 1 ? "offset" : "limit";
  if (parent === undefined) return clause === "select" ? inserted[position] : undefined;
  if (kind !== "row" || clause !== "") return undefined;
  if (parent.clause === "values" && parent.group.parent === undefined) return inserted[position];
  // Row values are compared or assigned by position, as in `(day, id) > (?, ?)`.
  const other = parent.inner.find((group) => group !== term.group && group.kind === "row");
  return terms.length > 1 && other?.terms.length === terms.length ? other.terms[position]?.column : undefined;
}

/** Returns the innermost term of each token. */
function termsOf(tokens: readonly SqlToken[]): Term[] {
  const words = tokens.map(({ text }) => foldCase(text));
  const begin = (group: Group, clause = "", position = 0): Term => {
    group.terms.push({ clause, position, group, inner: [] });
    return group.terms.at(-1)!;
  };
  let term = begin({ parent: undefined, terms: [], kind: "list" });
  const awaitsAnd = new Set<Term>();
  return words.map((word, at) => {
    const { group, clause, position } = term;
    const [before = "", after] = [words[at - 1], words[at + 1]];
    if (word === "(" || word === "case") {
      const isList = before === "in" || isName(before);
      term.inner.push({ parent: term, terms: [], kind: word === "case" ? "case" : isList ? "list" : "row" });
      term = begin(term.inner.at(-1)!);
    } else if (word === (group.kind === "case" ? "end" : ")") && before !== ".") term = group.parent ?? term;
    else if (word === "between") awaitsAnd.add(term);
    else if (word === "and" && awaitsAnd.has(term)) awaitsAnd.delete(term);
    else if (word === "from" && before === "distinct") return term;
    else if (word === ",") term = begin(group, clause, position + 1);
    else if (SEPARATOR.test(word) || (word === "offset" && clause === "limit")) term = begin(group, word);
    else if (isName(word) && after === "(") term.call ??= word;
    else if (isName(word) && after !== "." && !(word === "x" && after?.startsWith("'"))) {
      // The word after COLLATE, or after AS in a CAST, is not a column. Neither is a table.
      const isOther = before === "collate" || (before === "as" && clause === "") ||
        /^(?:from|join)$/.test(clause);
      if (!isOther) noteColumn(term, nameOf(tokens[at]!));
    }
    return term;
  });
}

function isName(word: string): boolean {
  return IDENTIFIER.test(word) && !SEPARATOR.test(word) && !OPERATOR.test(word);
}

function noteColumn(innermost: Term, name: string): void {
  for (let term: Term | undefined = innermost; term !== undefined; term = term.group.parent) {
    term.column ??= name;
  }
}

/** Returns the columns that an INSERT fills, in order. Other statements have none. */
function insertedColumns(tokens: readonly SqlToken[], columns: readonly ColumnInfo[]): string[] {
  let at = tokens.findIndex(({ text, depth }) => depth === 0 && foldCase(text) === "into") + 1;
  if (at === 0) return [];
  if (tokens[at + 1]?.text === ".") at += 2;
  const table = foldCase(unquote(tokens[at]?.text ?? ""));
  at += foldCase(tokens[at + 1]?.text ?? "") === "as" ? 3 : 1;
  if (tokens[at]?.text !== "(") {
    return columns.filter(({ relation, isGenerated }) => foldCase(relation) === table && !isGenerated)
      .map(({ name }) => name);
  }
  const end = tokens.findIndex(({ text }, index) => index > at && text === ")");
  return tokens.slice(at + 1, end).filter(({ text }) => text !== ",").map(nameOf);
}
