/**
 * Plans how to match the rows of a table in two databases. The plan is a sort order in which both copies are
 * read. This module performs no I/O.
 */
import { type EngineStatement, StorageClass } from "../engine.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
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
  select(shape: TableShape | undefined, condition?: string): string;
  /** Returns a condition that selects the current row and all later ones, if the key allows one. */
  conditionFrom(row: EngineStatement): string | undefined;
}

const ROWID_NAMES = ["rowid", "_rowid_", "oid"];
/** A longer key value is not written into a condition, which the main thread keeps for each table. */
const LITERAL_BYTES_MAX = 256;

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
      `${column + 1} COLLATE ${quoteName(collation)}${isDescending ? " DESC" : ""}`
    );
  const select = (shape: TableShape | undefined, condition = "1"): string => {
    if (shape === undefined) return "SELECT 1 WHERE 0";
    const own = new Set(shape.columns.map(folded));
    const values = columns.map((name) =>
      own.has(folded(name)) || name === rowidName ? quoteName(name) : "NULL"
    );
    if (key === undefined) { for (const value of [...values]) values.push(`typeof(${value})`); }
    if (hasTies) values.push(shape.keyMayBeNull ? rowidName! : "NULL");
    return `SELECT ${values.join(", ")} FROM ${quoteName(shape.name)} WHERE ${condition} ORDER BY ${
      orderBy.join(", ")
    }`;
  };
  const keyColumns = key === undefined ? [] : [...new Set(terms.map(({ column }) => column))];
  const canSeek = key !== undefined && !hasUtf16 && !terms.some(({ isDescending }) => isDescending);
  const conditionFrom = (row: EngineStatement) => canSeek ? keyCondition(row, terms, columns) : undefined;
  return { columns, key: keyColumns, order, rowid, select, conditionFrom };
}

function keyCondition(
  row: EngineStatement,
  terms: readonly OrderTerm[],
  columns: readonly string[],
): string | undefined {
  const values = terms.map(({ column }) => literalOf(row, column));
  if (values.includes(undefined)) return undefined;
  const names = terms.map(({ column }) => quoteName(columns[column]!));
  const bounds = terms.map(({ collation }, at) => `${values[at]} COLLATE ${quoteName(collation)}`);
  return `(${names}) >= (${bounds})`;
}

/** NULL has no literal here because it is not unique, nor has REAL, which might not survive as text. */
function literalOf(row: EngineStatement, column: number): string | undefined {
  const type = row.columnType(column);
  if (type === StorageClass.integer) return String(row.columnInteger(column));
  if (type !== StorageClass.text && type !== StorageClass.blob) return undefined;
  const bytes = type === StorageClass.text ? row.columnText(column) : row.columnBlob(column);
  if (bytes.length > LITERAL_BYTES_MAX) return undefined;
  return type === StorageClass.text ? `(x'${bytes.toHex()}' || '')` : `x'${bytes.toHex()}'`;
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
