/** Finds the constraints of the form `CHECK (column IN (…))` in a CREATE TABLE statement. */
import { QUOTED, unquote, WORD } from "../../../../core/base/sql_tokens.ts";

const TOKEN = new RegExp(String.raw`--.*|/\*[^]*?\*/|${QUOTED}|-?\d+(?:\.\d+)?\b|${WORD}|\S`, "g");
const LITERAL = /^(?:'|-?\d+(?:\.\d+)?$)/;

/** Returns the allowed values by lowercase column name. Numbers are returned as they are written. */
export function checkChoices(createSql: string): ReadonlyMap<string, readonly string[]> {
  const tokens = (createSql.match(TOKEN) ?? []).filter((token) => !/^(?:--|\/\*)/.test(token));
  const choices = new Map<string, readonly string[]>();
  for (const [at, token] of tokens.entries()) {
    if (!/^check$/i.test(token) || tokens[at + 1] !== "(") continue;
    const found = listAt(tokens, at + 2);
    if (found !== undefined) choices.set(...found);
  }
  return choices;
}

/** Accepts `column IN (…)`, optionally with `column IS NULL` as an alternative on either side. */
function listAt(tokens: readonly string[], start: number): [column: string, values: string[]] | undefined {
  let at = start;
  const take = (...words: string[]): boolean => {
    const matches = words.every((word, i) => tokens[at + i]?.toUpperCase() === word);
    if (matches) at += words.length;
    return matches;
  };
  const name = (): string => {
    while (tokens[at + 1] === ".") at += 2;
    return unquote(tokens[at++] ?? "").toLowerCase();
  };
  const column = name();
  if (take("IS", "NULL", "OR") && name() !== column) return undefined;
  if (!take("IN", "(")) return undefined;
  const values: string[] = [];
  do {
    if (!LITERAL.test(tokens[at] ?? "")) return undefined;
    values.push(unquote(tokens[at++]!));
  } while (take(","));
  if (!take(")") || (take("OR") && !(name() === column && take("IS", "NULL")))) return undefined;
  return take(")") ? [column, values] : undefined;
}
