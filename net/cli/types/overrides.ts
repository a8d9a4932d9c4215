/** Reads the `@column` and `@param` comments that replace generated types. */
import { messageOf } from "../../../core/base/thrown.ts";
import { foldCase, tokensOf } from "../../../core/sql_text/sql_tokens.ts";
import { readScript } from "../schema/migration_files.ts";
import { type Comment, commentsIn, headersIn, type NamedQuery } from "./query_files.ts";
import { located, type QueryFile, type Report } from "./query_problems.ts";
import type { ColumnInfo } from "./row_interfaces.ts";

export interface Override {
  readonly kind: "column" | "param";
  readonly name: string;
  readonly type: string;
}

/** A query that compiles. */
export interface CompiledQuery extends NamedQuery {
  readonly columnNames: readonly string[];
}

/** Only these types may appear in an override, so that a comment cannot become code. */
const TYPE = String
  .raw`(?:number|bigint|string|boolean|null|Uint8Array|Float32Array|SqlValue|-?\d+|"[^"\\\r]*")`;
const OVERRIDE = new RegExp(
  String.raw`^--\s*@(column|param)\s+(.+?)\s*:\s*(${TYPE}(?:\s*\|\s*${TYPE})*)\s*$`,
);
const TYPES_ALLOWED =
  "with a union of number, bigint, string, boolean, null, Uint8Array, Float32Array, SqlValue and literals";
const BLANK_LINE = /\n\s*\n/;

function overrideComments(file: QueryFile): Comment[] {
  return commentsIn(file).filter(({ text }) => /^--\s*@(?:column|param)\b/.test(text));
}

function overrideOf({ text }: Comment): Override | undefined {
  const [, kind, name, type] = OVERRIDE.exec(text) ?? [];
  if (type === undefined) return undefined;
  return { kind: kind as Override["kind"], name: name!.replace(/^[:@$]/, ""), type };
}

function namesIn({ columnNames, uses }: CompiledQuery, kind: Override["kind"]): string[] {
  return [...new Set(kind === "column" ? columnNames : uses.map(({ name }) => name))];
}

/** Assigns each override in a file to its query. */
export function queryOverrides(
  file: QueryFile,
  queries: readonly CompiledQuery[],
  report: Report,
): Map<CompiledQuery, Override[]> {
  const assigned = new Map(queries.map((query): [CompiledQuery, Override[]] => [query, []]));
  const headers = headersIn(file);
  if (headers.length === 0) return assigned;
  for (const comment of overrideComments(file)) {
    const at = headers.findLastIndex(({ start }) => start < comment.start);
    // A comment before the first query may be the file's description.
    const complain = (problem: string): void =>
      report[at < 0 ? "warn" : "error"](located(file, comment.start, problem));
    const override = overrideOf(comment);
    if (override === undefined) {
      complain(`invalid override; write "-- @column NAME: TYPE" or "-- @param NAME: TYPE", ${TYPES_ALLOWED}`);
      continue;
    }
    const [previous, next] = [at, at + 1].map((index) =>
      queries.find(({ headerStart }) => headerStart === headers[index]?.start)
    );
    const isBetween = at < 0 ||
      (at + 1 < headers.length && previous !== undefined && isBelow(previous, comment));
    const candidates = at < 0 ? [next] : isBetween ? [previous, next] : [previous];
    // A query that does not compile already has an error.
    if (!candidates.every((query) => query !== undefined)) continue;
    const { kind, name } = override;
    const matches = candidates.filter((query) => namesIn(query, kind).includes(name));
    const nearest = candidates.length === 1 ? candidates[0] : nearer(comment, previous!, next!);
    const owner = matches.find((query) => query === nearest) ?? matches[0];
    if (owner === undefined) {
      const query = nearest ?? candidates[0]!;
      complain(
        `${query.name} has no ${kind} named ${name}; it has: ${namesIn(query, kind).join(", ") || "none"}`,
      );
      continue;
    }
    if (owner !== nearest && (nearest !== undefined || matches.length > 1)) {
      const problem =
        `this override applies to ${owner.name}; move it directly below its query's "-- name:" line`;
      report.warn(located(file, comment.start, problem));
    }
    assigned.get(owner)!.push(override);
  }
  return assigned;
}

function isBelow({ file, end }: NamedQuery, { start }: Comment): boolean {
  const gap = file.text.slice(end, start);
  return gap.includes("\n") && !/;[^\n]*$/.test(gap);
}

/** Returns the query that no blank line separates from the comment, if there is exactly one. */
function nearer(comment: Comment, previous: CompiledQuery, next: CompiledQuery): CompiledQuery | undefined {
  const { text } = previous.file;
  const isApartAbove = BLANK_LINE.test(text.slice(previous.end, comment.start));
  const isApartBelow = BLANK_LINE.test(text.slice(comment.end, next.headerStart));
  return isApartAbove === isApartBelow ? undefined : isApartAbove ? next : previous;
}

/** Returns the columns with the types that the file of `--overrides` gives them. */
export async function overrideColumns(
  path: string,
  columns: readonly ColumnInfo[],
  report: Report,
): Promise<ColumnInfo[]> {
  const text = await readScript(path).catch((cause) => {
    throw new Error(`Cannot read the overrides: ${messageOf(cause)}`, { cause });
  });
  const file = { path, text };
  const fail = (start: number, problem: string): void => report.error(located(file, start, problem));
  const invalid = `invalid override; write "-- @column TABLE.COLUMN: TYPE", ${TYPES_ALLOWED}`;
  const [stray] = tokensOf(text);
  if (stray !== undefined) fail(stray.start, invalid);
  const byName = new Map(columns.map((column) => [foldCase(`${column.relation}.${column.name}`), column]));
  const types = new Map<ColumnInfo, string[]>();
  for (const comment of commentsIn(file).filter(({ text }) => /^--\s*@/.test(text))) {
    const override = overrideOf(comment);
    const column = override && byName.get(foldCase(override.name));
    if (override?.kind !== "column") fail(comment.start, invalid);
    else if (column === undefined) {
      fail(comment.start, `the schema has no column ${override.name}; name it as TABLE.COLUMN`);
    } else if (types.has(column)) fail(comment.start, `${override.name} already has an override; remove one`);
    else types.set(column, override.type.match(new RegExp(TYPE, "g"))!);
  }
  return columns.map((column) => {
    const members = types.get(column);
    if (members === undefined) return column;
    const isNullable = members.includes("null") || members.includes("SqlValue");
    return { ...column, isNullable, override: members.filter((member) => member !== "null") };
  });
}
