/** What the translator knows about an existing table. */
import { definitionDigest } from "../../../../core/sql/definition_digest.ts";
import type { MysqlType } from "../values/types.ts";
import type { KeyExpression } from "./definition/key_expressions.ts";
import type { SourceColumn } from "./expressions/scope.ts";

export interface Column {
  readonly name: string;
  /** The name of the column's table. */
  readonly table: string;
  readonly isTemporary?: boolean;
  /** The MySQL type as it was declared, in lowercase except for the values of an ENUM or SET. */
  readonly declared: string;
  readonly type: MysqlType;
  /** Whether the column is an alias for the rowid, as an AUTO_INCREMENT column is. */
  readonly isId: boolean;
  readonly isAutoIncrement?: boolean;
  readonly isGenerated: boolean;
  /** Whether the column is computed when it is read. */
  readonly isVirtual?: boolean;
  /** The MySQL expression of a generated column. */
  readonly expression?: string | undefined;
  /** The SQLite expression of a generated column, in parentheses. */
  readonly generatedSql?: string | undefined;
  readonly isNullable: boolean;
  /** The default as a SQLite expression, if the column has one. */
  readonly defaultSql: string | undefined;
  /** See `Note.parser`. It is set if a FULLTEXT key contains the column. */
  readonly parser?: string | undefined;
  readonly comment?: string | undefined;
  /** The events whose BEFORE triggers read the column's new value. */
  readonly readBefore?: readonly string[];
  /** Whether the column is part of any key. */
  readonly isIndexed: boolean;
  /** The names of the earlier columns in each NOCASE index on all rows. An expression has an empty name. */
  readonly indexPrefixes?: readonly (readonly string[])[];
  /** The expressions in the functional keys of the column's table. */
  readonly tableKeys?: readonly KeyExpression[];
  /**
   * Whether the table carries `TABLE_MARKER`, and so stores each value in one canonical form. Older releases and
   * other protocols create unmarked tables, which may hold any value in any form.
   */
  readonly isMarked: boolean;
}

/** Returns the SQLite schema that contains the column's table. */
export function schemaOf({ isTemporary }: Column): "main" | "temp" {
  return isTemporary === true ? "temp" : "main";
}

export interface TableFacts {
  /** The columns in order. The list is empty if the table does not exist. */
  readonly columns: readonly Column[];
  /** The same columns by `keyOf` their names. */
  readonly source: ReadonlyMap<string, SourceColumn>;
  /** False for a view, and for a table that is declared WITHOUT ROWID. */
  readonly hasRowid: boolean;
  /** The CREATE statements of the table, its indexes and its triggers, in that order. */
  readonly schema: readonly { readonly type: string; readonly name: string; readonly sql: string }[];
  /** For a view, the digests of the tables and views that it may read, which determine its column types. */
  readonly sourceDigests?: ReadonlyMap<string, string>;
  /** The primary and unique keys in MySQL's order, except for those on expressions. */
  readonly keys: readonly UniqueKey[];
  /** The unique keys on expressions. Each expression is a generated column with an empty name. */
  readonly functionalKeys?: readonly UniqueKey[];
  readonly references: readonly ForeignKey[];
  /** The foreign keys of other tables that prevent deleting a referenced row. */
  readonly restrictions?: readonly {
    readonly child: string;
    readonly from: readonly string[];
    readonly to: readonly (string | null)[];
  }[];
  /** The foreign keys of other tables that prevent changing a referenced key. */
  readonly keyRestrictions?: TableFacts["restrictions"];
}

/** A definition that a translation depends on. */
export interface UsedTable {
  readonly database: string;
  readonly table: string;
  readonly facts: TableFacts;
}

const DIGESTS = new WeakMap<TableFacts, string>();

/** See `definitionDigest`. */
export function digestOf(facts: TableFacts): string {
  if (!DIGESTS.has(facts)) DIGESTS.set(facts, definitionDigest(facts.schema.map(({ sql }) => sql)));
  return DIGESTS.get(facts)!;
}

export interface UniqueKey {
  /** The name of the SQLite index. */
  readonly index: string;
  readonly isPrimary: boolean;
  /** Whether the index has a WHERE clause. */
  readonly isPartial: boolean;
  readonly parts: readonly KeyPart[];
}

export interface KeyPart {
  readonly column: Column;
  /** The length of the prefix, if the key does not cover the whole value. */
  readonly length: number | undefined;
}

export interface ForeignKey {
  /** SQLite's number for the key within its table. */
  readonly id: number;
  readonly columns: readonly Column[];
  readonly parent: string;
  readonly parentColumns: readonly string[];
  /** The actions in uppercase, such as CASCADE. */
  readonly onDelete: string;
  readonly onUpdate: string;
}

/** The name of the constraint that marks a table as following MySQL's storage rules. It ends with a version. */
export const TABLE_MARKER = "walraft mysql 1";

export const NO_TABLE: TableFacts = {
  columns: [],
  source: new Map(),
  hasRowid: false,
  schema: [],
  keys: [],
  references: [],
};

/** Thrown when translation needs a table's definition. The caller loads it and translates the statement again. */
export class TableNeeded extends Error {
  override readonly name = "TableNeeded";

  constructor(readonly database: string, readonly table: string) {
    super(`The definition of table ${table} is not loaded`);
  }
}
