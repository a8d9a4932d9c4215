import type { MysqlType } from "../../values/types.ts";
import type { DeclaredCollation } from "./collations.ts";

/** One change made by ALTER TABLE. SQL fragments use SQLite syntax, and names are unquoted. */
export type TableChange =
  | { readonly kind: "add column"; readonly column: NewColumn; readonly isConditional: boolean }
  | { readonly kind: "change column"; readonly name: string; readonly column: NewColumn }
  /**
   * Replaces the values of a redefined column with the expression `value`. The expression fails if an
   * existing value does not fit the new type. If `isEarly` is set, it runs before the column is redefined.
   */
  | {
    readonly kind: "convert values";
    readonly column: string;
    readonly value: string;
    readonly isEarly?: boolean;
  }
  | { readonly kind: "drop column"; readonly name: string; readonly isConditional: boolean }
  | { readonly kind: "add key"; readonly key: NewKey; readonly isConditional: boolean }
  /** `text` is the constraint as written in CREATE TABLE. */
  | { readonly kind: "add constraint"; readonly text: string }
  | { readonly kind: "drop key"; readonly name: string; readonly isConditional: boolean }
  /** Changes the collation of all text columns. */
  | { readonly kind: "convert"; readonly collation: DeclaredCollation }
  /** Changes the default collation, which applies to columns that are defined later. */
  | { readonly kind: "set collation"; readonly collation: DeclaredCollation }
  | { readonly kind: "set comment"; readonly comment: string }
  | { readonly kind: "drop primary key" }
  /** `type` is FOREIGN, CHECK or CONSTRAINT. CONSTRAINT matches any kind of constraint. */
  | { readonly kind: "drop constraint"; readonly type: string; readonly name: string }
  | { readonly kind: "set default"; readonly name: string; readonly value: string | undefined }
  | { readonly kind: "rename column" | "rename key"; readonly name: string; readonly to: string }
  | { readonly kind: "rename table"; readonly to: string }
  /** Sets the next AUTO_INCREMENT value. */
  | { readonly kind: "count from"; readonly next: bigint };

export interface NewColumn {
  /** The column definition as written in CREATE TABLE. */
  readonly text: string;
  /**
   * The column after which to place this column. If null, this column is placed first. If undefined, an
   * existing column keeps its position and a new column is placed last.
   */
  readonly behind: string | null | undefined;
  /** Whether the column is declared UNIQUE. */
  readonly isUnique: boolean;
  /**
   * Whether the client specified a collation. If not, the column uses the collation of the table's other
   * columns.
   */
  readonly isCollated: boolean;
  /** Whether the column has ON UPDATE CURRENT_TIMESTAMP. */
  readonly updatesTimestamp: boolean;
}

export interface NewKey {
  readonly isUnique: boolean;
  /** If undefined, the key is named after its first column. */
  readonly name: string | undefined;
  readonly columns: readonly KeyPart[];
  /** The `WHERE …` clause of a partial index, or an empty string. */
  readonly condition: string;
  /** The result of `optionsNote`. */
  readonly note?: string;
}

export interface KeyPart {
  /** Undefined if this part of the key is an expression rather than a column. */
  readonly column: string | undefined;
  readonly text: string;
  /** The type of an expression. */
  readonly type?: MysqlType | undefined;
}

export interface TableAlteration {
  /** Undefined for DROP INDEX without ON, which applies to the table that has the key. */
  readonly table: string | undefined;
  readonly changes: readonly TableChange[];
  /** Whether new unique keys ignore the case of non-ASCII letters. */
  readonly foldsKeys?: boolean;
}
