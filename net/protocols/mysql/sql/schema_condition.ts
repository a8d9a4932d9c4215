/** Examines a query on `information_schema` to limit the databases and tables that it must read. */
import type { SqlParameter } from "../../../../core/sql/values.ts";

/** Matches a string, name, parameter, word or symbol. */
const TOKEN = /'(?:[^']|'')*'|"[^"]*"|`[^`]*`|\?\d+|[\w$\x80-\uffff]+|[^\s]/g;
/** Columns of `information_schema` that hold the name of a database. */
export const SCHEMA_COLUMN = /^(?:[A-Z_]+_SCHEMA|SCHEMA_NAME)$/;
const COMPARES = /^(?:=|LIKE|IN)$/;
const ENDS_WHERE = /^(?:GROUP|HAVING|ORDER|LIMIT)$/;
/** SQLite compiles each reference to a table separately. With more references, computing all rows once is cheaper. */
const COPIES_MAX = 4;

interface ComparedSchema {
  readonly value: string;
  readonly isPattern: boolean;
  /** The position of the schema column among the query's tokens. */
  readonly at: number;
}

/**
 * If an `information_schema` query compares a schema column with a value, returns the databases that can
 * match.
 * @param text the output of `translate`
 * @param parameters the statement's parameters in order
 * @returns a subset of `databases`, or undefined if the query may match any database
 */
export function schemasOf(
  text: string,
  parameters: readonly SqlParameter[],
  databases: readonly string[],
): readonly string[] | undefined {
  const compared = comparedSchemas(text, parameters);
  const isOpen = compared.some(({ value, isPattern }) => isPattern && !databases.includes(value));
  if (isOpen || compared.length === 0) return undefined;
  return [...new Set(compared.map(({ value }) => value))].filter((value) => databases.includes(value));
}

/** Returns the strings with which a query compares its schema columns. */
export function comparedSchemas(text: string, parameters: readonly SqlParameter[]): ComparedSchema[] {
  const tokens = foldedTokens(text, parameters);
  const words = tokens.map(wordOf);
  const tables = new Set(
    words.flatMap((word, at) => word === "INFORMATION_SCHEMA" ? namesAt(words, at) : []),
  );
  const found: ComparedSchema[] = [];
  for (const [at, word] of words.entries()) {
    if (!SCHEMA_COLUMN.test(word)) continue;
    const isQualified = words[at - 1] === ".";
    if (isQualified && !tables.has(words[at - 2]!)) continue;
    const start = isQualified ? at - 2 : at;
    if (words[start - 1] === "(" && words[start - 2] === "NOT") continue;
    const compared = COMPARES.test(words[at + 1] ?? "") ? valuesFrom(tokens, at + 2) : [];
    if (words[start - 1] === "=") compared.push(tokens[start - 2] ?? "");
    for (const token of compared) {
      const value = textOf(token, parameters);
      if (value === undefined) continue;
      found.push({ at, ...words[at + 1] === "LIKE" ? likeOperand(value) : { value, isPattern: false } });
    }
  }
  return found;
}

/** Splits a query into tokens, and replaces a COALESCE or IFNULL of two constants with its string result. */
export function foldedTokens(text: string, parameters: readonly SqlParameter[]): string[] {
  const tokens: string[] = [];
  for (const token of text.match(TOKEN) ?? []) {
    tokens.push(token);
    if (token !== ")") continue;
    const [name = "", open, first = "", comma, second = ""] = tokens.slice(-6);
    if (!/^(?:COALESCE|IFNULL)$/i.test(name) || open !== "(" || comma !== ",") continue;
    const isNull = first.startsWith("?")
      ? parameters[Number(first.slice(1)) - 1] === null
      : /^NULL$/i.test(first);
    const result = isNull ? second : first;
    if (textOf(result, parameters) !== undefined) tokens.splice(-6, 6, result);
  }
  return tokens;
}

function likeOperand(pattern: string): Omit<ComparedSchema, "at"> {
  const isPattern = /%|(?<!\\)_/.test(pattern);
  return { value: isPattern ? pattern : pattern.replaceAll("\\_", "_"), isPattern };
}

/** Returns the only names that a query's rows of SCHEMATA can have, or undefined if it may need any row. */
export function schemataOf(text: string, parameters: readonly SqlParameter[]): string[] | undefined {
  return requiredSchemas(text, parameters, /^SCHEMATA$/, /^SCHEMA_NAME$/);
}

/**
 * Returns the values to which a term of the WHERE clause limits a column, or undefined if no term does.
 * @param tables matches the tables of `information_schema` to examine. Without any, the result is empty.
 */
