/**
 * Finds the scans that an index could avoid in the output of EXPLAIN. Unlike a query plan, the bytecode shows
 * which table is behind an alias or a view, and which columns each loop compares.
 */
import type { SqlRowArray } from "../../client/mod.ts";

interface Operation {
  readonly address: number;
  readonly code: string;
  readonly p1: number;
  readonly p2: number;
  readonly p3: number;
  readonly p4: string;
  readonly p5: number;
}

export interface ScanKey {
  /** The root page of the table or index from which the column is read. */
  readonly root: number;
  readonly position: number;
  readonly collation?: string | undefined;
  readonly isRange?: boolean;
  readonly isDescending?: boolean;
  /** Whether the comparison converts the column to a number. */
  readonly isNumeric?: boolean;
}

export interface TableScan {
  readonly root: number;
  readonly isAutomaticIndex: boolean;
  /** The columns to index, in order. Empty if the filter is more than a comparison of plain columns. */
  readonly keys: readonly ScanKey[];
}

/** A filter jumps when a row does not match, so `Ne` implements `=`, and `NotFound` implements `IN`. */
const INDEXABLE = /^(?:Ne|Lt|Le|Gt|Ge|NotFound|NotNull)$/;
const RANGE = /^[LG][te]$/;
const JUMP = /^(?:Eq|Ne|Lt|Le|Gt|Ge|(?:Not)?Found|IsNull|NotNull|If|IfNot|Goto|SeekRowid)$/;
/** A comparison has its affinity in these bits of `p5`, as a letter. */
const AFFINITY_MASK = 0x47;
const NUMERIC_AFFINITY = /^[CDE]$/;

interface ScanContext {
  readonly program: readonly Operation[];
  /** Whether the operation reads a column or the rowid of the scanned row. */
  readonly readsRow: (op: Operation) => boolean;
  readonly keyOf: (column: Operation) => ScanKey;
}

export function findTableScans(rows: readonly Readonly<SqlRowArray>[]): TableScan[] {
  // The programs of triggers follow the main program, and their addresses restart at zero.
  const program = rows.filter(([address], at) => Number(address) === at).map((row, address) => {
    const [, , p1 = 0, p2 = 0, p3 = 0, , p5 = 0] = row.map(Number);
    return { address, code: String(row[1]), p1, p2, p3, p4: String(row[5]), p5 };
  });
  const opened = program.filter(({ code, p3 }) => /^Open(?:Read|Write)$/.test(code) && p3 === 0);
  const roots = new Map(opened.map(({ p1, p2 }) => [p1, p2]));
  return program.flatMap(({ code, p1: cursor }, start): TableScan[] => {
    const root = roots.get(cursor);
    if (root === undefined || !/^(?:Rewind|Last)$/.test(code)) return [];
    const end = program.findIndex((op, at) =>
      at > start && /^(?:Next|Prev)$/.test(op.code) && op.p1 === cursor
    );
    const loop = end < 0 ? [] : program.slice(start + 1, end);
    // A search with only an upper bound also starts at the first entry, but leaves the loop early.
    if (loop.some((op) => /^(?:Idx)?[LG][te]$/i.test(op.code) && op.p2 > end)) return [];
    // An INSERT scans child tables only while a foreign key is violated.
    if (program.slice(0, start).some((op) => op.code === "FkIfZero" && op.p2 > end)) return [];
    const tableCursor = loop.find((op) => op.code === "DeferredSeek" && op.p1 === cursor)?.p3;
    const scan = scanKeys(splitLoop(loop, end), {
      program,
      readsRow: (op) => /^(?:Column|(?:Idx)?Rowid)$/.test(op.code) && [cursor, tableCursor].includes(op.p1),
      keyOf: ({ p1, p2 }) => ({ root: roots.get(p1) ?? root, position: p2 }),
    });
    return scan === undefined ? [] : [{ root, ...scan }];
  });
}

function scanKeys(
  { filters, body }: ReturnType<typeof splitLoop>,
  context: ScanContext,
): Omit<TableScan, "root"> | undefined {
  const automatic = automaticKeys(body, context);
  if (automatic !== undefined) return { isAutomaticIndex: true, keys: automatic };
  const sorted = sortKeys(body, context);
  const found = filters.map((filter) => filterKey(filter, context));
  if (found.every((key) => key === "unindexable")) return sorted && { isAutomaticIndex: false, keys: sorted };
  const plain = found.filter((key) => typeof key !== "string");
  // An index serves any number of equalities, followed by one range or by the sort order.
  const range = plain.find((key) => key.isRange);
  const keys = [...plain.filter((key) => !key.isRange), ...(range ? [range] : sorted ?? [])];
  return { isAutomaticIndex: false, keys: plain.length === 0 ? [] : keys };
}

