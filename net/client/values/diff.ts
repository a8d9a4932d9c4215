/** Types for comparing two databases, or one database at two points in time. */
import { decodeValue } from "./json_values.ts";
import { type PastMoment, type PointInTimeResponse, toPastPointInTime } from "./past.ts";
import type { AsOf, CallOptions, SqlValue } from "./row_types.ts";

export interface DiffAllOptions extends CallOptions {
  /** The database to compare against. Defaults to this one. */
  readonly from?: string | undefined;
  /** The point in time for the "before" side. Default: now. */
  readonly fromAsOf?: AsOf | undefined;
  /** The point in time for this database, which is the "after" side. Default: now. */
  readonly asOf?: AsOf | undefined;
  /** Compares only this table and its indexes and triggers. */
  readonly table?: string | undefined;
}

export interface DiffOptions extends DiffAllOptions {
  /** The maximum number of rows listed per table. All rows are still counted. Default: 20. */
  readonly limit?: number | undefined;
}

export interface Diff {
  readonly from: DiffSide;
  readonly to: DiffSide;
  readonly schema: readonly SchemaDiff[];
  /** The tables whose rows differ. */
  readonly tables: readonly TableDiff[];
}

export interface WholeDiff extends Diff {
  /**
   * Every differing row, grouped by table. The rows appear only here, not in `tables`. The node retains both
   * database states until iteration ends.
   */
  readonly rows: AsyncIterableIterator<{ readonly table: TableDiff; readonly row: RowDiff }>;
}

/** One side of a diff, identified by the last change that it includes. */
export interface DiffSide extends PastMoment {
  /** Archive files that were corrupt or missing. They may have contained later changes. */
  readonly damagedFiles: readonly string[];
}

export interface SchemaDiff {
  /** `pragma` refers to `user_version` or `application_id`. */
  readonly type: "table" | "index" | "view" | "trigger" | "pragma";
  readonly name: string;
  /** The SQL that defines the object, or null if it does not exist on that side. */
  readonly before: string | null;
  readonly after: string | null;
}

export interface TableDiff {
  readonly table: string;
  /**
   * The columns from both sides, starting with `rowid` if the table has no declared key. If one side lacks a
   * column, its values on that side are NULL.
   */
  readonly columns: readonly string[];
  /**
   * The positions of the columns that are used to match rows. If the two sides have no key in common, this
   * list is empty and rows are matched on all values.
   */
  readonly key: readonly number[];
  readonly added: number;
  readonly changed: number;
  readonly removed: number;
  /** The first differing rows, in key order. */
  readonly rows: readonly RowDiff[];
}

export interface RowDiff {
  readonly change: "added" | "changed" | "removed";
  /** One value per column, or null if the row does not exist on that side. */
  readonly before: readonly DiffValue[] | null;
  readonly after: readonly DiffValue[] | null;
  /** For a changed row, the positions of the columns that differ. */
  readonly differs: readonly number[];
}

/**
 * A value in a diff. `{ real: 1 }` is the REAL 1.0, as opposed to the INTEGER 1. Text and blobs over 4 KiB
 * are truncated, and `begins` holds the first part.
 */
export type DiffValue = SqlValue | { readonly real: number } | {
  readonly begins: string | Uint8Array;
  readonly bytes: number;
};

type Response = Readonly<Record<string, unknown>>;

export function toDiff(response: Response): Diff {
  const toSide = (side: unknown): DiffSide => ({
    ...toPastPointInTime(side as PointInTimeResponse),
    damagedFiles: (side as Response).damaged_files as string[],
  });
  return {
    from: toSide(response.from),
    to: toSide(response.to),
    schema: response.schema as SchemaDiff[],
    tables: (response.tables as TableDiff[]).map((table) => ({ ...table, rows: table.rows.map(toRowDiff) })),
  };
}

/** @param row the row as parsed from JSON, with tagged values */
export function toRowDiff(row: RowDiff): RowDiff {
  return { ...row, before: row.before?.map(toDiffValue) ?? null, after: row.after?.map(toDiffValue) ?? null };
}

function toDiffValue(cell: DiffValue): DiffValue {
  if (typeof cell !== "object" || cell === null) return cell;
  if ("begins" in cell) return { ...cell, begins: decodeValue(cell.begins) as string | Uint8Array };
  return "real" in cell && typeof cell.real === "number" ? cell : decodeValue(cell);
}
