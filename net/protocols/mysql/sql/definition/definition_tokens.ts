/**
 * Tokenizes a stored CREATE TABLE or CREATE INDEX statement. SQLite has already parsed the statement, so it
 * is known to be valid.
 */
import { COMMENT, QUOTED, unquote, WORD } from "../../../../../core/sql_text/sql_tokens.ts";

export interface DefinitionToken {
  readonly text: string;
  /** The uppercase word or the punctuation mark. Empty for quoted names, strings and numbers. */
  readonly word: string;
  readonly start: number;
  /** For a parenthesized group, the offset after the closing parenthesis. */
  readonly end: number;
  /** The tokens inside a parenthesized group. */
  readonly inner: readonly DefinitionToken[] | undefined;
}

const PATTERN = new RegExp(String.raw`\s+|${COMMENT}|${QUOTED}|${WORD}(?:\.\w*)?|[^]`, "gy");
const IS_GAP = /^(?:\s|--|\/\*)/;
const IS_WORD = /^[A-Za-z_]\w*$/;

export function definitionTokens(text: string): readonly DefinitionToken[] {
  const lists: DefinitionToken[][] = [[]];
  const starts: number[] = [];
  for (const { 0: chunk, index } of text.matchAll(PATTERN)) {
    const end = index + chunk.length;
    if (IS_GAP.test(chunk)) continue;
    if (chunk === "(") {
      starts.push(index);
      lists.push([]);
    } else if (chunk === ")" && lists.length > 1) {
      const inner = lists.pop()!;
      const start = starts.pop()!;
      lists.at(-1)!.push({ text: text.slice(start, end), word: "", start, end, inner });
    } else {
      const word = IS_WORD.test(chunk) ? chunk.toUpperCase() : /^[,.;=+-]$/.test(chunk) ? chunk : "";
      lists.at(-1)!.push({ text: chunk, word, start: index, end, inner: undefined });
    }
  }
  return lists[0]!;
}

/** Splits the tokens at commas. */
export function partsOf(tokens: readonly DefinitionToken[]): readonly (readonly DefinitionToken[])[] {
  const parts: DefinitionToken[][] = [[]];
  for (const token of tokens) {
    if (token.word === ",") parts.push([]);
    else parts.at(-1)!.push(token);
  }
  return parts.filter((part) => part.length > 0);
}

/**
 * Removes the table qualifier from column references, because SQLite validates the definition under a
 * different table name.
 */
export function withoutTable(text: string, table: string): string {
  let [rest, kept] = ["", 0];
  const cut = (start: number, end: number): void => {
    rest += text.slice(kept, start);
    kept = end;
  };
  const look = (tokens: readonly DefinitionToken[]): void => {
    for (const [at, token] of tokens.entries()) {
      if (token.inner !== undefined) look(token.inner);
      else if (token.text.toLowerCase().startsWith(`${table.toLowerCase()}.`)) {
        cut(token.start, token.start + table.length + 1);
      } else if (tokens[at + 1]?.word === "." && isSame(unquote(token.text), table)) {
        cut(token.start, tokens[at + 1]!.end);
      }
    }
  };
  look(definitionTokens(text));
  return rest + text.slice(kept);
}

/** Returns the source text that the tokens span. */
export function textOf(text: string, tokens: readonly DefinitionToken[]): string {
  return tokens.length === 0 ? "" : text.slice(tokens[0]!.start, tokens.at(-1)!.end);
}

/** Compares names case-insensitively. */
export function isSame(one: string, other: string): boolean {
  return one.toLowerCase() === other.toLowerCase();
}
