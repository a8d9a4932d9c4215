import { quoteName } from "../../../core/sql_text/quote_name.ts";
/** Types and helpers for table schemas and row keys. */

export interface TableName {
  readonly name: string;
  /** A shadow table stores a virtual table's data. */
  readonly kind: "table" | "view" | "virtual" | "shadow";
}

export interface TableColumn {
  readonly name: string;
  /** The declared type, which may be empty. */
  readonly type: string;
  readonly isNotNull: boolean;
  /** The default as a SQL expression, or null if there is none. */
  readonly defaultValue: string | null;
  /** The column's 1-based position in the primary key, or 0 if it is not part of the key. */
  readonly keyPosition: number;
  readonly isGenerated: boolean;
  /** The values that a `CHECK (column IN (…))` constraint allows. */
  readonly choices?: readonly string[];
}

export interface ForeignKey {
  readonly columns: readonly string[];
  readonly table: string;
  /** The referenced columns, in the same order as `columns`. */
  readonly toColumns: readonly string[];
  readonly onDelete: string;
  readonly onUpdate: string;
}

export interface Table extends TableName {
  readonly columns: readonly TableColumn[];
  readonly hasRowid: boolean;
  readonly isStrict: boolean;
  readonly foreignKeys: readonly ForeignKey[];
}

export type Affinity = "integer" | "real" | "numeric" | "text" | "none";

/** Implements https://www.sqlite.org/datatype3.html#determination_of_column_affinity. */
export function affinityOf(type: string, isStrict = false): Affinity {
  if (isStrict && /^any$/i.test(type)) return "none";
  if (/int/i.test(type)) return "integer";
  if (/char|clob|text/i.test(type)) return "text";
  if (type === "" || /blob/i.test(type)) return "none";
  return /real|floa|doub/i.test(type) ? "real" : "numeric";
}

/** Returns the quoted columns that identify a row, or undefined if there are none, as in a view. */
export function rowKeyOf(table: Table): readonly string[] | undefined {
  if (table.kind === "view") return undefined;
  if (!table.hasRowid) {
    const key = table.columns.filter((column) => column.keyPosition > 0);
    return key.toSorted((a, b) => a.keyPosition - b.keyPosition).map((column) => quoteName(column.name));
  }
  const taken = new Set(table.columns.map((column) => column.name.toLowerCase()));
  const free = ["rowid", "_rowid_", "oid"].find((name) => !taken.has(name));
  return free === undefined ? undefined : [free];
}

/** Whether the column is an INTEGER PRIMARY KEY, which SQLite fills in automatically. */
export function isRowidAlias(table: Table, { type, keyPosition }: TableColumn): boolean {
  const isOnlyKey = keyPosition === 1 && table.columns.every((each) => each.keyPosition <= 1);
  return isOnlyKey && table.hasRowid && /^integer$/i.test(type);
}

/** Explains why a table cannot be edited in the grid. Returns undefined if it can. */
export function readOnlyReason(table: Table): string | undefined {
  switch (table.kind) {
    case "view":
      return "Views are read-only; edit the underlying tables";
    case "virtual":
      return "Virtual tables are read-only here; use the SQL view to change it";
    case "shadow":
      return "Read-only: this table is managed by a virtual table";
    case "table":
      return rowKeyOf(table) === undefined
        ? "Read-only: columns named rowid, _rowid_ and oid hide the row ID"
        : undefined;
  }
}
