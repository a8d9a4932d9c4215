/**
 * Plans how to match the rows of a table in two databases. The plan is a sort order in which both copies are
 * read. This module performs no I/O.
 */
import { quoted } from "../writer/stored_table.ts";
import { folded, type KeyColumn, type TableShape } from "./compared_database.ts";

/** One ORDER BY term. */
interface OrderTerm extends Omit<KeyColumn, "name"> {
  /** The index of the column in the result. */
  readonly column: number;
}

export interface RowMatching {
  /**
   * The leading columns of both queries, as named in `TableDiff`. Any further columns are used only for
   * sorting.
   */
  readonly columns: readonly string[];
  /** See `TableDiff.key`. */
  readonly key: readonly number[];
  readonly order: readonly OrderTerm[];
  /**
   * The index of the rowid column. Set only if the rowid is needed to distinguish rows whose key contains
   * NULL.
   */
  readonly rowid: number | undefined;
  /** Builds one side's query, without LIMIT. `shape` is undefined if that side lacks the table. */
  select(shape: TableShape | undefined): string;
}

const ROWID_NAMES = ["rowid", "_rowid_", "oid"];

const ascending = (column: number): OrderTerm => ({ column, collation: "BINARY", isDescending: false });

/**
 * @param shapes the table's shape in each database that has the table. The last shape determines the names
 * and order of the columns.
 * @param hasUtf16 whether either database stores text as UTF-16
 */
export function matchRows(shapes: readonly TableShape[], hasUtf16: boolean): RowMatching {
  const declared = columnsOf(shapes);
  const rowidName = ROWID_NAMES.find((name) => !declared.some((column) => folded(column) === name));
  const key = commonKey(shapes, rowidName);
  const isByRowid = key !== undefined && key[0]?.name === rowidName;
  const columns = isByRowid ? [rowidName!, ...declared] : declared;
  const names = columns.map(folded);
  const terms = key?.map(({ name, ...term }) => ({ ...term, column: names.indexOf(folded(name)) })) ??
    // 1 and 1.0 sort as equal, so sort by the values first and then by their types.
    [...names, ...names].map((_, column) => ascending(column));
  const order = hasUtf16 ? terms.flatMap(inUtf8Order) : terms;
  const hasTies = key !== undefined && shapes.some(({ keyMayBeNull }) => keyMayBeNull);
  const rowid = hasTies ? columns.length : undefined;
  const orderBy = [...order, ...(rowid === undefined ? [] : [ascending(rowid)])]
    .map(({ column, collation, isDescending }) =>
      `${column + 1} COLLATE ${quoted(collation)}${isDescending ? " DESC" : ""}`
    );
  const select = (shape: TableShape | undefined): string => {
    if (shape === undefined) return "SELECT 1 WHERE 0";
    const own = new Set(shape.columns.map(folded));
    const values = columns.map((name) => own.has(folded(name)) || name === rowidName ? quoted(name) : "NULL");
    if (key === undefined) { for (const value of [...values]) values.push(`typeof(${value})`); }
    if (hasTies) values.push(shape.keyMayBeNull ? rowidName! : "NULL");
    return `SELECT ${values.join(", ")} FROM ${quoted(shape.name)} ORDER BY ${orderBy.join(", ")}`;
  };
  const keyColumns = key === undefined ? [] : [...new Set(terms.map(({ column }) => column))];
  return { columns, key: keyColumns, order, rowid, select };
}

function columnsOf(shapes: readonly TableShape[]): string[] {
  const byName = new Map<string, string>();
  for (const name of shapes.toReversed().flatMap(({ columns }) => columns)) {
    if (!byName.has(folded(name))) byName.set(folded(name), name);
  }
  return [...byName.values()];
}

/**
 * Returns the key on which rows are matched, or undefined if the two tables have no common key. If ordinary
 * columns use all of the rowid's alias names, the rowid cannot be selected, so a key that needs it is
 * unusable.
 */
function commonKey(
  shapes: readonly TableShape[],
  rowidName: string | undefined,
): readonly KeyColumn[] | undefined {
  const agreeIn = (describe: (column: KeyColumn) => string): boolean =>
    new Set(shapes.map(({ key }) => JSON.stringify(key.map(describe).sort()))).size === 1;
  if (!agreeIn(({ name }) => folded(name))) return undefined;
  const { key } = shapes.at(-1)!;
  const needsRowid = key.length === 0 || shapes.some(({ keyMayBeNull }) => keyMayBeNull);
  if (needsRowid && rowidName === undefined) return undefined;
  if (key.length === 0) return [{ name: rowidName!, collation: "BINARY", isDescending: false }];
  if (agreeIn(({ name, collation }) => `${collation} ${folded(name)}`)) return key;
  // The collations differ, so use BINARY. A key that is unique under any collation is also unique under
  // BINARY.
  return key.map((column) => ({ ...column, collation: "BINARY" }));
}

/**
 * Returns ORDER BY terms that sort the same way in UTF-16 and UTF-8 databases. BINARY compares the stored
 * bytes, so its order depends on the encoding. RTRIM always compares strings as UTF-8, so the first term uses
 * RTRIM. A second term breaks ties with BINARY, which is safe because the tied strings differ only in
 * trailing spaces.
 */
function inUtf8Order(term: OrderTerm): OrderTerm[] {
  return term.collation === "BINARY" ? [{ ...term, collation: "RTRIM" }, term] : [term];
}
