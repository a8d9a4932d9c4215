import { NodeError } from "../../base/errors.ts";
import type { PageNumber } from "../../base/ids.ts";
import { COLLATIONS } from "../diff/cell_order.ts";
import { type ComparedDatabase, folded, type KeyColumn } from "../diff/compared_database.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import type { BtreeFile, Cell } from "./btree_file.ts";
import { compareKeys, type StoredValue, storedValues } from "./record_keys.ts";

/** A table whose rows appear in the change feed. */
export interface FeedTable {
  readonly name: string;
  readonly sql: string;
  readonly root: PageNumber;
  readonly hasRowids: boolean;
  readonly columns: readonly string[];
  /** The INTEGER PRIMARY KEY column, or else an unused name for the rowid. */
  readonly rowidName: string | undefined;
  /** Empty if the table has no primary key other than its rowid. */
  readonly key: readonly KeyColumn[];
  /** The position of each `key` column in the table's records. */
  readonly keyPositions: readonly number[];
}

const ROWID_NAMES = ["rowid", "_rowid_", "oid"];
/** A value of the `hidden` column in `PRAGMA table_xinfo`. Records omit such columns. */
const VIRTUAL_COLUMN = 2;
const NEEDS_APPLICATION = /unknown function|no such (?:function|collation)/;
const DOCUMENT_TABLE = /^(?!sqlite_).+_(?:content|docsize)$/is;
const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * Returns the user's ordinary tables in root page order. It omits the tables whose rows SQL cannot look up:
 * those with a custom collation in the key or an unknown function in a virtual column, and those whose columns
 * hide every name of a rowid that is needed.
 *
 * @param hasDocuments whether to include the tables in which full-text indexes have a row for each document
 */
export function feedTables(database: ComparedDatabase, file: BtreeFile, hasDocuments: boolean): FeedTable[] {
  const roots = rootPages(database);
  return database.definitions()
    .filter(({ type, name }) => type === "table" && roots.has(name))
    .filter(({ name, isInternal }) => !isInternal || (hasDocuments && DOCUMENT_TABLE.test(name)))
    .flatMap(({ name, sql }): FeedTable[] => {
      const root = roots.get(name)!;
      const { hasRowids } = file.page(root);
      const { columns, key, keyMayBeNull, keyIsRowid } = database.shape(name);
      const rowidName = keyIsRowid
        ? key[0]!.name
        : ROWID_NAMES.find((alias) => !columns.some((column) => folded(column) === alias));
      if (key.some(({ collation }) => !COLLATIONS.has(collation))) return [];
      if (hasRowids && rowidName === undefined && (key.length === 0 || keyMayBeNull)) return [];
      if (!isSelectable(database, name, sql)) return [];
      const table = { name, sql, root, hasRowids, columns, rowidName };
      if (keyIsRowid) return [{ ...table, key: [], keyPositions: [] }];
      const stored = hasRowids && key.length > 0 ? storedColumns(database, name) : undefined;
      return [{ ...table, key, keyPositions: key.map((column, at) => stored?.indexOf(column.name) ?? at) }];
    })
    .sort((a, b) => a.root - b.root);
}

/** Returns the root page of every table that has a b-tree. */
export function rootPages(database: ComparedDatabase): Map<string, PageNumber> {
  const roots = new Map<string, PageNumber>();
  database.read("SELECT name, rootpage FROM sqlite_schema WHERE type = 'table' AND rootpage", (row, next) => {
    while (next()) roots.set(UTF8.decode(row.columnText(0)), Number(row.columnInteger(1)));
  });
  return roots;
}

function isSelectable(database: ComparedDatabase, table: string, definition: string): boolean {
  // Every generated column has this keyword.
  if (!/\bAS\b/i.test(definition)) return true;
  try {
    return database.read(`SELECT * FROM main.${quoteName(table)}`, () => true);
  } catch (error) {
    if (error instanceof NodeError && NEEDS_APPLICATION.test(error.message)) return false;
    throw error;
  }
}

function storedColumns(database: ComparedDatabase, table: string): string[] {
  return database.read(`PRAGMA table_xinfo(${quoteName(table)})`, (row, next) => {
    const names: string[] = [];
    while (next()) if (row.columnInteger(6) !== VIRTUAL_COLUMN) names.push(UTF8.decode(row.columnText(1)));
    return names;
  });
}

/** Returns the key by which the table's b-tree is sorted. */
export function treeKey(table: FeedTable, file: BtreeFile, cell: Cell): StoredValue[] {
  return table.hasRowids ? [cell.rowid] : storedValues(file, cell, table.keyPositions);
}

const ROWID_KEY: readonly KeyColumn[] = [{ name: "rowid", collation: "BINARY", isDescending: false }];

export function compareTreeKeys(
  table: FeedTable,
  file: BtreeFile,
  a: readonly StoredValue[],
  b: readonly StoredValue[],
): number {
  return compareKeys(a, b, table.hasRowids ? ROWID_KEY : table.key, file.encoding);
}
