/** Exports a consistent snapshot of a table or a query result as text. */
import {
  type AsOf,
  type Database,
  isWalraftError,
  type SqlParameter,
  type SqlRowArray,
  type SqlValue,
} from "../client/mod.ts";
import { ExportNotes } from "./export_notes.ts";
import { describeTable } from "./target_table.ts";
import { quoteName } from "../../core/sql_text/quote_name.ts";
import { type ExportFormat, rowWriter, type WriterOptions } from "./row_writer.ts";
import { TabularError } from "./tabular_types.ts";

export type ExportSubject =
  | { readonly table: string }
  /** A query's result is limited to 64 MiB. `from` names the table, if the query selects whole rows of one. */
  | { readonly sql: string; readonly params?: readonly SqlParameter[]; readonly from?: string }
  | QueryResult;

interface QueryResult {
  readonly columns: readonly string[];
  readonly rows: readonly SqlRowArray[];
}

export interface ExportOptions extends WriterOptions {
  readonly signal?: AbortSignal;
  /** The timeout for each request. A query is a single request. Defaults to the client's timeout. */
  readonly timeoutMs?: number;
  readonly asOf?: AsOf;
  readonly onRows?: (rows: number) => void;
}

interface ExportResult {
  readonly rows: number;
  /** Notes about values that the format does not preserve. */
  readonly notes: readonly string[];
}

/** The maximum number of rows per request. */
const PAGE_ROWS_MAX = 5_000;
/** The first request is small, because the size of the rows is not yet known. */
const FIRST_PAGE_ROWS = 8;
/** Each later request asks for about this much text, judging by the previous page. */
const PAGE_CHARACTERS = 2 * 1024 * 1024;
/** The maximum duration that nodes allow for a read-only transaction. */
const TRANSACTION_MS_MAX = 600_000;

type Run = (
  sql: string,
  params: readonly SqlParameter[],
) => Promise<{ columns: string[]; rows: SqlRowArray[] }>;

/**
 * Exports rows as chunks of text. A table is read in a single read-only transaction, regardless of its size.
 * The export must therefore finish within ten minutes, and each `take` call must finish within ten seconds.
 * @param take receives each chunk in order
 * @throws WalraftError on any failure, including the loss of the snapshot. The output is then incomplete.
 */
export async function exportRows(
  database: Pick<Database, "query" | "transaction">,
  subject: ExportSubject,
  format: ExportFormat,
  take: (text: string) => Promise<void> | void,
  options: ExportOptions = {},
): Promise<ExportResult> {
  const { signal, timeoutMs, asOf } = options;
  const call = {
    rows: "arrays",
    integers: "bigint",
    ...(signal === undefined ? {} : { signal }),
    ...(timeoutMs === undefined ? {} : { timeoutMs }),
  } as const;
  const past = asOf === undefined ? {} : { asOf };
  const query: Run = (sql, params) => database.query(sql, params, { ...call, ...past });
  if ("rows" in subject) return await writeQueryResult(subject, format, take, options);
  if ("sql" in subject) {
    const { sql, params = [], from } = subject;
    const source = from === undefined ? {} : { table: from, definition: await describeTable(query, from) };
    return await writeQueryResult(await query(sql, params), format, take, { ...source, ...options });
  }
  if (asOf !== undefined) return await writeTable(query, subject.table, format, take, options);
  let attempts = 0;
  return await database.transaction((tx) => {
    // The transaction cannot be retried, because part of the output has already been written.
    if (++attempts > 1) {
      throw new TabularError(
        `Cannot finish exporting ${subject.table}: the read transaction was lost; run the export again`,
      );
    }
    return writeTable(
      (sql, params) => tx.query<SqlRowArray>(sql, params, call),
      subject.table,
      format,
      take,
      options,
    );
  }, { timeoutMs: TRANSACTION_MS_MAX, ...(signal === undefined ? {} : { signal }) });
}

