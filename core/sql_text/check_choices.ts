/** Finds the constraints of the form `CHECK (column IN (…))` in a CREATE TABLE statement. */
import { unquote } from "./sql_tokens.ts";
import { TokenReader } from "./token_reader.ts";

const LITERAL = /^(?:'.|-?\d+(?:\.\d+)?$)/s;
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
  const reader = new TokenReader(createSql);
  const choices = new Map<string, readonly string[]>();
  while (reader.peek() !== undefined) {
    const found = reader.take("check (") ? readList(reader) : void reader.next();
    if (found !== undefined) choices.set(...found);
  }
  return choices;
}

/** Accepts `column IN (…)`, optionally with `column IS NULL` as an alternative on either side. */
function readList(reader: TokenReader): [column: string, values: string[]] | undefined {
  const name = (): string | undefined => {
    while (reader.peek(1)?.text === "." && reader.next()) reader.take(".");
    return CONSTANT.test(reader.peek()?.text ?? "") ? undefined : reader.takeName();
  };
  const column = name();
  if (reader.take("is null or") && name() !== column) return undefined;
  if (column === undefined || !reader.take("in (")) return undefined;
  const values: string[] = [];
  do values.push((reader.take("-") ?? "") + reader.next()?.text); while (reader.take(","));
  if (!values.every((value) => LITERAL.test(value)) || !reader.take(")")) return undefined;
  if (reader.take("or") && !(name() === column && reader.take("is null"))) return undefined;
  return reader.take(")") ? [column, values] : undefined;
}
