/**
 * Writes SQL in the SQLite dialect, which version 0.2 used. Tokens pass through with SQLite's meaning. Only
 * quoting, database names, connection values and a few MySQL idioms are rewritten.
 */
import { Buffer } from "node:buffer";
import { LIMITS } from "../../../../../core/base/limits.ts";
import { syntaxFailure, tooLong, unsupported } from "../../failure.ts";
import { BINARY } from "../../values/types.ts";
import { isKept, withoutZeros } from "../exact_numbers.ts";
import { columnName } from "../expressions/compiler.ts";
import { hexLiteral, stringLiteral } from "../expressions/literal_values.ts";
import { constant } from "../expressions/value.ts";
import { clausesOf, isNext, listOf } from "../grammar/clauses.ts";
import type { Token } from "../grammar/statement.ts";
import { isName, tablesOf } from "../grammar/tables.ts";
import { inBackticks, keyOf, quoted, toBinary, toText } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { CALLS, FUNCTIONS, rewritten } from "./functions.ts";

type Tokens = readonly Token[];

/** The SQL for the next `count` tokens, without leading whitespace. */
type Step = readonly [sql: string, count: number];

const words = (list: string): ReadonlySet<string> => new Set(list.split(" "));
const BEFORE_TABLES = words("FROM JOIN INTO UPDATE TABLE VIEW REFERENCES");
const BEFORE_VALUES = words("SELECT WHERE ON SET VALUES USING BY HAVING LIMIT RETURNING");
const CLAUSES = words(
  "SELECT FROM WHERE GROUP HAVING WINDOW ORDER LIMIT UNION EXCEPT INTERSECT RETURNING FOR LOCK",
);
/** Tokens that continue the pattern after LIKE. */
const IN_PATTERN = words("| || . + - * / % & ~ < > <> <= >= -> ->> LIKE COLLATE FILTER OVER");
/** After these tokens, BINARY only requests a case-sensitive comparison, which is SQLite's default. */
const BEFORE_BINARY = words("= LIKE WHERE AND OR BY");
const INTRODUCER = /^(?:N|_(?:BINARY|UTF8|UTF8MB3|UTF8MB4|LATIN1|ASCII))$/;
const COLLATION = /^(?:utf8|utf8mb3|utf8mb4|latin1|ascii)_\w+$/i;
/** Matches a result without an alias: a variable, or an expression that ends with a call, number or parameter. */
const NAMELESS = /^@@[\w$.]+$|^[^\0]+(?:\)|[-+*/%<>=\s][\d.]+)$|^[^\0]*\?$/;
const COLUMN_NAME_MAX = 256;

/** Phrases and their replacements. A phrase comes before any shorter phrase with the same beginning. */
const PHRASES = Map.groupBy(
  Object.entries({
    "<=>": " IS ",
    "&&": " AND ",
    "INSERT IGNORE": "INSERT OR IGNORE",
    "ON DUPLICATE KEY UPDATE": "ON CONFLICT DO UPDATE SET",
    "FROM DUAL": "",
    // The session takes the locks.
    "FOR UPDATE SKIP LOCKED": "",
    "FOR UPDATE NOWAIT": "",
    "FOR UPDATE": "",
    "FOR SHARE SKIP LOCKED": "",
    "FOR SHARE NOWAIT": "",
    "FOR SHARE": "",
    "LOCK IN SHARE MODE": "",
    "SQL SECURITY DEFINER": "",
    "SQL SECURITY INVOKER": "",
    SQL_NO_CACHE: "",
  }).map(([phrase, sql]) => ({ phrase: phrase.split(" "), sql })),
  ({ phrase }) => phrase[0]!,
);

/**
 * Whether a statement goes to `sqliteStatement`. The other statements have MySQL forms that version 0.2 also
 * accepted. They use the regular translation, with expressions in the SQLite dialect.
 */
export function passesThrough(tokens: Tokens): boolean {
  const has = (word: string): boolean => tokens.some((token) => token.word === word);
  switch (tokens[0]?.word) {
    case "CREATE":
      return !isNext(tokens, 1, "TABLE");
    // `EXPLAIN t` describes a table.
    case "EXPLAIN":
      return tokens.length > 2 && tokens[2]!.word !== ".";
    // In SQLite, VALUES can be an operand of UNION.
    case "INSERT":
      return has("UNION") &&
        tokens.find(({ word }) => word === "VALUES" || word === "SELECT")?.word === "VALUES";
    default:
      return /^(?:SELECT|VALUES|WITH)$/.test(tokens[0]?.word ?? "");
  }
}

/** Whether the tokens are one literal or parameter that has the same value in both dialects. */
export function isSameLiteral(tokens: Tokens): boolean {
  if (tokens.length !== 1) return false;
  const { kind, text, word } = tokens[0]!;
  return kind === "string" || kind === "parameter" || word === "NULL" || (kind === "number" && isKept(text));
}

