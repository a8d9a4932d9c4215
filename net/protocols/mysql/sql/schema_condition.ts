import type { SqlParameter } from "../../../../core/sql/values.ts";

/** Matches a string, name, parameter, word or symbol. */
const TOKEN = /'(?:[^']|'')*'|"[^"]*"|`[^`]*`|\?\d+|[\w$\x80-\uffff]+|[^\s]/g;
/** Columns of `information_schema` that hold the name of a database. */
const SCHEMA_COLUMN = /^(?:[A-Z_]+_SCHEMA|SCHEMA_NAME)$/;
const COMPARES = /^(?:=|LIKE|IN)$/;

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
  const tokens = text.match(TOKEN) ?? [];
  const words = tokens.map(wordOf);
  const tables = new Set(
    words.flatMap((word, at) => word === "INFORMATION_SCHEMA" ? namesAt(words, at) : []),
  );
  const found = new Set<string>();
  let isNamed = false;
  for (const [at, word] of words.entries()) {
    if (!SCHEMA_COLUMN.test(word)) continue;
    const isQualified = words[at - 1] === ".";
    if (isQualified && !tables.has(words[at - 2]!)) continue;
    const start = isQualified ? at - 2 : at;
    if (words[start - 1] === "(" && words[start - 2] === "NOT") continue;
    const compared = COMPARES.test(words[at + 1] ?? "") ? valuesFrom(tokens, at + 2) : [];
    if (words[start - 1] === "=") compared.push(tokens[start - 2] ?? "");
    for (const token of compared) {
      const value = token.startsWith("?") ? parameters[Number(token.slice(1)) - 1] : textOf(token);
      if (typeof value !== "string") continue;
      if (databases.includes(value)) found.add(value);
      const isPattern = words[at + 1] === "LIKE" && /[%_]/.test(value) && !databases.includes(value);
      if (isPattern) return undefined;
      isNamed = true;
    }
  }
  return isNamed ? [...found] : undefined;
}

/** Returns a name or keyword in uppercase, or an empty string for a string literal. */
function wordOf(token: string): string {
  return token.startsWith("'") ? "" : token.replace(/^[`"]|[`"]$/g, "").toUpperCase();
}

function textOf(token: string): string | undefined {
  return token.startsWith("'") ? token.slice(1, -1).replaceAll("''", "'") : undefined;
}

/** Returns the table name that follows `information_schema`, and its alias. */
function namesAt(words: readonly string[], at: number): string[] {
  const alias = words[at + 3] === "AS" ? words[at + 4] : words[at + 3];
  return [words[at + 2] ?? "", alias ?? ""];
}

/** Returns the single value or the parenthesized list of values at `start`. */
function valuesFrom(tokens: readonly string[], start: number): string[] {
  if (tokens[start] !== "(") return [tokens[start] ?? ""];
  const end = tokens.indexOf(")", start);
  return tokens.slice(start + 1, end < 0 ? undefined : end);
}