export function requiredSchemas(
  text: string,
  parameters: readonly SqlParameter[],
  tables: RegExp,
  column: RegExp = SCHEMA_COLUMN,
): string[] | undefined {
  const tokens = foldedTokens(text, parameters);
  const words = tokens.map(wordOf);
  const table = words.findIndex((word, at) => tables.test(word) && words[at - 2] === "INFORMATION_SCHEMA");
  if (table < 0) return [];
  const where = words.indexOf("WHERE", table);
  const isSimple = words.every((word, at) =>
    at <= table || !/^(?:SELECT|SCHEMATA)$/.test(word) || words[at + 1] === "."
  );
  if (where < 0 || !isSimple) return undefined;
  let found: string[] | undefined;
  for (let at = where, depth = 0; at < words.length && depth >= 0; at += 1) {
    depth += tokens[at] === "(" ? 1 : tokens[at] === ")" ? -1 : 0;
    if (depth > 0) continue;
    if (ENDS_WHERE.test(words[at]!)) break;
    if (/^(?:OR|BETWEEN|CASE)$/.test(words[at]!)) return undefined;
    // SHOW DATABASES renames the column.
    if (!(column.test(words[at]!) || words[at] === "DATABASE") || !COMPARES.test(words[at + 1] ?? "")) {
      continue;
    }
    const operands = valuesFrom(tokens, at + 2);
    const before = words[at - (words[at - 1] === "." ? 3 : 1)];
    const end = at + 2 + operands.length + (tokens[at + 2] === "(" ? 2 : 0);
    const after = words[words[end] === "ESCAPE" && tokens[end + 1] === "'\\'" ? end + 2 : end] ?? "AND";
    if (!/^(?:WHERE|AND)$/.test(before!) || !(/^(?:AND|\))$/.test(after) || ENDS_WHERE.test(after))) continue;
    const values = operands.filter((token) => token !== ",").map((token) => textOf(token, parameters));
    if (!values.every((value) => value !== undefined)) continue;
    const { value, isPattern } = likeOperand(values[0] ?? "");
    if (words[at + 1] !== "LIKE") found ??= values;
    else if (!isPattern) found ??= [value];
  }
  return found;
}

/** Returns the table name if a query without joins or subqueries requires `TABLE_NAME = value`. */
export function onlyTableOf(text: string, parameters: readonly SqlParameter[]): string | undefined {
  const tokens = text.match(TOKEN) ?? [];
  const words = tokens.map(wordOf);
  const where = words.indexOf("WHERE");
  if (where < 0 || words.lastIndexOf("SELECT") !== 0) return undefined;
  if (words.slice(words.indexOf("FROM"), where).some((word) => word === "," || word === "JOIN")) {
    return undefined;
  }
  let found: string | undefined;
  for (let at = where, depth = 0; at < words.length && !ENDS_WHERE.test(tokens[at]!); at += 1) {
    depth += tokens[at] === "(" ? 1 : tokens[at] === ")" ? -1 : 0;
    if (depth > 0) continue;
    if (/^(?:OR|BETWEEN|CASE)$/.test(words[at]!)) return undefined;
    if (words[at] !== "TABLE_NAME" || words[at + 1] !== "=") continue;
    const [before, after = "AND"] = [words[at - (words[at - 1] === "." ? 3 : 1)], tokens[at + 3]];
    if ((before === "WHERE" || before === "AND") && (after === "AND" || ENDS_WHERE.test(after))) {
      found ??= textOf(tokens[at + 2]!, parameters);
    }
  }
  return found;
}

/**
 * Returns the tables to compute once and in full: those that the query names many times, and those in a subquery
 * that may run for each row of another table.
 */
export function materializedIn(text: string): ReadonlySet<string> {
  const words = (text.match(TOKEN) ?? []).map(wordOf);
  const hasOuterRows = words.indexOf("FROM") !== words.lastIndexOf("FROM");
  const counts = new Map<string, number>();
  const found = new Set<string>();
  const inExpression: boolean[] = [];
  for (const [at, word] of words.entries()) {
    if (word === "(") {
      inExpression.push(inExpression.at(-1) === true || !/^(?:FROM|JOIN|AS)$/.test(words[at - 1]!));
    }
    if (word === ")") inExpression.pop();
    if (word !== "INFORMATION_SCHEMA") continue;
    const table = words[at + 2]!;
    counts.set(table, (counts.get(table) ?? 0) + 1);
    // SQLite can apply a correlated condition directly to TABLES, which has no DISTINCT.
    const isRepeated = hasOuterRows && inExpression.at(-1) === true && table !== "TABLES";
    if (isRepeated || counts.get(table)! > COPIES_MAX) found.add(table);
  }
  return found;
}

/** Returns a name or keyword in uppercase, or an empty string for a string literal. */
export function wordOf(token: string): string {
  return token.startsWith("'") ? "" : token.replace(/^[`"]|[`"]$/g, "").toUpperCase();
}

/** Returns the value of a string literal or string parameter. */
export function textOf(token: string, parameters: readonly SqlParameter[]): string | undefined {
  const value = token.startsWith("?") ? parameters[Number(token.slice(1)) - 1] : undefined;
  if (typeof value === "string") return value;
  return token.startsWith("'") ? token.slice(1, -1).replaceAll("''", "'") : undefined;
}

/** Returns the table name that follows `information_schema`, and its alias. */
export function namesAt(words: readonly string[], at: number): string[] {
  const alias = words[at + 3] === "AS" ? words[at + 4] : words[at + 3];
  return [words[at + 2] ?? "", alias ?? ""];
}

/** Returns the single value or the parenthesized list of values at `start`. */
function valuesFrom(tokens: readonly string[], start: number): string[] {
  if (tokens[start] !== "(") return [tokens[start] ?? ""];
  const end = tokens.indexOf(")", start);
  return tokens.slice(start + 1, end < 0 ? undefined : end);
}