async function writeQueryResult(
  { columns, rows }: QueryResult,
  format: ExportFormat,
  take: (text: string) => Promise<void> | void,
  options: ExportOptions,
): Promise<ExportResult> {
  const writer = rowWriter(format, columns, options);
  await take(writer.begin() + writer.rows(rows) + writer.end());
  options.onRows?.(rows.length);
  const notes = new ExportNotes(format, columns, options);
  notes.add(rows);
  return { rows: rows.length, notes: notes.list() };
}

async function writeTable(
  run: Run,
  table: string,
  format: ExportFormat,
  take: (text: string) => Promise<void> | void,
  options: ExportOptions,
): Promise<ExportResult> {
  const { columns: [first, ...others], keys } = await readKeys(run, table);
  if (first === undefined) throw new TabularError(`Cannot export ${table}: there is no such table`);
  const names = [first, ...others];
  const from = `FROM ${quoteName(table)}`;
  // A view has no key to paginate by, so its rows must fit in one response.
  if (keys.length === 0) {
    return await writeQueryResult(await run(`SELECT * ${from}`, []), format, take, { table, ...options });
  }
  const writing = { table, ...options, definition: await describeTable(run, table) };
  const writer = rowWriter(format, names, writing);
  const notes = new ExportNotes(format, names, writing);
  await take(writer.begin());
  const keyList = keys.join(", ");
  const select = `SELECT ${keyList}, ${names.map(quoteName).join(", ")} ${from}`;
  const after = `WHERE (${keyList}) > (${keys.map(() => "?").join(", ")})`;
  let last: readonly SqlValue[] | undefined;
  let [count, size] = [0, FIRST_PAGE_ROWS];
  for (;;) {
    options.signal?.throwIfAborted();
    const sql = `${select} ${last === undefined ? "" : after} ORDER BY ${keyList} LIMIT ${size}`;
    const rows = await run(sql, last ?? []).then((response) => response.rows, (error) => {
      // If the rows are too large, retry with a smaller page.
      if (size === 1 || !isWalraftError(error, "result_too_large")) throw error;
      return undefined;
    });
    if (rows === undefined) size = Math.ceil(size / 8);
    else {
      const values = rows.map((row) => row.slice(keys.length));
      notes.add(values);
      const text = writer.rows(values);
      await take(text);
      count += rows.length;
      options.onRows?.(count);
      last = rows.at(-1)?.slice(0, keys.length) ?? last;
      if (rows.length < size) break;
      size = Math.min(PAGE_ROWS_MAX, Math.ceil(size * PAGE_CHARACTERS / text.length));
    }
  }
  await take(writer.end());
  return { rows: count, notes: notes.list() };
}

/**
 * Returns a table's columns and its pagination key: the rowid if available, otherwise the primary key. A view
 * has no key.
 */
async function readKeys(run: Run, table: string): Promise<{ columns: string[]; keys: string[] }> {
  const { rows } = await run(
    `SELECT x.name, x.pk, l.wr, l.type FROM pragma_table_list AS l JOIN pragma_table_xinfo(l.name) AS x
     WHERE l.schema = 'main' AND l.name = ?1 COLLATE NOCASE AND x.hidden <> 1 ORDER BY x.cid`,
    [table],
  );
  const columns = rows.map(([name]) => String(name));
  const taken = new Set(columns.map((name) => name.toLowerCase()));
  const rowid = ["rowid", "_rowid_", "oid"].find((name) => !taken.has(name));
  if (rows[0]?.[3] === "view") return { columns, keys: [] };
  if (!rows[0]?.[2] && rowid !== undefined) return { columns, keys: [rowid] };
  const keys = rows.filter(([, position]) => Number(position) > 0).sort((a, b) =>
    Number(a[1]) - Number(b[1])
  );
  return { columns, keys: keys.map(([name]) => quoteName(String(name))) };
}
