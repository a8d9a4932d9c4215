/** Reads named queries from `.sql` files. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../../core/base/thrown.ts";
import { COMMENT, QUOTED, skipBlank, type SqlToken, tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { statementsOf } from "../../../core/sql_text/statements.ts";
import { readScript } from "../schema/migration_files.ts";
import { type Embed, type ParameterUse, placeholdersOf } from "./placeholders.ts";
import { located, QueryError, type QueryFile, type Report, reporting, type Span } from "./query_problems.ts";
import type { ColumnInfo } from "./row_interfaces.ts";

export interface NamedQuery extends Span {
  readonly file: QueryFile;
  readonly name: string;
  /** The offset of the `-- name:` comment. */
  readonly headerStart: number;
  readonly isWrite: boolean;
  readonly tokens: readonly SqlToken[];
  readonly uses: readonly ParameterUse[];
  readonly embeds: readonly Embed[];
}

export interface Comment extends Span {
  readonly text: string;
}

/** Strings are matched too, so that a comment inside one is skipped. */
const COMMENT_OR_QUOTED = new RegExp(`(${COMMENT})|${QUOTED}`, "g");
const HEADER = /^(?:--|\/\*)\s*name\s*:\s*(.*?)\s*(?:\*\/)?$/i;
/** sqlc's suffixes, such as `:one`, need no counterpart, because the caller chooses the method. */
const NAME = /^([\p{ID_Start}_$][\p{ID_Continue}$]*)(?:\s+:\w+)?$/u;
/** sqlc lets query files hold the schema too, and skips these statements. */
const SCHEMA_KEYWORD = /^(?:CREATE|ALTER|DROP|PRAGMA)$/i;
const RESERVED: ReadonlySet<string> = new Set(
  `arguments await break case catch class const continue debugger default delete do else enum eval export extends
  false finally for function if implements import in instanceof interface let new null package private protected
  public return static super switch this throw true try typeof var void while with yield
  kysely sql GeneratedSql SqlParameter SqlValue`.split(/\s+/),
);

/** @param path a file, or a directory whose `.sql` files are read recursively */
export async function readQueryFiles(path: string): Promise<QueryFile[]> {
  try {
    const names = statSync(path).isDirectory()
      ? readdirSync(path, { recursive: true, encoding: "utf8" }).filter((name) =>
        /(?:^|\/)[^./][^/]*\.sql$/i.test(name)
      )
      : [""];
    const paths = names.sort().map((name) => join(path, name));
    return await Array.fromAsync(paths, async (path) => ({ path, text: await readScript(path) }));
  } catch (cause) {
    throw new Error(`Cannot read the queries: ${messageOf(cause)}`, { cause });
  }
}

export function commentsIn({ text }: QueryFile): Comment[] {
  return [...text.matchAll(COMMENT_OR_QUOTED)].flatMap(({ 1: comment, index }) =>
    comment === undefined ? [] : { text: comment, start: index, end: index + comment.length }
  );
}

export function headersIn(file: QueryFile): Comment[] {
  return commentsIn(file).filter(({ text }) => HEADER.test(text));
}

/** Returns the queries that can be compiled. The columns name the parameters of an INSERT without a column list. */
export function queriesIn(file: QueryFile, columns: readonly ColumnInfo[], report: Report): NamedQuery[] {
  const headers = headersIn(file);
  reportUnnamed(file, 0, headers[0]?.start, report);
  return headers.flatMap(({ text: header, start: from }, at) =>
    reporting(report, () => {
      const given = HEADER.exec(header)![1]!;
      const name = NAME.exec(given)?.[1] ?? given;
      if (!NAME.test(given) || RESERVED.has(name)) {
        report.error(located(file, from, `"${given}" cannot name a function; use a name such as openTasks`));
      }
      const to = headers[at + 1]?.start;
      const [statement] = statementsOf(file.text.slice(from, to));
      if (statement === undefined) {
        throw new QueryError(file, from, `${name} has no statement; add one or remove this line`);
      }
      reportUnnamed(file, from + statement.end, to, report);
      const tokens = tokensIn(file, from, from + statement.end);
      const placeholders = placeholdersOf(file, tokens, columns, report);
      if (placeholders === undefined) return [];
      const span = { start: tokens[0]!.start, end: tokens.at(-1)!.end };
      const isWrite = statement.kind === "write";
      return [{ file, name, headerStart: from, isWrite, tokens, ...span, ...placeholders }];
    })
  );
}

/** Also finds the names of queries that do not compile. */
export function reportRepeatedNames(files: readonly QueryFile[], report: Report): void {
  const paths = new Map<string, string>();
  for (const file of files) {
    for (const { text, end } of headersIn(file)) {
      const name = NAME.exec(HEADER.exec(text)![1]!)?.[1];
      if (name === undefined) continue;
      if (paths.has(name)) {
        const problem = `${paths.get(name)} already has a query named ${name}; rename one`;
        report.error(located(file, skipBlank(file.text, end), problem));
      } else paths.set(name, file.path);
    }
  }
}

/** Omits semicolons. */
function tokensIn({ text }: QueryFile, from: number, to: number | undefined): SqlToken[] {
  return [...tokensOf(text.slice(from, to))].filter((token) => token.text !== ";")
    .map((token) => ({ ...token, start: from + token.start, end: from + token.end }));
}

function reportUnnamed(file: QueryFile, from: number, to: number | undefined, report: Report): void {
  const problem = 'this statement has no name; put a line such as "-- name: openTasks" before it';
  let start = from;
  for (const { end } of statementsOf(file.text.slice(from, to))) {
    const [first] = tokensIn(file, start, from + end);
    if (!SCHEMA_KEYWORD.test(first!.text)) report.error(located(file, first!.start, problem));
    start = from + end;
  }
}

/** Returns the SQL before, between and after the parameters, with each `sqlc.embed()` replaced. */
export function textParts({ file, start, end, uses, embeds }: NamedQuery): string[] {
  return [...uses, { start: end }].map((next, at) => {
    let from = uses[at - 1]?.end ?? start;
    let text = "";
    for (const embed of embeds.filter(({ start }) => start >= from && start < next.start)) {
      text += file.text.slice(from, embed.start) + embed.sql;
      from = embed.end;
    }
    return text + file.text.slice(from, next.start);
  });
}
