/** Determines the id that an INSERT reports and the new value of LAST_INSERT_ID(). */
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { type InsertHead, mapRows, rowsOf } from "./stored_values.ts";

type Integer = number | bigint;

export interface InsertedIds {
  /**
   * The first generated id. If no id was generated, this is the id of the last row, or 0 if that id is
   * unknown.
   */
  readonly insertId: Integer;
  /** The first id that the statement generated, if any. */
  readonly generated: Integer | undefined;
}

/** A row written by an INSERT, as reported by SQLite. */
export interface WrittenRow {
  readonly id: Integer;
  /** Whether an existing row was updated. */
  readonly isUpdated: boolean;
}

/**
 * In a statement longer than this, only the first row is inspected. Such statements usually come from dumps,
 * in which either all rows have ids or none do.
 */
const TEXT_LENGTH_MAX = 10_000;
const IS_GENERATED = /^(?:|NULL|DEFAULT|nullif\(0, 0 \* \?\d+\))$/i;

/**
 * Returns one flag per row that indicates whether the server generates the row's id. If the result has a
 * single flag, it applies to all rows.
 */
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
 * Rewrites the statement so that the server generates an id for each row whose id is 0, as MySQL does unless
 * NO_AUTO_VALUE_ON_ZERO is set.
 * @returns undefined if the first row's id is not 0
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
  // If the id is a parameter, keep it in an expression that evaluates to NULL. Removing it would misnumber
  // the other parameters.
  const left = mapRows(rest, (column, value) => {
    if (column !== place || !isZero(value)) return undefined;
    return value.startsWith("?") ? `nullif(0, 0 * ${value})` : "NULL";
  });
  return text.slice(0, text.length - rest.length) + left;
}

/** Computes the ids when all rows are new, in which case SQLite numbers them consecutively. */
export function idsOfNew(isGenerated: boolean, count: Integer, last: Integer): InsertedIds {
  if (count === 0) return { insertId: 0, generated: undefined };
  if (!isGenerated) return { insertId: last, generated: undefined };
  const first = count === 1 ? last : BigInt(last) - BigInt(count) + 1n;
  return { insertId: first, generated: first };
}

/** Computes the ids from the individual rows written. */
export function idsOfRows(rows: readonly WrittenRow[], isGenerated: readonly boolean[]): InsertedIds {
  const isOneByOne = rows.length === isGenerated.length;
  const generated = rows.find(({ isUpdated }, at) => !isUpdated && isGenerated[isOneByOne ? at : 0] === true)
    ?.id;
  return { insertId: generated ?? rows.at(-1)?.id ?? 0, generated };
}
