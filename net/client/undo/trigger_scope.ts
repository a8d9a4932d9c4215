/** Finds the rows of a table that a trigger's statement can reach, as far as its text shows. */
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import type { TableFacts } from "./changed_rows.ts";
import { isWord, nameAt, placeOf, splitAt, type Tokens } from "./trigger_text.ts";

/** A value such as `new.id`. The name is in lowercase. */
export interface Operand {
  readonly side: "old" | "new";
  readonly name: string;
}

/** The values that a row must have, by lowercase column name. An empty scope includes all rows. */
export type Scope = ReadonlyMap<string, Operand>;

export const ALL_ROWS: Scope = new Map();

/** Returns the operand that begins at a position. */
export function operandAt(tokens: Tokens, at: number): Operand | undefined {
  const side = nameAt(tokens, at);
  const isOperand = (side === "old" || side === "new") && isWord(tokens[at + 1], ".");
  return isOperand ? { side, name: nameAt(tokens, at + 2) } : undefined;
}

/** Returns the words in lowercase, without the columns of `old` and `new`. */
export function namesIn(tokens: Tokens): string[] {
  return tokens.flatMap((_, at) => operandAt(tokens, at - 2) === undefined ? nameAt(tokens, at) : []);
}

/**
 * Returns the equalities that a WHERE clause requires.
 * @param rest the tokens after WHERE, which may continue beyond the end of a subquery
 */
export function scopeOfCondition(table: string, rest: Tokens): Scope {
  const depth = rest[0]?.depth ?? 0;
  const end = rest.findIndex((token) => token.depth < depth);
  const tokens = end < 0 ? rest : rest.slice(0, end);
  const own = tokens.filter((token) => token.depth === depth);
  if (own.some(({ text }) => /^(?:or|case|between|union|select)$/i.test(text))) return ALL_ROWS;
  const scope = new Map<string, Operand>();
  for (const part of splitAt(tokens, "and")) {
    if (part.slice(1, -1).every((token) => token.depth > depth) && isWord(part[0], "(")) {
      for (const [name, operand] of scopeOfCondition(table, part.slice(1))) scope.set(name, operand);
      continue;
    }
    const sides = splitAt(part, part.some((token) => isWord(token, "is")) ? "is" : "=");
    const value = sides.find((side) => side.length === 3 && operandAt(side, 0) !== undefined);
    const column = sides.find((side) =>
      side.length === 1 || (side.length === 3 && nameAt(side, 0) === table)
    );
    if (sides.length !== 2 || value === undefined || column === undefined) continue;
    scope.set(nameAt(column, column.length - 1), operandAt(value, 0)!);
  }
  return scope;
}

/** Returns the values that a row must have to conflict with an inserted one. */
export function scopeOfInsert(tokens: Tokens, { stored, uniqueKeys }: TableFacts): Scope {
  const [into, values] = [placeOf(tokens, "into"), placeOf(tokens, "values")];
  const end = tokens.findIndex((token, at) => at > values + 1 && token.depth === 0);
  if (values < 0 || isWord(tokens[end + 1], ",")) return ALL_ROWS;
  const columns = isWord(tokens[into + 2], "(")
    ? splitAt(tokens.slice(into + 3, values - 1), ",").map((part) => nameAt(part, 0))
    : stored.map(foldCase);
  const keys = uniqueKeys.filter((key) => key.columns.some((name) => columns.includes(foldCase(name))));
  const scope = new Map<string, Operand>();
  splitAt(tokens.slice(values + 2, end), ",").forEach((value, at) => {
    const [column, operand] = [columns[at] ?? "", operandAt(value, 0)];
    const isInKeys = keys.every(({ parts }) => parts.some(({ sql }) => foldCase(sql) === quoteName(column)));
    if (isInKeys && operand !== undefined && value.length === 3) scope.set(column, operand);
  });
  return scope;
}

/** Returns a scope for each subquery that reads a table. */
export function scopesOfReads(table: string, tokens: Tokens): Scope[] {
  const scopes = tokens.flatMap((token, at) => {
    const isRead = isWord(token, "join") || (isWord(token, "from") && !isWord(tokens[at - 1], "delete"));
    if (!isRead || nameAt(tokens, at + 1) !== table) return [];
    return isWord(tokens[at + 2], "where") ? scopeOfCondition(table, tokens.slice(at + 3)) : ALL_ROWS;
  });
  return scopes.length > 0 ? scopes : [ALL_ROWS];
}
