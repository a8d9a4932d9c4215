/** What a comparison of two databases finds. The names are those of the HTTP API. */
import type { RowChange } from "../engine.ts";
import type { SqlValue } from "../values.ts";

/** `{ real }` is a REAL that a number would not tell from an INTEGER. Of a long text or blob, only the beginning is there. */
export type DiffValue = SqlValue | { readonly real: number } | {
  readonly begins: string | Uint8Array;
  readonly bytes: number;
};

export interface RowDiff {
  readonly change: RowChange;
  /** A value for each column of the `TableDiff`; null where the row is missing. */
  readonly before: readonly DiffValue[] | null;
  readonly after: readonly DiffValue[] | null;
  /** Of a changed row: positions of the columns that differ. */
  readonly differs: readonly number[];
}

export interface TableDiff extends Readonly<Record<RowChange, number>> {
  readonly table: string;
  /** Those of both sides. On a side that lacks one, it is NULL. */
  readonly columns: readonly string[];
  /** Positions of the columns by which rows are matched. Empty: the sides have no key in common, so rows are matched by all values. */
  readonly key: readonly number[];
  /** The first ones, in the order of the key. */
  readonly rows: readonly RowDiff[];
}

export interface SchemaDiff {
  /** `table`, `index`, `view`, `trigger`, or `pragma`. */
  readonly type: string;
  readonly name: string;
  /** The statement that makes it; null where it is missing. */
  readonly before: string | null;
  readonly after: string | null;
}

/** A place among the rows of a table: so many rows of each side lie before it. */
export interface DiffPlace {
  readonly table: string;
  readonly from: number;
  readonly to: number;
}

export type DiffTask =
  /** Compares the schemas, and counts the rows of all tables or of one. `rowsMax` of each table are listed. */
  | { readonly kind: "count"; readonly table?: string | undefined; readonly rowsMax: number }
  /** Lists as many rows as fit into an answer. */
  | { readonly kind: "list"; readonly start: DiffPlace };

export interface DiffResult {
  readonly answer:
    | { readonly schema: readonly SchemaDiff[]; readonly tables: readonly TableDiff[] }
    | Pick<TableDiff, "table" | "rows">;
  /** For each table with rows that are not listed, the first of these. */
  readonly unlisted: readonly DiffPlace[];
}
