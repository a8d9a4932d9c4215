import type { SqlParameter } from "../../../../core/sql/values.ts";

/** Strings, names, parameters, words and signs. */
const TOKEN = /'(?:[^']|'')*'|"[^"]*"|`[^`]*`|\?\d+|[\w$\x80-\uffff]+|[^\s]/g;
/** Columns of `information_schema` that hold the name of a database. */
const SCHEMA_COLUMN = /^(?:[A-Z_]+_SCHEMA|SCHEMA_NAME)$/;
const COMPARES = /^(?:=|LIKE|IN)$/;

/**
 * The databases that a query on `information_schema` is about: those that such a column is compared with.
 *
 * @param text SQLite's, as `translate` writes it
 * @param parameters of the text, in their order
 * @returns those of `databases`; undefined where it may be any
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

/** A name or a word in capitals; nothing for a string. */
function wordOf(token: string): string {
  return token.startsWith("'") ? "" : token.replace(/^[`"]|[`"]$/g, "").toUpperCase();
}

function textOf(token: string): string | undefined {
  return token.startsWith("'") ? token.slice(1, -1).replaceAll("''", "'") : undefined;
}

/** The table behind `information_schema`, and what the query calls it. */
function namesAt(words: readonly string[], at: number): string[] {
  const alias = words[at + 3] === "AS" ? words[at + 4] : words[at + 3];
  return [words[at + 2] ?? "", alias ?? ""];
}

/** One value, or those of a list. */
function valuesFrom(tokens: readonly string[], start: number): string[] {
  if (tokens[start] !== "(") return [tokens[start] ?? ""];
  const end = tokens.indexOf(")", start);
  return tokens.slice(start + 1, end < 0 ? undefined : end);
}
