/**
 * Values in JSON. For MySQL `a->'$.b'` is JSON, `"x"`, and still equal to the text `x`. SQLite knows texts only: the value is JSON where
 * a client or a function of JSON gets it, and a plain one where it is compared.
 */
import { listOf } from "./clauses.ts";
import { primaryEnd } from "./operators.ts";
import { called, grouped, made, type Token } from "./statement.ts";

type Tokens = readonly Token[];

/** @returns whether the operator has a path of MySQL's behind it; SQLite also takes names and places */
export function isPath(token: Token | undefined): boolean {
  return token?.kind === "string" && token.text.startsWith("$");
}

/** `->` and JSON_EXTRACT as SQLite's operator, which gives JSON; undefined for all other expressions. */
export function asJson(value: Tokens): Tokens | undefined {
  const [first, second] = value;
  if (first?.word === "JSON_EXTRACT" && second?.kind === "group" && isEnd(value[2])) {
    const [document, path, ...more] = listOf(second.inner);
    // Several values are an array already.
    if (path === undefined || more.length > 0) return undefined;
    return [grouped(document!, first.gap), made("sqlite", "->"), ...operand(path), ...value.slice(2)];
  }
  const at = value.findIndex(({ word }) => word === "->");
  const isColumn = at > 0 && isPath(value[at + 1]) && isEnd(value[at + 2]) &&
    value.slice(0, at).every(({ kind, word }, place) => place % 2 === 0 ? kind !== "symbol" : word === ".");
  return isColumn ? value.with(at, made("sqlite", "->")) : undefined;
}

/** Parenthesizes an argument that becomes the operand of an arrow, unless it is a single value or call. */
function operand(value: Tokens): Tokens {
  return primaryEnd(value, 0) >= value.length && value[0]?.word !== "NOT" ? value : [grouped(value, " ")];
}

/** Nothing follows, or the column's other name. */
function isEnd(token: Token | undefined): boolean {
  return token === undefined || token.word === "AS" || token.kind === "name";
}

/** The document and the path of JSON_UNQUOTE(JSON_EXTRACT(document, path)), for which `->>` is short. */
export function unquotedParts(inner: Tokens): readonly Tokens[] | undefined {
  const [name, values] = inner;
  if (name?.word === "JSON_EXTRACT" && values?.kind === "group" && inner.length === 2) {
    const parts = listOf(values.inner);
    return parts.length === 2 ? parts : undefined;
  }
  const at = inner.findIndex(({ word }) => word === "->");
  return at > 0 && isPath(inner[at + 1]) && inner.length === at + 2
    ? [inner.slice(0, at), inner.slice(at + 1)]
    : undefined;
}

/** Texts that SQLite's `->>` gives as they are. */
const OTHER_VALUE = /^(?:true|false|null|[-\d.].*)$/;

/**
 * The value at a path without quotes.
 *
 * @param behind what follows: a text is equal to a number that reads the same, but not larger
 */
export function unquoted(document: Tokens, path: Tokens, behind: Tokens): Tokens {
  const [sign, text] = behind;
  if (sign?.word === "=" && text?.kind === "string" && !OTHER_VALUE.test(text.text)) {
    // An index on this very expression can be used.
    const [first, ...rest] = operand(document);
    return [{ ...first!, gap: " " }, ...rest, made("sqlite", "->>"), ...operand(path)];
  }
  const isText = /^(?:=|<>|!=|<=>|IN|NOT|LIKE)$/.test(sign?.word ?? "");
  return called(isText ? "JSON_TEXT_AT" : "JSON_VALUE_AT", document, path);
}