/** Translates a whole statement or query. Its result columns are named as the client wrote them. */
export function sqliteStatement(writer: SqlWriter, tokens: Tokens): string {
  writer.isDefinition ||= tokens[0]?.word === "CREATE";
  const clauses = clausesOf(tokens, CLAUSES);
  const from = writer.isDefinition ? undefined : clauses.find(({ name }) => name === "FROM");
  for (const { table, alias } of tablesOf(from?.body ?? [])) {
    writer.tables.table(table.kind === "group" ? "" : table.text, alias?.text);
  }
  writer.tables.isCombined = clauses.some(({ name }) => /^(?:UNION|EXCEPT|INTERSECT)$/.test(name));
  return clauses.map(({ name, head, body }) =>
    // A trigger body contains several statements, and its results have no names.
    (name === "SELECT" || name === "RETURNING") && !body.some(({ word }) => word === ";")
      ? sqliteText(writer, head) + sqliteResults(writer, body)
      : sqliteText(writer, [...head, ...body])
  ).map((text) => apart("a", text)).join("").trim();
}

/** Translates the column list of SELECT or RETURNING. */
export function sqliteResults(writer: SqlWriter, tokens: Tokens): string {
  const parts = listOf(tokens);
  const unprefixed = parts.map((part) => part[0]?.word === "DISTINCT" ? part.slice(1) : part);
  writer.tables.columns(
    unprefixed.map(([first, dot, , next]) =>
      first?.kind === "group" ? "" : dot?.word === "." && next?.kind !== "symbol" ? first!.text : undefined
    ),
    parts.some((part) => part.at(-1)?.word === "*"),
  );
  const texts = parts.map((part, at) => {
    const sql = sqliteText(writer, part);
    const own = unprefixed[at]!;
    const name = writer.statement.textOf(own[0]?.start ?? 0, own.at(-1)?.end ?? 0);
    const isNameless = name.length <= COLUMN_NAME_MAX && NAMELESS.test(name) && toText(name) !== undefined;
    return isNameless && name !== sql.trim() ? `${sql} AS ${inBackticks(name)}` : sql;
  });
  return ` ${texts.join().trimStart()}`;
}

/** Translates any sequence of tokens, keeping the client's whitespace. */
export function sqliteText(writer: SqlWriter, tokens: Tokens): string {
  let text = "";
  /** The end of `text`. Reading it from `text` itself would copy the whole string each time. */
  let last = "";
  let isAmongTables = false;
  /** The position of the first token after an unfinished LIKE. */
  let pattern: number | undefined;
  for (let at = 0; at < tokens.length;) {
    const { word, gap } = tokens[at]!;
    const previous = tokens[at - 1]?.word ?? "";
    if (
      isNext(tokens, at + 1, "AS") && tokens[at + 2]?.kind === "group" ||
      /^(?:WITH|RECURSIVE)$/.test(previous)
    ) {
      writer.queries.set(keyOf(tokens[at]!.text), undefined);
    }
    const isTable = isAmongTables && (previous === "," || BEFORE_TABLES.has(previous));
    const [sql, count] = (isTable ? tableAt(writer, tokens, at) : undefined) ?? stepAt(writer, tokens, at);
    // `ON UPDATE CASCADE` and `IS DISTINCT FROM a` name no table.
    if (BEFORE_TABLES.has(word)) isAmongTables = previous !== "ON" && previous !== "DISTINCT";
    else if (BEFORE_VALUES.has(word)) isAmongTables = false;
    const isLiteral = /^x?'|^\?/.test(sql) && at > 0 && previous !== ",";
    const next = apart(last, (isLiteral ? gap || " " : gap) + sql);
    text += next;
    last = next.at(-1) ?? last;
    if (text.length > LIMITS.statementBytesMax) throw tooLong();
    at += count;
    if (word === "LIKE") pattern = at;
    else if (word === "CASE" || word === "NOT") pattern = undefined;
    else if (pattern !== undefined && sql !== "" && !continuesPattern(word, tokens[at])) {
      // Backslash is the default escape character in MySQL, but SQLite has none.
      const isPlain = at === pattern + 1 && /^'[^'\\]*'$/.test(sql);
      if (!isPlain && tokens[at]?.word !== "ESCAPE") [text, last] = [`${text} ESCAPE '\\'`, "'"];
      pattern = undefined;
    }
  }
  return text;
}

function continuesPattern(word: string, next: Token | undefined): boolean {
  return IN_PATTERN.has(word) || IN_PATTERN.has(next?.word ?? "") || next?.kind === "group";
}

