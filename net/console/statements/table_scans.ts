/**
 * Finds the scans that an index could avoid in the output of EXPLAIN. Unlike a query plan, the bytecode shows
 * which table is behind an alias or a view, and which columns each loop compares.
 */
import type { SqlRowArray } from "../../client/mod.ts";

interface Operation {
  readonly code: string;
  readonly p1: number;
  readonly p2: number;
  readonly p3: number;
  readonly p4: string;
}

export interface ScanKey {
  /** The root page of the table or index from which the column is read. */
  readonly root: number;
  readonly position: number;
  readonly collation?: string | undefined;
  readonly isRange?: boolean;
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

export function findTableScans(rows: readonly Readonly<SqlRowArray>[]): TableScan[] {
  // The programs of triggers follow the main program, and their addresses restart at zero.
  const program = rows.filter(([address], at) => Number(address) === at).map(([, code, p1, p2, p3, p4]) => (
    { code: String(code), p1: Number(p1), p2: Number(p2), p3: Number(p3), p4: String(p4) }
  ));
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
    const tableCursor = loop.find((op) => op.code === "DeferredSeek" && op.p1 === cursor)?.p3;
    const isColumn = (op: Operation) => op.code === "Column" && (op.p1 === cursor || op.p1 === tableCursor);
    const keyOf = ({ p1, p2 }: Operation): ScanKey => ({ root: roots.get(p1) ?? root, position: p2 });
    const { filters, body } = splitLoop(loop, end);
    const automatic = automaticKey(program, body);
    if (automatic !== undefined) {
      const columns = body.slice(0, automatic.length);
      const keys = columns.map((column, at) => ({ ...keyOf(column), collation: automatic[at] }));
      return [{ root, isAutomaticIndex: true, keys: columns.every(isColumn) ? keys : [] }];
    }
    const found = filters.map((filter) => filterKey(filter, isColumn, keyOf));
    if (found.every((key) => key === "unindexable")) {
      // ORDER BY with LIMIT reads the sort key, numbers the row and counts down the limit.
      const sorted = body.findIndex((op) => !isColumn(op));
      if (sorted < 1 || body[sorted]!.code !== "Sequence" || body[sorted + 1]?.code !== "IfNotZero") {
        return [];
      }
      return [{ root, isAutomaticIndex: false, keys: sorted === 1 ? [keyOf(body[0]!)] : [] }];
    }
    const plain = found.filter((key) => typeof key !== "string");
    // An index serves any number of equalities, followed by one range.
    const keys = [...plain.filter((key) => !key.isRange), ...plain.filter((key) => key.isRange).slice(0, 1)];
    return [{ root, isAutomaticIndex: false, keys }];
  });
}

/** Splits a loop into its filters, which each end with a jump to the next row at `end`, and the rest. */
function splitLoop(loop: readonly Operation[], end: number): { filters: Operation[][]; body: Operation[] } {
  const filters: Operation[][] = [];
  const body: Operation[] = [];
  for (const [at, op] of loop.entries()) {
    // Once the row has been used, a jump belongs to something else, such as an aggregate's FILTER clause.
    if (op.code === "AggStep" || op.code === "ResultRow") break;
    const isNullCheckOfIn = op.code === "IsNull" && /^(?:Affinity|NotFound)$/.test(loop[at + 1]?.code ?? "");
    if (isNullCheckOfIn || op.code === "RealAffinity") continue;
    body.push(op);
    if (JUMP.test(op.code) && op.p2 === end) filters.push(body.splice(0));
  }
  return { filters, body };
}

/** If the loop's body fills an automatic index, returns the collation of each column that is searched. */
function automaticKey(program: readonly Operation[], body: readonly Operation[]): string[] | undefined {
  const last = body.at(-1);
  if (last?.code !== "IdxInsert") return undefined;
  const operand = (code: string) => program.find((op) => op.code === code && op.p1 === last.p1)?.p4;
  // The key is described as, for example, `k(3,NOCASE,B,)`.
  return operand("OpenAutoindex")?.split(",").slice(1, 1 + Number(operand("SeekGE")));
}

function filterKey(
  filter: readonly Operation[],
  isColumn: (op: Operation) => boolean,
  keyOf: (op: Operation) => ScanKey,
): ScanKey | "complex" | "unindexable" {
  const test = filter.at(-1)!;
  const operands = { NotFound: [test.p3], NotNull: [test.p1] }[test.code] ?? [test.p1, test.p3];
  const columns = filter.filter(isColumn);
  const [compared, other] = columns.filter(({ p3 }) => operands.includes(p3));
  const comparesTwoColumns = other !== undefined && other.p3 !== compared?.p3;
  if (!INDEXABLE.test(test.code) || comparesTwoColumns) return "unindexable";
  // A computed value needs an expression index, or a different join order. Only `=` is likely to be worth it.
  if (compared === undefined) return test.code === "Ne" ? "complex" : "unindexable";
  // A short IN list is a series of `Eq` jumps. Any other jump belongs to OR, CASE or a similar construct.
  const isPlain = filter.slice(0, -1).every(({ code, p1 }) =>
    code === "Eq" ? p1 === compared.p3 : code !== "Cast" && !JUMP.test(code)
  );
  if (!isPlain || columns.length > 1) return "complex";
  return { ...keyOf(compared), collation: test.p4.split("-")[0], isRange: RANGE.test(test.code) };
}
