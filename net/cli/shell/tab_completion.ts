/** Completes dot commands, and table and column names. */
import {
  COMMENT,
  foldCase,
  nameOf,
  QUOTED,
  tokensOf,
  unquote,
  WORD,
} from "../../../core/sql_text/sql_tokens.ts";
import type { SqlRowArray, SqlStatement } from "../../client/mod.ts";
import { KEYWORDS } from "../../../core/sql_text/sql_keywords.ts";
import { visible } from "../../common/visible_text.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { IS_LISTED } from "../schema/user_objects.ts";
import { dotCommandNames, isDotCommand } from "./dot_commands.ts";
import type { Completion } from "./line_editor.ts";

type ReadRows = (statement: SqlStatement, signal: AbortSignal) => Promise<readonly SqlRowArray[]>;

/** Keys are not processed during completion, so a slow node gets only this long. */
const WAIT_MS_MAX = 1_000;
/** Limits the size of a response. */
const NAMES_MAX = 20_000;
/** A longer list would scroll the screen away. */
const LISTED_MAX = 200;
const RELATIONS =
  `SELECT name, type FROM pragma_table_list WHERE type <> 'shadow' AND ${IS_LISTED} LIMIT ${NAMES_MAX}`;
const COLUMNS =
  `SELECT DISTINCT c.name FROM json_each(?) t, pragma_table_xinfo(t.value) c LIMIT ${NAMES_MAX}`;
/** The last token may be an unterminated comment, string or quoted name. */
const TOKEN = new RegExp(`${COMMENT}|${QUOTED}|(?:/\\*|['"\`[])[^]*|${WORD}|[^]`, "g");
const NAME_START = /^[a-z_"`[\u0080-\uffff]/i;
const BEFORE_TABLE = /^(?:from|join|into|update|table|view)$/;
const NEEDS_QUOTES: ReadonlySet<string> = new Set(KEYWORDS.split(/\s/));

/**
 * Names are read on every call, so they are never out of date.
 * @param before the text before the cursor, including the statement's earlier lines
 * @param after the rest of the line
 */
export async function complete(before: string, after: string, read: ReadRows): Promise<Completion> {
  if (/^\.\w*$/.test(before)) return [dotCommandNames().filter((name) => name.startsWith(before)), before];
  const last = before.match(TOKEN)?.at(-1) ?? "";
  if (/^(?:'|--|\/\*)/.test(last) || before.split("\n").at(-1)!.trim() === "") return [["\t"], ""];
  const typed = NAME_START.test(last) && !last.includes("\n") ? last : "";
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), WAIT_MS_MAX);
  const names = await Promise.race([
    namesAt(
      before.slice(0, before.length - typed.length),
      after,
      (statement) => read(statement, timeout.signal).catch(() => []),
    ),
    new Promise<string[]>((resolve) => timeout.signal.addEventListener("abort", () => resolve([]))),
  ]).finally(() => clearTimeout(timer));
  const isQuoted = /^["`[]/.test(typed);
  const prefix = foldCase(isQuoted ? unquote(typed + typed[0]) : typed);
  // A name with control characters could send commands to the terminal.
  const matches = [...new Set(names)].filter((name) =>
    foldCase(name).startsWith(prefix) && visible(name) === name
  );
  const isPlain = (name: string): boolean =>
    /^[\p{L}_][\p{L}\d_]*$/u.test(name) && !NEEDS_QUOTES.has(foldCase(name));
  // The editor replaces the typed text with the candidates' common prefix, so they must agree on its case.
  const start = matches[0]?.slice(0, prefix.length);
  const candidates = matches.map((name) => start + name.slice(prefix.length))
    .map((name) => !isQuoted && isPlain(name) ? name : quoteName(name)).sort();
  // Keeping the last candidate preserves the common prefix.
  const omitted = candidates.splice(LISTED_MAX, candidates.length - LISTED_MAX - 1);
  if (omitted.length > 0) candidates[LISTED_MAX] += ` (${omitted.length} more)`;
  return [candidates, typed];
}

/** Returns the names that fit between two parts of a statement. */
async function namesAt(
  before: string,
  after: string,
  read: (statement: SqlStatement) => ReturnType<ReadRows>,
): Promise<string[]> {
  const wordsOf = (sql: string): string[] => [...tokensOf(sql)].map((token) => foldCase(nameOf(token)));
  const earlier = wordsOf(before);
  const words = [...earlier.slice(earlier.lastIndexOf(";") + 1), ...wordsOf(after)].filter((word) =>
    word !== "as"
  );
  const qualifier = earlier.at(-1) === "." ? earlier.at(-2) : undefined;
  const relations = await read({ sql: RELATIONS });
  const names = relations.map(([name]) => String(name));
  if (isDotCommand(before) || qualifier === "main" || BEFORE_TABLE.test(earlier.at(-1) ?? "")) return names;
  // An alias follows its table's name.
  const wanted = words.filter((word, i) =>
    qualifier === undefined || word === qualifier || words[i + 1] === qualifier
  );
  const mentioned = names.filter((name) => wanted.includes(foldCase(name)));
  // One invalid view would fail the query, so views are read only if they are mentioned.
  const sources = mentioned.length > 0 ? mentioned : names.filter((_, i) => relations[i]![1] === "table");
  const columns = (await read({ sql: COLUMNS, params: [JSON.stringify(sources)] })).map(([name]) =>
    String(name)
  );
  return qualifier === undefined ? [...columns, ...names] : columns;
}
