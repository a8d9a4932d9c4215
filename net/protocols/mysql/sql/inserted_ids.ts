/** Which id a client hears of an INSERT, and what LAST_INSERT_ID() says from then on. */
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { type InsertHead, mapRows, rowsOf } from "./stored_values.ts";

type Integer = number | bigint;

export interface InsertedIds {
  /** Of the first row that was given one, else of the last row; 0 where none is known. */
  readonly insertId: Integer;
  /** What the statement has generated; undefined: nothing. */
  readonly generated: Integer | undefined;
}

/** What SQLite says of one row that an INSERT has written. */
export interface WrittenRow {
  readonly id: Integer;
  /** There was such a row before. */
  readonly isUpdated: boolean;
}

/** Whose rows are looked at one by one: a dump has many, and all have ids or none. */
const TEXT_LENGTH_MAX = 10_000;
const IS_GENERATED = /^(?:|NULL|DEFAULT|nullif\(0, 0 \* \?\d+\))$/i;

/** Of each row, or of the first for all: whether its id is left to the server. */
export function leavesId(
  text: string,
  { columns, source, rest }: InsertHead,
  parameters: readonly SqlParameter[],
  id: { readonly name: string; readonly place: number },
): readonly boolean[] {
  const place = columns === undefined ? id.place : columns.indexOf(id.name);
  if (place < 0 || source === "DEFAULT") return [true];
  if (source !== "VALUES") return [false];
  const found: boolean[] = [];
  for (const row of rowsOf(rest)) {
    const value = row[place] ?? "";
    const parameter = /^\?(\d+)$/.exec(value)?.[1];
    found.push(
      parameter === undefined ? IS_GENERATED.test(value) : parameters[Number(parameter) - 1] === null,
    );
    if (text.length > TEXT_LENGTH_MAX) break;
  }
  return found;
}

const ZERO = /^'?0'?$/;

/**
 * The statement with ids of 0 left to the server: so MySQL reads them, unless its mode is NO_AUTO_VALUE_ON_ZERO.
 *
 * @returns undefined where the first row has another id, or none
 */
export function withoutZeroIds(
  text: string,
  { columns, source, rest }: InsertHead,
  parameters: readonly SqlParameter[],
  id: { readonly name: string; readonly place: number },
): string | undefined {
  const place = columns === undefined ? id.place : columns.indexOf(id.name);
  if (place < 0 || source !== "VALUES") return undefined;
  const isZero = (value: string): boolean =>
    ZERO.test(value.startsWith("?") ? String(parameters[Number(value.slice(1)) - 1]) : value);
  if (!isZero(rowsOf(rest).next().value?.[place] ?? "")) return undefined;
  // A parameter must stay in the text, or the others would have wrong numbers.
  const left = mapRows(rest, (column, value) => {
    if (column !== place || !isZero(value)) return undefined;
    return value.startsWith("?") ? `nullif(0, 0 * ${value})` : "NULL";
  });
  return text.slice(0, text.length - rest.length) + left;
}

/** Of rows that were all new: SQLite counts them in their order. */
export function idsOfNew(isGenerated: boolean, count: Integer, last: Integer): InsertedIds {
  if (count === 0) return { insertId: 0, generated: undefined };
  if (!isGenerated) return { insertId: last, generated: undefined };
  const first = count === 1 ? last : BigInt(last) - BigInt(count) + 1n;
  return { insertId: first, generated: first };
}

/** Of rows that are known one by one. */
export function idsOfRows(rows: readonly WrittenRow[], isGenerated: readonly boolean[]): InsertedIds {
  const isOneByOne = rows.length === isGenerated.length;
  const generated = rows.find(({ isUpdated }, at) => !isUpdated && isGenerated[isOneByOne ? at : 0] === true)
    ?.id;
  return { insertId: generated ?? rows.at(-1)?.id ?? 0, generated };
}
