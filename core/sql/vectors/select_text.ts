/** Finds and edits the parts of a SELECT. SQLite has already checked the statement's syntax. */
import { foldCase, nameOf, type SqlToken, tokensOf } from "../../sql_text/sql_tokens.ts";
import { quoteName } from "../../sql_text/quote_name.ts";

export type Tokens = readonly SqlToken[];

/** Replaces a range of the SQL, which may be empty. */
export interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

const CLAUSE = /^(?:from|where|group|having|order|limit)$/;
const SELECT_END = /^(?:;|union|intersect|except|returning)$/;
/** An alias cannot follow these tokens. LIKE and similar operators are omitted, because they can also be names. */
const OPERATOR = /^(?:[-+*/%<>=|&~]|->|and|collate|escape|from|in|is|not|or)$/;

/** Like `tokensOf`, but each blob literal and JSON arrow is a single token. */
export function wholeTokensOf(sql: string): Tokens {
  const tokens: SqlToken[] = [];
  for (const token of tokensOf(sql)) {
    const last = tokens.at(-1);
    const text = last?.end === token.start && last.text.length === 1 ? last.text + token.text : "";
    if (/^(?:x'|->)/i.test(text)) tokens[tokens.length - 1] = { ...last!, text, end: token.end };
    else tokens.push(token);
  }
  return tokens;
}

/** Returns the token in lowercase. It keeps its quotes, so a quoted name never equals a keyword. */
export function wordOf(token: SqlToken | undefined): string {
  return foldCase(token?.text ?? "");
}

/** Returns a name or keyword in lowercase and without quotes, or undefined for any other token. */
export function identifierOf(token: SqlToken | undefined): string | undefined {
  return token && /^(?!x')[a-z_"`[\u0080-\uffff]/i.test(token.text) ? foldCase(nameOf(token)) : undefined;
}

/** Returns the tokens as SQL, without comments. */
export function textOf(tokens: Tokens): string {
  return tokens.map(({ start, text }, at) => at === 0 || tokens[at - 1]!.end === start ? text : ` ${text}`)
    .join("");
}

export function literal(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

/** Splits at the separators that are outside parentheses. */
export function split(tokens: Tokens, ...separators: string[]): Tokens[] {
  const parts: SqlToken[][] = [[]];
  for (const token of tokens) {
    if (token.depth === tokens[0]!.depth && separators.includes(wordOf(token))) parts.push([]);
    else parts.at(-1)!.push(token);
  }
  return parts;
}

export function withoutParentheses(tokens: Tokens): Tokens {
  const inner = tokens.slice(1, -1);
  const isEnclosed = tokens[0]?.text === "(" && inner.every(({ depth }) => depth > tokens[0]!.depth);
  return isEnclosed ? withoutParentheses(inner) : tokens;
}

/** Returns the clauses of the simple SELECT at `start`, each under its first keyword and without that keyword. */
export function clausesOf(tokens: Tokens, start: number): ReadonlyMap<string, Tokens> {
  const { depth } = tokens[start]!;
  let clause: SqlToken[] = [];
  const clauses = new Map([["select", clause]]);
  for (let at = start + 1; at < tokens.length && tokens[at]!.depth >= depth; at++) {
    const word = tokens[at]!.depth === depth ? wordOf(tokens[at]) : "";
    if (SELECT_END.test(word)) break;
    // WINDOW can also be a name, and FROM is also part of IS DISTINCT FROM.
    const isWindow = word === "window" && wordOf(tokens[at + 2]) === "as";
    if (isWindow || (CLAUSE.test(word) && wordOf(tokens[at - 1]) !== "distinct")) {
      clauses.set(word, clause = []);
    } else clause.push(tokens[at]!);
  }
  return clauses;
}

export function resultColumnsOf(clauses: ReadonlyMap<string, Tokens>): Tokens[] {
  // In an upsert, ON CONFLICT can directly follow the columns.
  const list = split(clauses.get("select")!, "on")[0]!;
  return split(/^(?:all|distinct)$/.test(wordOf(list[0])) ? list.slice(1) : list, ",");
}

export function insertion(offset: number, text: string): Edit {
  return { start: offset, end: offset, text };
}

/** Whether the result column is an expression that certainly has no alias. */
function lacksAlias(column: Tokens): boolean {
  const [last, previous] = [wordOf(column.at(-1)), wordOf(column.at(-2))];
  if (last === "end") return split(column, "case").length === split(column, "end").length;
  if (previous === ".") {
    return last !== "*" && (/^\d/.test(last) || identifierOf(column.at(-3)) !== undefined);
  }
  return last === ")" || OPERATOR.test(previous);
}

/**
 * Applies edits that do not overlap. SQLite names a result column after its text, so an edited subquery in the
 * result gets its original text as an alias.
 */
export function edited(sql: string, tokens: Tokens, edits: readonly Edit[]): string {
  const aliases: Edit[] = [];
  let namedEnd = 0;
  for (const [at, token] of tokens.entries()) {
    // The names inside a result column never appear in the result.
    if (wordOf(token) !== "select" || token.start < namedEnd) continue;
    for (const column of resultColumnsOf(clausesOf(tokens, at)).filter(lacksAlias)) {
      const [start, end] = [column[0]!.start, column.at(-1)!.end];
      const isEdited = edits.some((edit) => edit.start >= start && edit.start < end);
      if (isEdited) aliases.push(insertion(end, ` AS ${quoteName(sql.slice(start, end))}`));
      namedEnd = end;
    }
  }
  const all = [...edits, ...aliases].sort((a, b) => a.start - b.start || a.end - b.end);
  return all.map(({ start, text }, at) => sql.slice(all[at - 1]?.end ?? 0, start) + text).join("") +
    sql.slice(all.at(-1)?.end ?? 0);
}
