/**
 * Reads schemas, rows and row counts. All queries go through a `ReadRows` function, so tests need neither a
 * client nor a browser.
 */
import { CONSOLE_MARK } from "../../../core/sql_text/statement_options.ts";
import type { AsOf, Database, SqlParameter, SqlStatement, SqlValue } from "../../client/mod.ts";
import { CutValue } from "../grid/cell.ts";
import { cutColumn, fromCutColumn } from "./cut_columns.ts";
import { checkChoices } from "../../../core/sql_text/check_choices.ts";
import { isLossyText, type Row, rowColumns, selectFromRow, selectValue, toParameter } from "./row_edit.ts";
import { type Condition, filterConditions, type RowFilter } from "./row_filter.ts";
import { type Anchor, type PageRequest, pageStatements } from "./row_page.ts";
import { rowKeyOf, type Table, type TableColumn, type TableName } from "./table_schema.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";

export type ReadRows = (statement: SqlStatement) => Promise<readonly (readonly SqlValue[])[]>;

/** The timeout is generous because sorting a large table is slow. Navigating away cancels the query. */
const READ_MS_MAX = 120_000;

/** The reader returns INTEGER values as bigint, so every `number` is a REAL. */
export function readerOf(database: Database, asOf: AsOf | undefined, signal?: AbortSignal): ReadRows {
  const options = {
    rows: "arrays",
    integers: "bigint",
    timeoutMs: READ_MS_MAX,
    ...(asOf === undefined ? {} : { asOf }),
    ...(signal === undefined ? {} : { signal }),
  } as const;
  return async ({ sql, params }) => (await database.query(CONSOLE_MARK + sql, params, options)).rows;
}

/** Omits SQLite's internal tables. */
export async function readTableNames(read: ReadRows): Promise<TableName[]> {
  const rows = await read({
    sql:
      `SELECT name, type FROM pragma_table_list WHERE schema = 'main' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\'
      ORDER BY name COLLATE NOCASE`,
  });
  return rows.map(([name, kind]) => ({ name, kind }) as TableName);
}

/** Returns undefined if the table does not exist. */
export async function readTable(read: ReadRows, name: string): Promise<Table | undefined> {
  const [[found], columns, foreignKeys] = await Promise.all([
    read({
      sql: `SELECT name, type, wr, strict, (SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?1)
        FROM pragma_table_list WHERE schema = 'main' AND name = ?1`,
      params: [name],
    }),
    read({
      sql: `SELECT name, type, "notnull", dflt_value, pk, hidden FROM pragma_table_xinfo(?)`,
      params: [name],
    }),
    // A foreign key without target columns references the primary key.
    read({
      sql: `SELECT f.id, f."from", f."table", f.on_delete, f.on_update, coalesce(f."to",
          (SELECT t.name FROM pragma_table_info(f."table") t WHERE t.pk = f.seq + 1))
        FROM pragma_foreign_key_list(?) f ORDER BY f.id, f.seq`,
      params: [name],
    }),
  ]);
  if (found === undefined) return undefined;
  const kind = found[1] as Table["kind"];
  const checks = checkChoices(String(found[4] ?? ""));
  return {
    name: found[0] as string,
    kind,
    hasRowid: kind !== "view" && Number(found[2]) === 0,
    isStrict: Number(found[3]) === 1,
    // The value 1 marks a hidden column of a virtual table.
    columns: columns.filter((column) => Number(column[5]) !== 1).map(toColumn).map((column) => {
      const choices = checks.get(column.name.toLowerCase());
      return choices === undefined ? column : { ...column, choices };
    }),
    foreignKeys: groupBy(foreignKeys, 0).map((rows) => ({
      columns: rows.map((row) => String(row[1])),
      table: String(rows[0]?.[2]),
      toColumns: rows.map((row) => String(row[5])),
      onDelete: String(rows[0]?.[3]),
      onUpdate: String(rows[0]?.[4]),
    })),
  };
}

type Values = readonly SqlValue[];

/** Groups consecutive rows that have the same value in a column. */
export function groupBy(rows: readonly Values[], column: number): Values[][] {
  const groups: Values[][] = [];
  for (const row of rows) {
    const group = groups.at(-1);
    if (group !== undefined && group[0]?.[column] === row[column]) group.push(row);
    else groups.push([row]);
  }
  return groups;
}

function toColumn([name, type, isNotNull, defaultValue, key, hidden]: readonly SqlValue[]): TableColumn {
  return {
    name: name as string,
    type: type as string,
    isNotNull: Number(isNotNull) === 1,
    defaultValue: defaultValue as string | null,
    keyPosition: Number(key),
    isGenerated: Number(hidden) !== 0,
  };
}

