/** Recognizes the distances, constants and columns in a search of one table. */
import type { SqlToken } from "../../sql_text/sql_tokens.ts";
import { identifierOf, split, textOf, type Tokens, withoutParentheses, wordOf } from "./select_text.ts";
import { closingOf } from "./vector_index.ts";
import type { VectorMetric } from "./vector_values.ts";

export interface Distance {
  readonly metric: VectorMetric;
  readonly column: string;
  /** A parameter or literal. */
  readonly vector: SqlToken;
}

export const PARAMETER = /^[?:@$#]/;
const METRICS = new Map<string | undefined, VectorMetric>([
  ["vector_distance_cos", "cosine"],
  ["vector_distance_l2", "l2"],
]);

export function callOf(
  expression: Tokens,
): { readonly name?: string | undefined; readonly values: Tokens[] } {
  const tokens = withoutParentheses(expression);
  if (tokens[1]?.text !== "(" || closingOf(tokens, 1) !== tokens.length - 1) return { values: [] };
  return { name: identifierOf(tokens[0]), values: split(tokens.slice(2, -1), ",") };
}

export function distanceOf(expression: Tokens): Distance | undefined {
  const { name, values: [a = [], b = []] } = callOf(expression);
  const [metric, column, vector] = [
    METRICS.get(name),
    columnOf(a) ?? columnOf(b),
    vectorOf(a) ?? vectorOf(b),
  ];
  return metric && column && vector ? { metric, column, vector } : undefined;
}

export function vectorOf(expression: Tokens): SqlToken | undefined {
  const { name, values } = callOf(expression);
  return constantOf(name === "vector" || name === "vector32" ? values[0]! : expression);
}

export function constantOf(expression: Tokens): SqlToken | undefined {
  const [token, more] = withoutParentheses(expression);
  return token && !more && (PARAMETER.test(token.text) || /^(?:x?'|\d)/i.test(token.text))
    ? token
    : undefined;
}

export function columnOf(expression: Tokens): string | undefined {
  const [token, more] = unqualified(withoutParentheses(expression));
  return more || isValueKeyword(token) ? undefined : identifierOf(token);
}

export function isValueKeyword(token: SqlToken | undefined): boolean {
  return /^(?:null|current_(?:date|time|timestamp))$/.test(wordOf(token));
}

/** Removes the qualifiers of column names. The probe has shown that they all refer to the one table. */
export function unqualified(tokens: Tokens): Tokens {
  const isDot = (at: number): boolean =>
    tokens[at]?.text === "." && identifierOf(tokens[at - 1]) !== undefined &&
    identifierOf(tokens[at + 1]) !== undefined;
  return tokens.filter((_, at) => !isDot(at) && !isDot(at + 1));
}

/** Parses `1 - distance`. */
export function similarityOf(expression: Tokens): Distance | undefined {
  const [one, distance, more] = split(withoutParentheses(expression), "-");
  return distance && !more && /^1(?:\.0*)?$/.test(textOf(one!)) ? distanceOf(distance) : undefined;
}

/** Parses `distance < constant` and `1 - distance > constant`, which also hold for every nearer row. */
export function thresholdOf(term: Tokens): Distance | undefined {
  for (const [operator, parse] of [["<", distanceOf], [">", similarityOf]] as const) {
    const [left, right, more] = split(term, operator);
    if (right === undefined || more !== undefined) continue;
    const bound = right[0]?.text === "=" ? right.slice(1) : right;
    if (constantOf(bound) !== undefined || /^-?[\d.]+$/.test(textOf(bound))) return parse(left!);
  }
  return undefined;
}

/** Returns the terms that a condition joins with AND. */
export function termsOf(condition: Tokens): Tokens[] {
  const tokens = withoutParentheses(condition);
  if (tokens.length === 0) return [];
  if (split(tokens, "or", "case").length > 1) return [tokens];
  const terms: SqlToken[][] = [[]];
  let openBetweens = 0;
  for (const token of tokens) {
    const word = token.depth === tokens[0]!.depth ? wordOf(token) : "";
    if (word === "and" && openBetweens === 0) {
      terms.push([]);
      continue;
    }
    if (word === "between") openBetweens++;
    if (word === "and") openBetweens--;
    terms.at(-1)!.push(token);
  }
  return terms.length > 1 ? terms.flatMap(termsOf) : terms;
}

/** The inverse of `termsOf`. */
export function conditionOf(terms: readonly Tokens[]): string {
  return terms.map((term) => `(${textOf(term)})`).join(" AND ") || "1";
}
