/**
 * Parses the arguments of a call. Calls with keywords between their arguments, such as `EXTRACT(MONTH FROM a)`
 * or `TRIM(BOTH 'x' FROM a)`, become ordinary calls.
 */
import { syntaxFailure } from "../../failure.ts";
import { cutAt, listOf, NO_TOKENS } from "./clauses.ts";
import { call, type Expression, type Parser, word } from "./expression_tree.ts";
import type { Token } from "./statement.ts";

type Tokens = readonly Token[];
type Form = (parser: Parser, inner: Tokens, name: string) => Expression;

const FORMS: ReadonlyMap<string, Form> = new Map<string, Form>([
  ["CAST", cast],
  ["CHAR", characters],
  ["CONVERT", convert],
  ["EXTRACT", extract],
  ["MID", substring],
  ["POSITION", position],
  ["SUBSTR", substring],
  ["SUBSTRING", substring],
  ["TIMESTAMPADD", withUnit],
  ["TIMESTAMPDIFF", withUnit],
  ["TRIM", trim],
]);

/** @param name the uppercase function name */
export function callOf(parser: Parser, name: string, inner: Tokens): Expression {
  return (FORMS.get(name) ?? ordinary)(parser, inner, name);
}

/** Parses `[DISTINCT] a, b [ORDER BY c] [SEPARATOR d]`. A lone `*`, as in `COUNT(*)`, means no arguments. */
function ordinary(parser: Parser, inner: Tokens, name: string): Expression {
  if (inner.length === 1 && inner[0]!.word === "*") return call(name);
  if (inner[0]?.word === "SELECT") throw syntaxFailure(`A subquery in ${name}() needs parentheses`);
  const isDistinct = inner[0]?.word === "DISTINCT";
  const own = isDistinct || inner[0]?.word === "ALL" ? inner.slice(1) : inner;
  const [sorted, separator] = name === "GROUP_CONCAT" ? cutAt(own, "SEPARATOR") : [own, undefined];
  const [values, order = NO_TOKENS] = cutAt(sorted, "ORDER");
  return {
    kind: "call",
    name,
    values: parser.list(values),
    isDistinct,
    order: parser.orderings(order.slice(1)),
    separator: separator && parser.whole(separator),
  };
}

function cast(parser: Parser, inner: Tokens): Expression {
  const [value, type] = cutAt(inner, "AS");
  if (type === undefined) throw syntaxFailure("CAST needs a value, AS and a type");
  return { kind: "cast", value: parser.whole(value), type: typeText(type) };
}

function typeText(tokens: Tokens): string {
  return tokens.map(({ kind, text, word, inner }) => {
    if (kind === "group") return `(${typeText(inner).replaceAll(" ", "")})`;
    if (kind === "number" || word === "," || /^\w+$/.test(text)) return ` ${text.toUpperCase()}`;
    throw syntaxFailure("CAST needs a type such as CHAR or DECIMAL(10, 2)");
  }).join("").trim();
}

/** Parses `CONVERT(a, CHAR)` and `CONVERT(a USING utf8mb4)`. */
function convert(parser: Parser, inner: Tokens): Expression {
  const [value, charset] = cutAt(inner, "USING");
  if (charset !== undefined) return inCharset(parser.whole(value), charset);
  const [first, type] = cutAt(inner, ",");
  if (type === undefined) throw syntaxFailure("CONVERT needs a type, or USING and a character set");
  return { kind: "cast", value: parser.whole(first), type: typeText(type) };
}

function inCharset(value: Expression, [charset]: Tokens): Expression {
  const name = charset?.text.toUpperCase() ?? "";
  return { kind: "cast", value, type: name === "BINARY" ? name : `CHAR CHARSET ${name}` };
}

/** Parses `CHAR(77, 121 USING utf8mb4)`, whose numbers are bytes. */
function characters(parser: Parser, inner: Tokens): Expression {
  const [numbers, charset] = cutAt(inner, "USING");
  const values = parser.list(numbers);
  if (charset === undefined) return { ...call("CHAR"), values };
  // In these character sets, a single number is a code point. Django's Chr depends on that.
  const isCodePoint = values.length === 1 && /^(?:utf16|utf32|ucs2|latin1)$/i.test(charset[0]?.text ?? "");
  return inCharset({ ...call(isCodePoint ? "CHAR_OF_CODE" : "CHAR_OF_BYTES"), values }, charset);
}

/** `EXTRACT(MONTH FROM a)` becomes `EXTRACT('MONTH', a)`. */
function extract(parser: Parser, inner: Tokens): Expression {
  const [unit, value] = cutAt(inner, "FROM");
  if (value === undefined || unit.length !== 1) throw syntaxFailure("EXTRACT needs a unit, FROM and a value");
  return call("EXTRACT", word(unit[0]!.word), parser.whole(value));
}

/** Parses a call whose first argument is a unit such as DAY. */
function withUnit(parser: Parser, inner: Tokens, name: string): Expression {
  const [unit, ...values] = listOf(inner);
  if (unit?.length !== 1 || unit[0]!.kind !== "word") throw syntaxFailure(`${name} needs a unit such as DAY`);
  return {
    ...call(name),
    values: [word(unit[0]!.word.replace("SQL_TSI_", "")), ...values.map((each) => parser.whole(each))],
  };
}

/** `POSITION(a IN b)` becomes `LOCATE(a, b)`. */
function position(parser: Parser, inner: Tokens): Expression {
  const [part, text] = cutAt(inner, "IN");
  if (text === undefined) throw syntaxFailure("POSITION needs a substring, IN and a string");
  return call("LOCATE", parser.whole(part), parser.whole(text));
}

/** Parses `SUBSTRING(a FROM 2 FOR 3)` and `SUBSTRING(a, 2, 3)`. */
function substring(parser: Parser, inner: Tokens): Expression {
  const [text, start] = cutAt(inner, "FROM");
  const parts = start === undefined ? listOf(inner) : [text, ...listOf(start, "FOR")];
  return { ...call("SUBSTRING"), values: parts.map((part) => parser.whole(part)) };
}

const SIDES: Readonly<Record<string, string>> = { LEADING: "LTRIM", TRAILING: "RTRIM", BOTH: "TRIM" };

/** `TRIM(LEADING 'x' FROM a)` becomes `TRIM_TEXT('LTRIM', 'x', a)`, or `LTRIM(a)` if it removes spaces. */
function trim(parser: Parser, inner: Tokens, name: string): Expression {
  const [what, text] = cutAt(inner, "FROM");
  if (text === undefined) return ordinary(parser, inner, name);
  const side = SIDES[what[0]?.word ?? ""];
  const removed = side === undefined ? what : what.slice(1);
  if (removed.length === 0) return call(side ?? "TRIM", parser.whole(text));
  return call("TRIM_TEXT", word(side ?? "TRIM"), parser.whole(removed), parser.whole(text));
}
