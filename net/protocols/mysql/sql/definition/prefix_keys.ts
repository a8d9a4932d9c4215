/**
 * Implements keys on a column prefix, such as `UNIQUE (t(3))`. The key's index covers whole values, so that lookups
 * can use it, and a comment records each length. A second, hidden index enforces the uniqueness of the prefixes.
 */
import { unquote } from "../../../../../core/sql_text/sql_tokens.ts";
import { inBackticks } from "../literals.ts";
import { definitionTokens, isSame, partsOf, textOf } from "./definition_tokens.ts";
import type { ColumnText } from "./table_text.ts";

/** The hidden index's name is the name of the key's index plus this suffix. */
export const PREFIX_SUFFIX = " (prefixes)";

/** Returns the comment that records a prefix length. It must be followed by a token such as ASC. */
export function prefixComment(length: number): string {
  return `/* prefix ${length} */`;
}

/** @param sql a CREATE INDEX statement or a key constraint */
export function keyPartsOf(
  sql: string,
): readonly { readonly text: string; readonly length: number | undefined }[] {
  const list = definitionTokens(sql).find(({ inner }) => inner !== undefined)?.inner ?? [];
  return partsOf(list).map((tokens) => {
    const text = textOf(sql, tokens);
    const length = /^ \/\* prefix (\d+) \*\//.exec(sql.slice(tokens[0]!.end, tokens[1]?.start ?? 0))?.[1];
    return length === undefined ? { text, length } : { text: tokens[0]!.text, length: Number(length) };
  });
}

/** Returns the parts of a CREATE INDEX statement as expressions in parentheses. */
export function indexedExpressions(sql: string): readonly string[] {
  return keyPartsOf(sql).map(({ text }) => `(${text.replace(/\b(?:ASC|DESC)$/i, "")})`);
}

/**
 * Returns the parenthesized expressions of the hidden index, or undefined if the key covers whole values.
 * @param sql the CREATE INDEX statement or constraint of a unique key
 */
export function prefixesOf(sql: string, columns: readonly ColumnText[]): string | undefined {
  let hasPrefix = false;
  const parts = keyPartsOf(sql).map(({ text, length }) => {
    const column = columns.find(({ name }) => isSame(name, unquote(text)));
    if (length === undefined || column === undefined) return text;
    if (Number(/\((\d+)\)/.exec(column.type)?.[1]) <= length) return text;
    hasPrefix = true;
    const collation = column.parts.findLast(({ kind }) => kind === "COLLATE")?.text ?? "";
    return `substr(${inBackticks(column.name)}, 1, ${length}) ${collation}`.trim();
  });
  return hasPrefix ? `(${parts.join(", ")})` : undefined;
}

export function prefixIndex(table: string, index: string, prefixes: string): string {
  return `CREATE UNIQUE INDEX ${inBackticks(index + PREFIX_SUFFIX)} ON ${inBackticks(table)} ${prefixes}`;
}
