/** What has changed between two databases, or two moments of one. */
import { decodeValue } from "./json_values.ts";
import { type PastMoment, type PointInTimeResponse, toPastPointInTime } from "./past.ts";
import type { AsOf, CallOptions, SqlValue } from "./row_types.ts";

export interface DiffAllOptions extends CallOptions {
  /** The database on the side before. Default: this one. */
  readonly from?: string | undefined;
  /** The moment of the side before. Default: the present. */
  readonly fromAsOf?: AsOf | undefined;
  /** The moment of this database, which is the side after. Default: the present. */
  readonly asOf?: AsOf | undefined;
  /** Only this table, with its indexes and triggers. */
  readonly table?: string | undefined;
}

export interface DiffOptions extends DiffAllOptions {
  /** Rows that are listed of each table; all are counted. Default: 20. */
  readonly limit?: number | undefined;
}

export interface Diff {
  readonly from: DiffSide;
  readonly to: DiffSide;
  readonly schema: readonly SchemaDiff[];
  /** Those with rows that differ. */
  readonly tables: readonly TableDiff[];
}

export interface WholeDiff extends Diff {
  /** Every row that differs, table after table; `tables` lists none. The node holds both moments until the iteration ends. */
  readonly rows: AsyncIterableIterator<{ readonly table: TableDiff; readonly row: RowDiff }>;
}

/** The last change that a side has. */
export interface DiffSide extends PastMoment {
  /** Files of the archive that were damaged or gone: with them, later changes might be there. */
  readonly damagedFiles: readonly string[];
}

export interface SchemaDiff {
  /** `pragma`: `user_version` or `application_id`. */
  readonly type: "table" | "index" | "view" | "trigger" | "pragma";
  readonly name: string;
  /** The statement that makes it; null where it is missing. */
  readonly before: string | null;
  readonly after: string | null;
}

export interface TableDiff {
  readonly table: string;
  /** Those of both sides; `rowid` is the first where no key is declared. On a side that lacks one, it is NULL. */
  readonly columns: readonly string[];
  /** Positions of the columns by which rows are matched. Empty: the sides have no key in common, so rows are matched by all values. */
  readonly key: readonly number[];
  readonly added: number;
  readonly changed: number;
  readonly removed: number;
  /** The first ones, in the order of the key. */
  readonly rows: readonly RowDiff[];
}

export interface RowDiff {
  readonly change: "added" | "changed" | "removed";
  /** A value for each column; null where the row is missing. */
  readonly before: readonly DiffValue[] | null;
  readonly after: readonly DiffValue[] | null;
  /** Of a changed row: positions of the columns that differ. */
  readonly differs: readonly number[];
}

/** `{ real: 1 }` is 1.0, which is not the INTEGER 1. Of a text or blob of more than 4 KiB, only the beginning is there. */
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

/** @param row as JSON has it */
export function toRowDiff(row: RowDiff): RowDiff {
  return { ...row, before: row.before?.map(toDiffValue) ?? null, after: row.after?.map(toDiffValue) ?? null };
}

function toDiffValue(cell: DiffValue): DiffValue {
  if (typeof cell !== "object" || cell === null) return cell;
  if ("begins" in cell) return { ...cell, begins: decodeValue(cell.begins) as string | Uint8Array };
  return "real" in cell && typeof cell.real === "number" ? cell : decodeValue(cell);
}
