/** Implements `walraft export`, which writes a consistent snapshot of any size as text. */
import { type Client, type Database, isWalraftError } from "../../client/mod.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { ExportNotes } from "../../tabular/export_notes.ts";
import type { TargetTable } from "../../tabular/tabular_types.ts";
import { describeTable } from "../../tabular/target_table.ts";
import { exportRows } from "../../tabular/export_rows.ts";
import { rowWriter } from "../../tabular/row_writer.ts";
import { ProgressBar } from "../terminal/progress_bar.ts";
import { isStandardOutput, saveText, targetName } from "../backup/save_database.ts";
import { type CommandContext, EXIT } from "../command.ts";
import type { ClientContext, ConnectionOptions } from "../connection/client_command.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { visible } from "../../common/visible_text.ts";
import { dumpDatabase } from "./dump_database.ts";
import type { ExportOptions as OwnOptions } from "./export.ts";
import { type ChunkedResult, readResult } from "./result_chunks.ts";
import { Spool } from "./spool.ts";
import { withCopy } from "./with_copy.ts";

type ExportOptions = OwnOptions & Pick<ConnectionOptions, "timeoutMs">;

interface WritingOptions extends ExportOptions {
  readonly definition: TargetTable | undefined;
  /** Receives the notes about values that the format does not preserve. */
  readonly onNotes: (notes: readonly string[]) => void;
}

/** Runs the export. A file is written atomically, and any failure throws. */
export async function runExport(options: ExportOptions, context: ClientContext): Promise<number> {
  const { output } = context;
  let notes: readonly string[] = [];
  const definition = await readDefinition(context.client.database(options.database), options, context.signal);
  const writing: WritingOptions = { ...options, definition, onNotes: (found) => notes = found };
  const bytes = await writeExport(context.client, writing, context);
  for (const note of notes) output.stderr(`Note: ${visible(note)}\n`);
  if (!isStandardOutput(options.file)) output.stderr(`${targetName(options.file)}: ${formatBytes(bytes)}\n`);
  return EXIT.ok;
}

/** Returns the table's definition, or undefined for a query, a view or a whole database. */
async function readDefinition(
  database: Database,
  { table, asOf, level, timeoutMs }: ExportOptions,
  signal: AbortSignal,
): Promise<TargetTable | undefined> {
  if (table === undefined) return undefined;
  const call = { rows: "arrays", ...(asOf === undefined ? { level } : { asOf }), timeoutMs, signal } as const;
  const found = await describeTable((sql, params) => database.query(sql, params, call), table);
  return found?.isView ? undefined : found;
}

/**
 * To export one table, the command copies the whole database if it is no larger than this. For a larger
 * database, the command fetches the table's rows in pages, and must finish within ten minutes.
 */
const COPIED_BYTES_MAX = 1024 * 1024 * 1024;

async function writeExport(
  client: Client,
  options: WritingOptions,
  { output, signal }: CommandContext,
): Promise<number> {
  const { file, replace, query, table } = options;
  const database = client.database(options.database);
  const sql = query ?? (table === undefined ? undefined : `SELECT * FROM ${quoteName(table)}`);
  if (sql !== undefined) {
    using spool = new Spool();
    if (await spoolResult(database, sql, spool, options, signal)) {
      const text = untilAborted(toText(readResult(spool.chunks()), options), signal);
      return await saveText(file, text, replace, output);
    }
  }
  const { level, asOf, timeoutMs } = options;
  if (table !== undefined && level !== "stale") {
    const { bytes = 0 } = await client.describeDatabase(options.database, { timeoutMs, signal });
    if (bytes > COPIED_BYTES_MAX) {
      return await saveText(file, tablePages(database, table, options, signal), replace, output);
    }
  }
  using bar = new ProgressBar(output, "copying", undefined);
  const pointInTime = asOf === undefined ? {} : { asOf };
  const copying = { level, timeoutMs, signal, onBytes: (bytes: number) => bar.update(bytes), ...pointInTime };
  return await withCopy(database, copying, async (copy) => {
    bar.end();
    const text = sql === undefined ? dumpDatabase(copy) : toText(copy.query(sql), options);
    return await saveText(file, untilAborted(text, signal), replace, output);
  });
}

/**
 * Runs the query on the cluster and receives the whole response before any output is written. A failed attempt
 * can therefore be retried, and a slow reader of the output cannot cause a timeout.
 * @returns false if the result is too large for one response
 */
async function spoolResult(
  database: Database,
  sql: string,
  spool: Spool,
  { asOf, level, timeoutMs }: ExportOptions,
  signal: AbortSignal,
): Promise<boolean> {
  const pointInTime = asOf === undefined ? { level } : { asOf };
  const openSink = () => {
    spool.clear();
    return (chunk: Uint8Array) => spool.add(chunk);
  };
  try {
    await database.queryInto(sql, openSink, { ...pointInTime, timeoutMs, signal });
    return true;
  } catch (error) {
    if (isWalraftError(error, "result_too_large")) return false;
    throw error;
  }
}

/** Streams a table as text. The next page is fetched only when the consumer is ready for it. */
export async function* tablePages(
  database: Database,
  table: string,
  { format, header, delimiter, spreadsheet, asOf, onNotes }:
    & OwnOptions
    & Partial<Pick<WritingOptions, "onNotes">>,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const { readable, writable } = new TransformStream<string, string>();
  const writer = writable.getWriter();
  const pointInTime = asOf === undefined ? {} : { asOf };
  const writing = { header, delimiter, guardsFormulas: spreadsheet, table, signal, ...pointInTime };
  const done = exportRows(database, { table }, format, (text) => writer.write(text), writing).then(
    ({ notes }) => {
      onNotes?.(notes);
      return writer.close();
    },
    (error) => writer.abort(error),
  );
  yield* readable;
  await done;
}

async function* untilAborted(chunks: Iterable<string>, signal: AbortSignal): AsyncGenerator<string> {
  for (const chunk of chunks) {
    signal.throwIfAborted();
    yield chunk;
  }
}

function* toText({ columns, rows: chunks }: ChunkedResult, options: WritingOptions): Generator<string> {
  const { format, header, delimiter, spreadsheet, table = "result", definition } = options;
  const writing = { header, delimiter, guardsFormulas: spreadsheet, table, definition };
  const writer = rowWriter(format, columns, writing);
  const notes = new ExportNotes(format, columns, writing);
  yield writer.begin();
  for (const rows of chunks) {
    notes.add(rows);
    yield writer.rows(rows);
  }
  yield writer.end();
  options.onNotes(notes.list());
}
