/** Finds the constraints of the form `CHECK (column IN (…))` in a CREATE TABLE statement. */
import { COMMENT, foldCase, QUOTED, unquote, WORD } from "./sql_tokens.ts";

const TOKEN = new RegExp(String.raw`${COMMENT}|${QUOTED}|-?\d+(?:\.\d+)?\b|${WORD}|\S`, "g");
const LITERAL = /^(?:'|-?\d+(?:\.\d+)?$)/;
/** Tokens that are values even if a column has the same name. */
const CONSTANT = /^(?:[-'\d]|(?:null|current_(?:date|time|timestamp))$)/i;

/** Returns the allowed values by lowercase column name. Numbers are returned as they are written. */
export function checkChoices(createSql: string): ReadonlyMap<string, readonly string[]> {
  return new Map(
    [...checkLiterals(createSql)].map(([name, list]) => [name.toLowerCase(), list.map(unquote)]),
  );
}

/** Returns the allowed values as SQL literals. The keys are column names after `foldCase`. */
export function checkLiterals(createSql: string): ReadonlyMap<string, readonly string[]> {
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
  const name = (): string | undefined => {
    while (tokens[at + 1] === ".") at += 2;
    const token = tokens[at++] ?? "";
    return CONSTANT.test(token) ? undefined : foldCase(unquote(token));
  };
  const column = name();
  if (take("IS", "NULL", "OR") && name() !== column) return undefined;
  if (column === undefined || !take("IN", "(")) return undefined;
  const values: string[] = [];
  do {
    if (!LITERAL.test(tokens[at] ?? "")) return undefined;
    values.push(tokens[at++]!);
  } while (take(","));
  if (!take(")") || (take("OR") && !(name() === column && take("IS", "NULL")))) return undefined;
  return take(")") ? [column, values] : undefined;
}
