/** The results of comparing two databases. Field names match the HTTP API. */
import type { RowChange } from "../engine.ts";
import type { SqlValue } from "../values.ts";

/**
 * A value in a diff. A REAL is wrapped as `{ real }` if it could be mistaken for an INTEGER. `{ begins, bytes
 * }` is a truncated string or blob.
 */
export type DiffValue = SqlValue | { readonly real: number } | {
  readonly begins: string | Uint8Array;
  readonly bytes: number;
};

export interface RowDiff {
  readonly change: RowChange;
  /** One value per column of the `TableDiff`, or null if the row does not exist on this side. */
  readonly before: readonly DiffValue[] | null;
  readonly after: readonly DiffValue[] | null;
  /** For a changed row, the indexes of the columns that differ. */
  readonly differs: readonly number[];
}

export interface TableDiff extends Readonly<Record<RowChange, number>> {
  readonly table: string;
  /** The columns of both sides. A column that is missing on one side reads as NULL there. */
  readonly columns: readonly string[];
  /**
   * The indexes of the columns used to match rows. Empty if the sides have no common key; rows are then
   * matched on all values.
   */
  readonly key: readonly number[];
  /** The first differing rows, in key order. */
  readonly rows: readonly RowDiff[];
}

export interface SchemaDiff {
  /** `table`, `index`, `view`, `trigger`, or `pragma`. */
  readonly type: string;
  readonly name: string;
  /** The statement that creates the object, or null if the object does not exist on this side. */
  readonly before: string | null;
  readonly after: string | null;
}

/** A position in one database's copy of a table. */
export interface RowPlace {
  /** The number of rows before the position. */
  readonly passed: number;
  /** An SQL condition that selects exactly the remaining rows, if the key allows one. */
  readonly condition?: string | undefined;
}

/** A position in a table comparison. */
export interface DiffPlace {
  readonly table: string;
  readonly from: RowPlace;
  readonly to: RowPlace;
}

export type DiffTask =
  /**
   * Compares the schemas and counts differing rows in one table or all tables. Lists up to `rowsMax` rows per
   * table.
   */
  | { readonly kind: "count"; readonly table?: string | undefined; readonly rowsMax: number }
  /** Lists as many rows as fit in one response. */
  | { readonly kind: "list"; readonly start: DiffPlace };

export interface DiffResult {
  readonly answer:
    | { readonly schema: readonly SchemaDiff[]; readonly tables: readonly TableDiff[] }
    | Pick<TableDiff, "table" | "rows">;
  /** For each table whose differences are not all listed, the position of the first omitted row. */
  readonly unlisted: readonly DiffPlace[];
}
