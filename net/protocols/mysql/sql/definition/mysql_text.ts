/** Rewrites stored SQLite SQL so that it has the same meaning when a MySQL client sends it back. */
import { LIMITS } from "../../../../../core/base/limits.ts";
import { unquote } from "../../../../../core/sql_text/sql_tokens.ts";
import { tooLong } from "../../failure.ts";
import { inBackticks } from "../literals.ts";
import { COLLATION, EXACT_COLLATION } from "../system_variables.ts";
import { type DefinitionToken, definitionTokens } from "./definition_tokens.ts";
import { noteOf } from "./notes.ts";
import { type Part } from "./table_text.ts";

type Tokens = readonly DefinitionToken[];

/** An operand or operator, with the space before it. */
interface Piece {
  readonly gap: string;
  readonly text: string;
}

const COLLATIONS: Readonly<Record<string, string>> = { NOCASE: COLLATION, BINARY: EXACT_COLLATION };
/** Some SQLite function names mean something else in MySQL. This maps each of them to an unambiguous synonym. */
const FUNCTIONS: Readonly<Record<string, string>> = { FORMAT: "printf", LENGTH: "char_length" };
/** Matches the cast that earlier releases wrote for a number that is compared with a string. */
const NUMBER = /^CAST\((-?[\d.]+) AS NUMERIC\)$/;

export function inMysql(sql: string): string {
  return rewritten(definitionTokens(sql), 0);
}

/** Whether the SQL has an operator that MySQL lacks or interprets differently. */
export function isSqliteOnly(sql: string): boolean {
  return /\b(?:GLOB|MATCH|REGEXP|ISNULL|NOTNULL|RTRIM(?!\s*\())\b/i.test(
    sql.replace(/'[^']*'|`[^`]*`|"[^"]*"/g, ""),
  );
}

function rewritten(tokens: Tokens, depth: number): string {
  if (depth > LIMITS.parserDepthMax) throw tooLong();
  // Each open CASE has its own list, because CASE … END is one operand.
  const lists: Piece[][] = [[]];
  for (const [at, token] of tokens.entries()) {
    const before = tokens[at - 1];
    const gap = before === undefined || before.end === token.start ? "" : " ";
    const isCalled = tokens[at + 1]?.inner !== undefined;
    const text = (isCalled ? FUNCTIONS[token.word] : undefined) ?? tokenText(token, before, depth);
    if (token.word === "CASE") lists.push([]);
    const list = lists.at(-1)!;
    const last = list.at(-1);
    const isAttached = gap === "" && last !== undefined && continues(before!, token);
    if (!isAttached) list.push({ gap, text });
    else list[list.length - 1] = { gap: last.gap, text: last.text + text };
    if (token.word === "END" && lists.length > 1) {
      lists.pop();
      lists.at(-1)!.push({ gap: list[0]!.gap, text: joined(list) });
    }
  }
  return joined(lists.flat());
}

/** Whether two adjacent tokens form one name, call, literal or operator. */
function continues(before: DefinitionToken, { text, inner }: DefinitionToken): boolean {
  return before.text.endsWith(".") || text === "." || /^(?:\|\||[->]>)$/.test(before.text + text) ||
    (/^\w/.test(before.text) && (inner !== undefined || text.startsWith("'")));
}

function tokenText(
  { text, word, inner }: DefinitionToken,
  before: DefinitionToken | undefined,
  depth: number,
): string {
  if (inner !== undefined) return `(${rewritten(inner, depth + 1)})`;
  if (before?.word === "COLLATE") return COLLATIONS[word] ?? text;
  if (/^["[]/.test(text)) return inBackticks(unquote(text));
  return text.startsWith("'") ? text.replaceAll("\\", "\\\\") : text;
}

/** Joins the pieces, and replaces `a || b` with CONCAT, because `||` means OR in MySQL. */
function joined(pieces: readonly Piece[]): string {
  const chains: { readonly gap: string; readonly operands: string[] }[] = [];
  for (let at = 0; at < pieces.length; at += 1) {
    const { gap, text } = pieces[at]!;
    const operands = chains.at(-1)?.operands;
    if (operands === undefined || at === pieces.length - 1 || !/^(?:\|\||->>?|COLLATE)$/i.test(text)) {
      chains.push({ gap, operands: [text.startsWith("CAST(") ? text.replace(NUMBER, "$1") : text] });
    } else if (text === "||") operands.push(pieces[++at]!.text);
    else operands.push(`${operands.pop()} ${text} ${pieces[++at]!.text}`);
  }
  return chains.map(({ gap, operands }) =>
    gap + (operands.length > 1 ? `CONCAT(${operands.join(", ")})` : operands[0])
  )
    .join("").trim();
}

/** Returns the parenthesized expression of a check or generated column. */
export function expressionOf(text: string): { readonly text: string; readonly end: number } {
  return definitionTokens(text).find(({ inner }) => inner !== undefined)!;
}

/** Returns the MySQL text of a check or generated column. It has no note if translation did not change it. */
export function sourceOfPart(part: Part): string | undefined {
  const { text, end } = expressionOf(part.text);
  const note = noteOf(part.text.slice(0, end));
  return note !== undefined ? note.source : isSqliteOnly(text) ? undefined : inMysql(text.slice(1, -1));
}