export interface RowSort {
  readonly column: string;
  readonly isDescending: boolean;
}

/** The sort order and filters applied to a table. */
export interface RowChoice {
  readonly sort: RowSort | undefined;
  readonly filters: readonly RowFilter[];
}

export interface PagePosition {
  readonly direction: PageRequest["direction"];
  /** The row at the page boundary. Paging forward starts after this row, and paging backward ends before it. */
  readonly row: Row | undefined;
  /** The number of rows before the page, if known. For a table without a key, this is used as the OFFSET. */
  readonly offset: number | undefined;
}

export const FIRST_PAGE: PagePosition = { direction: "forward", row: undefined, offset: 0 };

export interface RowPage {
  readonly rows: readonly Row[];
  /** Whether more rows follow in the direction of reading. */
  readonly hasMore: boolean;
}

export async function readPage(
  read: ReadRows,
  table: Table,
  { sort, filters }: RowChoice,
  position: PagePosition,
  limit: number,
): Promise<RowPage> {
  const conditions = filterConditions(table, filters);
  const column = sort && table.columns.find(({ name }) => name === sort.column);
  const isDescending = sort?.isDescending ?? false;
  const key = rowKeyOf(table);
  const request = { table: quoteName(table.name), columns: rowColumns(table), conditions, limit: limit + 1 };
  const rows: Row[] = [];
  const add = (found: readonly (readonly SqlValue[])[]) => {
    for (const row of found.slice(0, limit + 1 - rows.length).map((values) => toRow(table, values))) {
      rows.push(row);
    }
  };
  if (key === undefined) {
    const sorted = column === undefined
      ? ""
      : ` ORDER BY ${quoteName(column.name)}${isDescending ? " DESC" : ""}`;
    add(await read(pageByOffset(request, sorted, position.offset ?? 0)));
  } else {
    const order = { key, column: column && quoteName(column.name), isDescending };
    const anchor = position.row && await toAnchor(read, table, position.row, column);
    for (const statement of pageStatements({ ...request, order, direction: position.direction, anchor })) {
      if (rows.length <= limit) add(await read(statement));
    }
  }
  const page = rows.slice(0, limit);
  return { rows: position.direction === "backward" ? page.reverse() : page, hasMore: rows.length > limit };
}

export function toRow(table: Table, values: readonly SqlValue[]): Row {
  const key = rowKeyOf(table) ?? [];
  const cellsEnd = key.length + table.columns.length;
  const keyBytes = key.map((column, i) => [column, values[cellsEnd + i] as string] as const);
  return {
    key: values.slice(0, key.length),
    cells: values.slice(key.length, cellsEnd).map(fromCutColumn),
    storedHex: new Map(keyBytes.filter((_, i) => isLossyText(values[i]))),
  };
}

/**
 * Fetches the stored bytes of text values that did not decode losslessly. UPDATE and DELETE need these bytes
 * to match the row. Values that changed after they were displayed are skipped, so that the statement detects
 * the conflict.
 */
export async function withStoredBytes(read: ReadRows, table: Table, row: Row): Promise<Row> {
  const lossy = table.columns.map(({ name }, i) => ({ column: quoteName(name), shown: row.cells[i] }))
    .filter(({ shown }) => isLossyText(shown));
  if (lossy.length === 0) return row;
  const expressions = lossy.flatMap(({ column }) => [cutColumn(column), `hex(${column})`]);
  const [found = []] = await read(selectFromRow(table, row, expressions));
  const storedHex = new Map(row.storedHex);
  for (const [i, { column, shown }] of lossy.entries()) {
    if (found[2 * i] === shown) storedHex.set(column, found[2 * i + 1] as string);
  }
  return { ...row, storedHex };
}

async function toAnchor(
  read: ReadRows,
  table: Table,
  row: Row,
  column: TableColumn | undefined,
): Promise<Anchor> {
  const key = row.key.map(toParameter);
  if (column === undefined) return { key, value: undefined };
  const cell = row.cells[table.columns.indexOf(column)] ?? null;
  if (!(cell instanceof CutValue)) return { key, value: toParameter(cell) };
  const [found] = await read(selectValue(table, row, column.name));
  return { key, value: toParameter(found?.[0] ?? null) };
}

function pageByOffset(
  { table, columns, conditions, limit }: Omit<PageRequest, "order" | "direction" | "anchor">,
  sorted: string,
  offset: number,
): SqlStatement {
  return {
    sql: `SELECT ${columns.join(", ")} FROM ${table}${
      toWhere(conditions)
    }${sorted} LIMIT ${limit} OFFSET ${offset}`,
    params: conditions.flatMap(({ params }) => params),
  };
}