/** Adds a space before `next` if it would otherwise form one token or a comment with the character before it. */
function apart(last: string, next: string): string {
  return /^(?:--|\/\*|''|\w[\w'])/.test(last + next.slice(0, 1)) ? ` ${next}` : next;
}

function tableAt(writer: SqlWriter, tokens: Tokens, at: number): Step | undefined {
  const [first, dot, table] = tokens.slice(at, at + 3) as [Token, Token?, Token?];
  if (!isName(first) || /^(?:IF|ON|OR|OF|SET|SELECT)$/.test(first.word)) return undefined;
  return dot?.word === "." && table !== undefined
    ? [writer.table(first, table).trim(), 3]
    : [writer.table(undefined, first).trim(), 1];
}

function stepAt(writer: SqlWriter, tokens: Tokens, at: number): Step {
  const token = tokens[at]!;
  const { kind, text, word } = token;
  switch (kind) {
    case "string": {
      // Adjacent strings form one string, but SQLite would read the second as an alias.
      let [value, end] = [text, at + 1];
      for (; tokens[end]?.kind === "string"; end += 1) value += tokens[end]!.text;
      return [stringLiteral(writer, value).sql, end - at];
    }
    case "blob":
      return [hexLiteral(writer, text).sql, 1];
    case "number":
      return [withoutZeros(text), 1];
    case "parameter":
      return [writer.parameter(Number(text)).sql, 1];
    case "variable":
      return [writer.variable(text).sql, 1];
    case "group":
      return [`(${sqliteText(writer, token.inner)})`, 1];
    case "sqlite":
      return [text, 1];
  }
  if (word === ":=") throw syntaxFailure('The statement has a ":" outside of a string');
  if (
    isName(token) && tokens[at + 1]?.word === "." && tokens[at + 3]?.word === "." && at + 4 < tokens.length
  ) {
    return [writer.qualifiedColumn([token, tokens[at + 2]!, tokens[at + 4]!]), 5];
  }
  const phrase = PHRASES.get(word)?.find(({ phrase }) => isNext(tokens, at, ...phrase));
  if (phrase !== undefined) {
    writer.isUpsert ||= word === "ON";
    return [phrase.sql, phrase.phrase.length];
  }
  const needsQuotes = text.startsWith("$") || word === "INFORMATION_SCHEMA";
  return callAt(writer, tokens, at) ?? idiomAt(writer, tokens, at) ??
    [needsQuotes ? columnName(token) : text, 1];
}

function callAt(writer: SqlWriter, tokens: Tokens, at: number): Step | undefined {
  const [{ word }, group] = tokens.slice(at, at + 2) as [Token, Token?];
  if (group?.kind !== "group") return undefined;
  const { inner } = group;
  if (inner.length === 0) {
    const isDatabase = word === "DATABASE" || word === "SCHEMA";
    const sql = isDatabase
      ? quoted(toBinary(writer.facts.database))
      : writer.fact(word)?.sql ?? CALLS.get(word);
    return sql === undefined ? undefined : [sql, 2];
  }
  if (word === "VALUES" && writer.isUpsert && inner.length === 1) return [`excluded.${inner[0]!.text}`, 2];
  // YEAR(4) is a column type.
  if (!FUNCTIONS.has(word) || (word === "YEAR" && inner[0]!.kind === "number")) return undefined;
  // `assignments.ts` translates `SET column = LAST_INSERT_ID(value)`.
  if (word === "LAST_INSERT_ID" && !writer.isDefinition) {
    throw unsupported("LAST_INSERT_ID(value) outside of SET column = …");
  }
  return [rewritten(word, listOf(inner).map((part) => sqliteText(writer, part))), 2];
}

function idiomAt(writer: SqlWriter, tokens: Tokens, at: number): Step | undefined {
  const [{ word }, next] = tokens.slice(at, at + 2) as [Token, Token?];
  if (word === "_BINARY" && next?.kind === "string") {
    return [constant(writer, Buffer.from(next.text, "latin1"), BINARY).sql, 2];
  }
  if (INTRODUCER.test(word) && (next?.kind === "string" || next?.kind === "blob")) return ["", 1];
  if (word === "BINARY" && BEFORE_BINARY.has(tokens[at - 1]?.word ?? "")) return ["", 1];
  // SQLite's `%` truncates the quotient to an integer.
  if (word === "DIV" && next?.kind === "number") return [`/ ${next.text} % ${2n ** 63n - 1n}`, 2];
  if (word === "COLLATE" && COLLATION.test(next?.text ?? "")) {
    return [`COLLATE ${/_ci$/i.test(next!.text) ? "NOCASE" : "BINARY"}`, 2];
  }
  // A view or trigger may have `ALGORITHM = MERGE` or `DEFINER = root@localhost`.
  if (tokens[0]!.word === "CREATE" && /^(?:ALGORITHM|DEFINER)$/.test(word) && next?.word === "=") {
    const host = tokens[at + 3];
    return ["", host?.kind !== "variable" ? 3 : host.text === "@" ? 5 : 4];
  }
  return undefined;
}
