/** What ALTER TABLE changes, in SQLite's words and with names as they are, without quotes. */
export type TableChange =
  | { readonly kind: "add column"; readonly column: NewColumn; readonly isConditional: boolean }
  | { readonly kind: "change column"; readonly name: string; readonly column: NewColumn }
  | { readonly kind: "drop column"; readonly name: string; readonly isConditional: boolean }
  | { readonly kind: "add key"; readonly key: NewKey; readonly isConditional: boolean }
  /** The text is that of a constraint in CREATE TABLE. */
  | { readonly kind: "add constraint"; readonly text: string }
  | { readonly kind: "drop key"; readonly name: string; readonly isConditional: boolean }
  /** How all texts are compared from now on. */
  | { readonly kind: "convert"; readonly ignoresCase: boolean }
  | { readonly kind: "drop primary key" }
  /** `type` is FOREIGN, CHECK, or CONSTRAINT for any. */
  | { readonly kind: "drop constraint"; readonly type: string; readonly name: string }
  | { readonly kind: "set default"; readonly name: string; readonly value: string | undefined }
  | { readonly kind: "rename column" | "rename key"; readonly name: string; readonly to: string }
  | { readonly kind: "rename table"; readonly to: string }
  /** The next number of AUTO_INCREMENT. */
  | { readonly kind: "count from"; readonly next: bigint };

export interface NewColumn {
  /** As CREATE TABLE has it. */
  readonly text: string;
  /** Behind which column; null: in front of all; undefined: where it is, or at the end. */
  readonly behind: string | null | undefined;
  /** It is a key, too. */
  readonly isUnique: boolean;
  /** The client has said how its texts are compared; else it is like the others of the table. */
  readonly isCollated: boolean;
  /** It keeps the time of the row's last change. */
  readonly keepsTime: boolean;
}

export interface NewKey {
  readonly isUnique: boolean;
  /** Undefined: that of its first column. */
  readonly name: string | undefined;
  readonly columns: readonly KeyPart[];
  /** SQLite's `WHERE …`, or nothing. */
  readonly condition: string;
}

export interface KeyPart {
  /** Undefined for an expression. */
  readonly column: string | undefined;
  readonly text: string;
}

export interface TableAlteration {
  readonly table: string;
  readonly changes: readonly TableChange[];
}