function toWhere(conditions: readonly Condition[]): string {
  return conditions.length === 0 ? "" : ` WHERE ${conditions.map(({ sql }) => sql).join(" AND ")}`;
}

/** Builds a query for all matching rows, without truncating values. */
export function toStatement(table: Table, { sort, filters }: RowChoice): Required<SqlStatement> & {
  readonly params: readonly SqlParameter[];
} {
  const conditions = filterConditions(table, filters);
  const columns = table.columns.map(({ name }) => quoteName(name)).join(", ");
  const terms = sort === undefined ? [] : [quoteName(sort.column), ...rowKeyOf(table) ?? []];
  const direction = sort?.isDescending ? " DESC" : "";
  const order = terms.length === 0 ? "" : ` ORDER BY ${terms.map((term) => term + direction).join(", ")}`;
  return {
    sql: `SELECT ${columns} FROM ${quoteName(table.name)}${toWhere(conditions)}${order}`,
    params: conditions.flatMap(({ params }) => params),
  };
}

export interface RowCount {
  readonly count: number;
  /** `least` means that the count is a lower bound. */
  readonly precision: "exact" | "about" | "least";
}

/** Counting filtered rows requires reading them, so the count stops at this limit. */
export const FITTING_MAX = 100_000;
/**
 * The limit for an exact count without a filter. It is higher than `FITTING_MAX`, because counting unfiltered
 * rows is much faster. Above this limit, the count is estimated.
 */
const COUNTED_MAX = 2_000_000;
const PROBES = 1_000;

export async function countRows(
  read: ReadRows,
  table: Table,
  filters: readonly RowFilter[],
): Promise<RowCount> {
  const conditions = filterConditions(table, filters);
  const name = quoteName(table.name);
  const canEstimate = conditions.length === 0 && table.kind === "table" && table.hasRowid;
  if (canEstimate) {
    const estimate = await estimateRows(read, name, rowKeyOf(table)?.[0]);
    if (estimate > COUNTED_MAX) return { count: estimate, precision: "about" };
    if (estimate > 0) {
      const [[count] = []] = await read({ sql: `SELECT count(*) FROM ${name}` });
      return { count: Number(count), precision: "exact" };
    }
  }
  return await countUpTo(read, table, filters, FITTING_MAX);
}

export async function countUpTo(
  read: ReadRows,
  table: Table,
  filters: readonly RowFilter[],
  max: number,
): Promise<RowCount> {
  const conditions = filterConditions(table, filters);
  const rows = `SELECT 1 FROM ${quoteName(table.name)}${toWhere(conditions)} LIMIT ${max + 1}`;
  const [[count] = []] = await read({
    sql: `SELECT count(*) FROM (${rows})`,
    params: conditions.flatMap(({ params }) => params),
  });
  return Number(count) > max
    ? { count: max, precision: "least" }
    : { count: Number(count), precision: "exact" };
}

/** The limit for an exact count in a list of tables. */
const LISTED_MAX = 10_000;

/** Like `countRows`, but reads at most `LISTED_MAX` rows and `PROBES` samples, whatever the table's size. */
export async function countQuickly(read: ReadRows, table: Table): Promise<RowCount> {
  const counted = await countUpTo(read, table, [], LISTED_MAX);
  if (counted.precision === "exact" || !table.hasRowid) return counted;
  const estimate = await estimateRows(read, quoteName(table.name), rowKeyOf(table)?.[0]);
  return estimate > LISTED_MAX ? { count: estimate, precision: "about" } : counted;
}

/** Estimates the row count by probing evenly spaced rowids. Returns 0 if no estimate is possible. */
async function estimateRows(read: ReadRows, name: string, rowid: string | undefined): Promise<number> {
  if (rowid === undefined) return 0;
  const [[first, last] = []] = await read({
    sql: `SELECT (SELECT min(${rowid}) FROM ${name}), (SELECT max(${rowid}) FROM ${name})`,
  });
  if (typeof first !== "bigint" || typeof last !== "bigint") return 0;
  const span = last - first + 1n;
  const probes = Array.from(
    { length: PROBES },
    (_, i) => first + span * BigInt(2 * i + 1) / BigInt(2 * PROBES),
  );
  const [[taken] = []] = await read({
    sql: `SELECT count(*) FROM ${name} WHERE ${rowid} IN (${probes.join(", ")})`,
  });
  return Number((Number(span) * Number(taken) / PROBES).toPrecision(2));
}
