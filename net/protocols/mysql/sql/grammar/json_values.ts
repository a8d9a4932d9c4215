/**
 * Translates JSON extraction. In MySQL, `a->'$.b'` yields the JSON value `"x"`, which still equals the string
 * `x`. SQLite has no JSON type, so the translation yields JSON text when the value goes to a client or a JSON
 * function, and a plain value when it is compared.
 */
import { listOf } from "./clauses.ts";
import { primaryEnd } from "./operators.ts";
import { called, grouped, made, type Token } from "./statement.ts";

type Tokens = readonly Token[];

/** Whether the token is a MySQL JSON path. SQLite also accepts bare keys and array indexes. */
export function isPath(token: Token | undefined): boolean {
  return token?.kind === "string" && token.text.startsWith("$");
}

/** Rewrites `->` or JSON_EXTRACT as SQLite's `->`, which returns JSON. Returns undefined for other expressions. */
export function asJson(value: Tokens): Tokens | undefined {
  const [first, second] = value;
  if (first?.word === "JSON_EXTRACT" && second?.kind === "group" && isEnd(value[2])) {
    const [document, path, ...more] = listOf(second.inner);
    // With multiple paths, the result is already a JSON array.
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

/** Whether the expression ends here or is followed only by an alias. */
function isEnd(token: Token | undefined): boolean {
  return token === undefined || token.word === "AS" || token.kind === "name";
}

/** Returns the document and path of JSON_UNQUOTE(JSON_EXTRACT(document, path)), the long form of `->>`. */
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

/** Strings that look like JSON literals or numbers, which SQLite's `->>` does not return as text. */
const OTHER_VALUE = /^(?:true|false|null|[-\d.].*)$/;

/**
 * Returns an expression for the unquoted value at a path.
 * @param behind the tokens after the expression. If they begin an equality test, the value is converted to
 * text. If they begin a comparison such as `<`, numbers stay numeric.
 */
export function unquoted(document: Tokens, path: Tokens, behind: Tokens): Tokens {
  const [sign, text] = behind;
  if (sign?.word === "=" && text?.kind === "string" && !OTHER_VALUE.test(text.text)) {
    // The plain operator lets SQLite use an index on this expression.
    const [first, ...rest] = operand(document);
    return [{ ...first!, gap: " " }, ...rest, made("sqlite", "->>"), ...operand(path)];
  }
  const isText = /^(?:=|<>|!=|<=>|IN|NOT|LIKE)$/.test(sign?.word ?? "");
  return called(isText ? "JSON_TEXT_AT" : "JSON_VALUE_AT", document, path);
}
