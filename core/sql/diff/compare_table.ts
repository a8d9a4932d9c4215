/**
 * Compares one table in two databases. Both copies are read in the same order and merged. Only the rows that
 * the diff lists are held in memory.
 */
import { type EngineStatement, type RowChange, StorageClass } from "../engine.ts";
import { compareCells, isSameCell } from "./cell_order.ts";
import type { ComparedDatabase, NextRow, TableShape } from "./compared_database.ts";
import type { DiffPlace, RowDiff, RowPlace, TableDiff } from "./diff_types.ts";
import type { RowCopies } from "./row_copies.ts";
import { matchRows, type RowMatching } from "./row_matching.ts";

export interface TableSide {
  readonly database: ComparedDatabase;
  /** Undefined if the table does not exist on this side. */
  readonly shape: TableShape | undefined;
}

export interface TableTask {
  readonly start: DiffPlace;
  readonly rowsMax: number;
  readonly copies: RowCopies;
  /** Whether to keep counting differences after the last listed row. */
  readonly countsAll: boolean;
}

export interface ComparedTable {
  readonly diff: TableDiff;
  /** The position of the first differing row that was not listed. */
  readonly unlisted: DiffPlace | undefined;
}

/** Iterates over the rows of one side. */
class Cursor {
  readonly row: EngineStatement;
  readonly #next: NextRow;
  hasRow: boolean;
  /** The number of rows before the current one. */
  passed: number;

  constructor(row: EngineStatement, next: NextRow, passed: number) {
    this.row = row;
    this.#next = next;
    this.passed = passed;
    this.hasRow = next();
  }

  place(matching: RowMatching): RowPlace {
    return { passed: this.passed, condition: this.hasRow ? matching.conditionFrom(this.row) : "0" };
  }

  advance(): void {
    this.passed++;
    this.hasRow = this.#next();
  }
}

export function compareTable(from: TableSide, to: TableSide, task: TableTask): ComparedTable {
  const shapes = [from.shape, to.shape].filter((shape) => shape !== undefined);
  const matching = matchRows(shapes, from.database.isUtf16 || to.database.isUtf16);
  // OFFSET works for any key, but reads all earlier rows again.
  const read = <T>(
    { database, shape }: TableSide,
    { passed, condition }: RowPlace,
    use: (cursor: Cursor) => T,
  ): T =>
    database.read(
      `${matching.select(shape, condition)} LIMIT -1 OFFSET ${condition === undefined ? passed : 0}`,
      (row, next) => use(new Cursor(row, next, passed)),
    );
  return read(from, task.start.from, (a) => read(to, task.start.to, (b) => merge(a, b, matching, task)));
}

function merge(from: Cursor, to: Cursor, matching: RowMatching, task: TableTask): ComparedTable {
  const { start: { table }, rowsMax, copies, countsAll } = task;
  const columns = [...matching.columns.keys()];
  const isOther = (column: number): boolean => !isSameCell(from.row, to.row, column);
  const counts: Record<RowChange, number> = { added: 0, changed: 0, removed: 0 };
  const rows: RowDiff[] = [];
  let unlisted: DiffPlace | undefined;
  while (from.hasRow || to.hasRow) {
    const order = !from.hasRow ? 1 : !to.hasRow ? -1 : compareKeys(from.row, to.row, matching);
    if (order !== 0 || columns.some(isOther)) {
      const change = order < 0 ? "removed" : order > 0 ? "added" : "changed";
      if (rows.length < rowsMax && !copies.isFull) {
        rows.push(copies.copy(change, from.row, to.row, columns, order === 0 ? columns.filter(isOther) : []));
      } else {
        unlisted ??= { table, from: from.place(matching), to: to.place(matching) };
        if (!countsAll) break;
      }
      counts[change]++;
    }
    if (order <= 0) from.advance();
    if (order >= 0) to.advance();
  }
  return { diff: { table, columns: matching.columns, key: matching.key, ...counts, rows }, unlisted };
}

function compareKeys(a: EngineStatement, b: EngineStatement, { order, key, rowid }: RowMatching): number {
  for (const { column, collation, isDescending } of order) {
    const result = compareCells(a, b, column, collation);
    if (result !== 0) return isDescending ? -result : result;
  }
  const isTie = rowid !== undefined && key.some((column) => a.columnType(column) === StorageClass.null);
  return isTie ? compareCells(a, b, rowid, "BINARY") : 0;
}
