/** Sends row edits and reports conflicts with concurrent changes. */
import type { Database, SqlParameter, SqlStatement, SqlValue } from "../../client/mod.ts";
import { IN_OWN_ENTRY } from "../../client/write_calls.ts";
import { CutValue, toCellText } from "../grid/cell.ts";
import type { RetryKey } from "../parts/lost_writes.ts";
import {
  changedColumns,
  countPresent,
  countUnchanged,
  deleteStatements,
  insertRow,
  type Row,
  selectRow,
  updateRow,
} from "./row_edit.ts";
import { readerOf, toRow, withStoredBytes } from "./table_reader.ts";
import type { Table, TableColumn } from "./table_schema.ts";

const EXACT = { rows: "arrays", integers: "bigint", ...IN_OWN_ENTRY } as const;

interface CellChange {
  readonly database: Database;
  readonly retryKey: RetryKey;
  readonly table: Table;
  readonly row: Row;
  readonly column: TableColumn;
  /** The full value that the user saw. */
  readonly before: SqlValue;
  /** Whether the user is knowingly overwriting a concurrent change. */
  readonly isOverwriting: boolean;
  readonly after: SqlParameter;
}

/**
 * Saves one value and returns the updated row.
 * @param onConflict receives the current row if another client changed it; the thrown error describes the
 * changes
 */
export async function saveCell(change: CellChange, onConflict: (now: Row) => void): Promise<Row> {
  const { database, retryKey, table, row, column, before, isOverwriting, after } = change;
  const isCut = row.cells[table.columns.indexOf(column)] instanceof CutValue;
  const update = { column: column.name, before: isCut && !isOverwriting ? before : undefined, after };
  const exact = await withStoredBytes(readerOf(database, undefined), table, row);
  const [changed] = await write(database, retryKey, updateRow(table, exact, update));
  if (changed !== undefined) return toRow(table, changed);

  const { sql, params } = selectRow(table, row);
  const [found] = (await database.query(sql, params, EXACT)).rows;
  if (found === undefined) throw new Error("Nothing was saved: another client deleted this row");
  const now = toRow(table, found);
  if (update.before === undefined && changedColumns(table, row, now).length === 0) {
    throw new Error(`Nothing was saved: ${ignoredBy(table)} ignored the change`);
  }
  onConflict(now);
  throw new Error(
    `Nothing was saved: another client changed this row. ${describeChanges(table, row, now)}. ` +
      "Save again to overwrite it",
  );
}

function ignoredBy({ name }: Table): string {
  return `an ON CONFLICT clause or a trigger of ${name}`;
}

/** The maximum number of changed columns listed in a conflict message. */
const CHANGES_MAX = 5;

function describeChanges(table: Table, before: Row, now: Row): string {
  const names = changedColumns(table, before, now);
  if (names.length === 0) return "The value has changed";
  const changes = names.slice(0, CHANGES_MAX).map((name) => {
    const cell = now.cells[table.columns.findIndex((each) => each.name === name)] ?? null;
    return `${name} is ${toCellText(cell).text}`;
  });
  return `Now ${changes.join(", ")}${names.length > CHANGES_MAX ? " and more" : ""}`;
}

export async function addRow(
  database: Database,
  retryKey: RetryKey,
  table: Table,
  values: ReadonlyMap<string, SqlParameter>,
): Promise<void> {
  const added = await write(database, retryKey, insertRow(table, values));
  if (added.length === 0) throw new Error(`No row was added: ${ignoredBy(table)} ignored it`);
}

/** The number of selected rows with each outcome. */
interface Deletion {
  readonly deleted: number;
  /** Another client changed or deleted these rows first. */
  readonly conflicting: number;
  /** A trigger prevented the deletion of these rows. */
  readonly ignored: number;
}

/** Deletes the rows that are unchanged since the user saw them. */
export async function deleteRows(
  database: Database,
  retryKey: RetryKey,
  table: Table,
  rows: readonly Row[],
): Promise<Deletion> {
  const read = readerOf(database, undefined);
  const exact: Row[] = [];
  for (const row of rows) exact.push(await withStoredBytes(read, table, row));
  // A statement's change count omits the selected rows that a cascade deleted first, so count the rows.
  const present = countPresent(table, exact);
  const statements = [
    ...exact.map((row) => countUnchanged(table, row)),
    present,
    ...deleteStatements(table, exact),
    present,
  ];
  const { results } = await retryKey.send((key) =>
    database.batch<SqlValue[]>(statements, { ...EXACT, ...key })
  );
  const counts = results.map(({ rows }) => Number(rows[0]?.[0]));
  const unchanged = counts.slice(0, rows.length).filter((count) => count > 0).length;
  const deleted = counts[rows.length]! - counts.at(-1)!;
  const conflicting = rows.length - Math.max(unchanged, deleted);
  return { deleted, conflicting, ignored: rows.length - deleted - conflicting };
}

async function write(
  database: Database,
  retryKey: RetryKey,
  { sql, params }: SqlStatement,
): Promise<readonly SqlValue[][]> {
  const { rows } = await retryKey.send((key) =>
    database.execute<SqlValue[]>(sql, params, { ...EXACT, ...key })
  );
  return rows;
}
