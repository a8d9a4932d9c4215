/** How the rows of a table on one side find those on the other: both sides are read in one order. Pure. */
import { quoted } from "../writer/stored_table.ts";
import { folded, type KeyColumn, type TableShape } from "./compared_database.ts";

/** A term of ORDER BY. */
export interface OrderTerm extends Omit<KeyColumn, "name"> {
  /** Position in the result. */
  readonly column: number;
}

export interface RowMatching {
  /** The first columns of both queries, as `TableDiff` names them. Further ones are there for the order only. */
  readonly columns: readonly string[];
  /** See `TableDiff`. */
  readonly key: readonly number[];
  readonly order: readonly OrderTerm[];
  /** Position of the rowid, where it tells rows apart that have NULL in their key. */
  readonly rowid: number | undefined;
  /** The query of a side, without LIMIT; undefined: that side lacks the table. */
  select(shape: TableShape | undefined): string;
}

const ROWID_NAMES = ["rowid", "_rowid_", "oid"];

const ascending = (column: number): OrderTerm => ({ column, collation: "BINARY", isDescending: false });

/**
 * @param shapes of the sides that have the table; the last one says how columns are called and ordered
 * @param hasUtf16 a side stores its texts so
 */
export function matchRows(shapes: readonly TableShape[], hasUtf16: boolean): RowMatching {
  const declared = columnsOf(shapes);
  const rowidName = ROWID_NAMES.find((name) => !declared.some((column) => folded(column) === name));
  const key = commonKey(shapes, rowidName);
  const isByRowid = key !== undefined && key[0]?.name === rowidName;
  const columns = isByRowid ? [rowidName!, ...declared] : declared;
  const names = columns.map(folded);
  const terms = key?.map(({ name, ...term }) => ({ ...term, column: names.indexOf(folded(name)) })) ??
    // 1 and 1.0 are equal in the order: their types follow the columns.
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

/** Undefined: the sides have none in common, or it needs the rowid and columns have taken all its names. */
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
  // What is unique in any collation is unique in this one.
  return key.map((column) => ({ ...column, collation: "BINARY" }));
}

/**
 * BINARY orders by the stored bytes, and those of UTF-16 have another order than those of UTF-8. RTRIM always looks at UTF-8, and
 * what it finds equal differs in length only.
 */
function inUtf8Order(term: OrderTerm): OrderTerm[] {
  return term.collation === "BINARY" ? [{ ...term, collation: "RTRIM" }, term] : [term];
}