/** Splits a loop into its filters, which each end with a jump to the next row at `end`, and the rest. */
function splitLoop(loop: readonly Operation[], end: number): { filters: Operation[][]; body: Operation[] } {
  const filters: Operation[][] = [];
  const body: Operation[] = [];
  let skippedUntil = 0;
  for (const [at, op] of loop.entries()) {
    // A subquery that runs only once is a constant.
    if (op.code === "Once") skippedUntil = Math.max(skippedUntil, op.p2);
    if (op.address < skippedUntil) continue;
    // Once the row has been used, a jump belongs to something else, such as an aggregate's FILTER clause.
    if (op.code === "AggStep" || op.code === "ResultRow") break;
    // A NULL check before an IN test or a subquery is part of that comparison.
    const isNullCheck = op.code === "IsNull" &&
      /^(?:Affinity|Filter|NotFound|BeginSubrtn)$/.test(loop[at + 1]?.code ?? "");
    if (isNullCheck || op.code === "RealAffinity") continue;
    body.push(op);
    if (JUMP.test(op.code) && op.p2 === end) filters.push(body.splice(0));
  }
  return { filters, body };
}

/** Parses the key of a temporary index, such as `k(2,NOCASE,-B)`, where `-` is DESC and `B` is BINARY. */
function keyColumns(program: readonly Operation[], code: string, cursor: number): string[] | undefined {
  return program.find((op) => op.code === code && op.p1 === cursor)?.p4.slice(0, -1).split(",").slice(1);
}

/** If the loop's body fills an automatic index, returns the columns that are searched. */
function automaticKeys(
  body: readonly Operation[],
  { program, readsRow, keyOf }: ScanContext,
): ScanKey[] | undefined {
  const last = body.at(-1);
  if (last?.code !== "IdxInsert") return undefined;
  const collations = keyColumns(program, "OpenAutoindex", last.p1);
  if (collations === undefined) return undefined;
  const columns = body.slice(0, Number(program.find((op) => op.code === "SeekGE" && op.p1 === last.p1)?.p4));
  if (!columns.every((op) => op.code === "Column" && readsRow(op))) return [];
  return columns.map((column, at) => ({ ...keyOf(column), collation: collations[at] }));
}

/** ORDER BY with LIMIT reads the sort key, numbers the row and counts down the limit. */
function sortKeys(
  body: readonly Operation[],
  { program, readsRow, keyOf }: ScanContext,
): ScanKey[] | undefined {
  const count = body.findIndex((op) => !readsRow(op));
  if (count < 1 || body[count]!.code !== "Sequence" || body[count + 1]?.code !== "IfNotZero") {
    return undefined;
  }
  const orders = keyColumns(program, "OpenEphemeral", body[count]!.p1) ?? [];
  // `N.` marks a NULLS FIRST or NULLS LAST order that an index cannot store.
  if (orders.length !== count || orders.some((order) => order.includes("N."))) return [];
  // Every index ends with the ascending rowid, and can be read backward.
  const columnCount = body.findIndex((op) => op.code !== "Column");
  const isBackward = (orders[columnCount] ?? orders[0]!).startsWith("-");
  return orders.slice(0, columnCount).map((order, at) => ({
    ...keyOf(body[at]!),
    collation: order.replace("-", ""),
    isDescending: order.startsWith("-") !== isBackward,
  }));
}

function filterKey(
  filter: readonly Operation[],
  { program, readsRow, keyOf }: ScanContext,
): ScanKey | "complex" | "unindexable" {
  const test = filter.at(-1)!;
  // SQLite 3.55 gives an IN test a copy of the value.
  const tested = filter.find(({ code, p2 }) => code === "Copy" && p2 === test.p3)?.p1 ?? test.p3;
  const operands = { NotFound: [tested], NotNull: [test.p1] }[test.code] ?? [test.p1, test.p3];
  const reads = filter.filter(readsRow);
  const compared = reads.find(({ code, p3 }) => code === "Column" && operands.includes(p3));
  const hasJump = filter.slice(0, -1).some(({ code }) => JUMP.test(code));
  const comparesWithinRow = compared !== undefined && reads.length > 1 && !hasJump;
  if (!INDEXABLE.test(test.code) || comparesWithinRow) return "unindexable";
  // A computed value needs an expression index, or a different join order. Only `=` is likely to be worth it.
  if (compared === undefined) return test.code === "Ne" ? "complex" : "unindexable";
  // A short IN list is a series of `Eq` jumps. Any other jump belongs to OR, CASE or a similar construct.
  const isPlain = filter.slice(0, -1).every(({ code, p1 }) =>
    code === "Eq" ? p1 === compared.p3 : code !== "Cast" && !JUMP.test(code)
  );
  if (!isPlain || reads.length > 1) return "complex";
  const [collation, affinity = ""] = test.code === "NotFound"
    ? [
      keyColumns(program, "OpenEphemeral", test.p1)?.[0],
      filter.findLast((op) => op.code === "Affinity")?.p4,
    ]
    : [test.p4.split("-")[0], String.fromCharCode(test.p5 & AFFINITY_MASK)];
  return {
    ...keyOf(compared),
    collation,
    isRange: RANGE.test(test.code),
    isNumeric: NUMERIC_AFFINITY.test(affinity),
  };
}
