/** Loads the rows of a file into one table, for `walraft load` and the shell's `.import`. */
import {
  type ImportDatabase,
  type ImportOptions,
  type ImportResult,
  importRows,
} from "../../../tabular/import_rows.ts";
import { type EncodingOption, previewText } from "../../../common/file_encoding.ts";
import { inspectFile, type RowObserver } from "../../../tabular/inspect_file.ts";
import { storedForm } from "../../../tabular/row_encoder.ts";
import { readTable } from "../../../tabular/target_table.ts";
import type { FileSource, Inspection, ReadOptions } from "../../../tabular/tabular_types.ts";
import { ProgressBar } from "../../terminal/progress_bar.ts";
import { openStream, readChunks } from "../../backup/file_stream.ts";
import { type Source, spool } from "../../backup/source.ts";
import type { CommandContext } from "../../command.ts";
import { alignTable } from "../../terminal/table_format.ts";
import { visible } from "../../../common/visible_text.ts";
import { askQuestions } from "./ask_questions.ts";
import { TableDraft } from "./table_draft.ts";

interface TableLoad {
  /** The target table. Defaults to the file name. */
  readonly table: string | undefined;
  readonly read: ReadOptions;
  /** Whether to replace the table's existing rows. */
  readonly replace: boolean;
  readonly timeoutMs: number;
  /**
   * Whether to behave like sqlite3's `.import`, which assumes that a CSV file for an existing table has no
   * header. The `read` options can override that assumption.
   */
  readonly isPositional?: boolean;
  /** Returns a writer that uploads a local SQLite file, or undefined if a file of this size is sent in batches. */
  readonly localWriter?: (bytes: number) => Promise<RowWriter | undefined>;
}

/** @param draftPath a SQLite file that already has the table and all its rows */
export type RowWriter = (
  table: string,
  file: FileSource,
  inspection: Inspection,
  options: ImportOptions,
  draftPath: string | undefined,
) => Promise<ImportResult>;

/**
 * Matches the extensions of files that contain rows. It includes spreadsheet extensions such as `.xls`,
 * because such files often contain CSV. A real spreadsheet file is rejected later, with advice.
 */
const EXTENSION = /\.(?:csv|tsv|tab|json|ndjson|jsonl|xlsx?|xlsm|ods)(?:\.gz)?$/i;
/** A `.txt` file may hold either a spreadsheet export or SQL. */
const EITHER = /\.txt$/i;
const SQL_START =
  /^(?:--|\/\*|;|(?:alter|analyze|begin|create|delete|drop|explain|insert|pragma|reindex|release|replace|rollback|savepoint|select|set|update|use|vacuum|values|with)\s|(?:begin|commit|end|vacuum)\s*;)/i;

/**
 * Whether a file contains rows rather than SQL.
 * @param header the file's first bytes
 */
export function isTableFile(name: string, header: Uint8Array, option?: EncodingOption): boolean {
  if (EXTENSION.test(name)) return true;
  const start = previewText(header, option).trimStart();
  return /^[[{]/.test(start) || (EITHER.test(name) && !SQL_START.test(start) && !start.startsWith("SQLite "));
}

/** Derives a table name from the file name, such as `people` from `people.csv.gz`. Throws for a pipe. */
function tableNameOf(source: Source): string {
  const name = source.path?.split("/").pop()?.replace(/\.gz$/i, "").replace(/\.[A-Za-z0-9]{1,6}$/, "") ?? "";
  const table = name.replace(/[^\p{L}\p{M}\p{N}_]+/gu, "_").replace(/^_+|_+$/g, "");
  if (table === "") throw new Error(`Cannot load ${source.name}: specify the table with --table NAME`);
  return table;
}

/** Inspects the file, prompts about anything ambiguous, and writes the rows atomically. */
export async function loadTable(
  database: ImportDatabase,
  source: Source,
  { read, table = read.key ?? tableNameOf(source), replace, timeoutMs, isPositional, localWriter }: TableLoad,
  context: Pick<CommandContext, "input" | "output" | "signal">,
): Promise<string> {
  return await withTableFile(source, async (file) => {
    const target = await readTable(database, table, context);
    const isQuiet = isPositional === true && target !== undefined;
    let options: ReadOptions = { ...(isQuiet ? { header: false } : {}), ...read, target };
    const isLocal = target === undefined && await localWriter?.(file.bytes ?? 0) !== undefined;
    using draft = isLocal ? new TableDraft(table) : undefined;
    let inspection = await inspect(file, options, draft, context);
    // Answering one question can raise another. The loop terminates because each answer sets a different
    // option, or another column's type.
    while (inspection.questions.length > 0) {
      options = await askQuestions(inspection.questions, source.name, context, options);
      inspection = await inspect(file, options, draft, context);
    }
    if (!isQuiet) context.output.stderr(describePlan(inspection, context.output.columns));
    report(context.output, [...inspection.notes, ...headerAdvice(inspection)]);
    // Choose the writer again, because another client may have created tables during the inspection.
    const write = await localWriter?.(file.bytes ?? 0);
    using bar = new ProgressBar(context.output, "writing", file.bytes);
    const importOptions: ImportOptions = {
      signal: context.signal,
      timeoutMs,
      replace,
      onProgress: ({ bytes }) => bar.update(bytes),
      beforeEnd: () => source.checkUnchanged(),
    };
    const result = write === undefined
      ? await importRows(database, table, file, inspection, importOptions)
      : await write(table, file, inspection, importOptions, draft?.path);
    bar.end();
    report(context.output, result.notes);
    return summaryOf(result, table);
  });
}

/** @param result its index is 0 if the rows are not committed yet */
function summaryOf({ rows, isAppended, index }: ImportResult, table: string): string {
  const summary = `${rows} ${rows === 1 ? "row" : "rows"} ${isAppended ? "into" : "as"} table ${table}`;
  return index === 0 ? summary : `${summary}, index ${index}`;
}

async function inspect(
  file: FileSource,
  read: ReadOptions,
  observer: RowObserver | undefined,
  { output, signal }: Pick<CommandContext, "output" | "signal">,
): Promise<Inspection> {
  using bar = new ProgressBar(output, "reading", file.bytes);
  return await inspectFile(file, read, { signal, observer, onBytes: (bytes) => bar.update(bytes) });
}

/**
 * Warns that the first row was assumed to be a header. If all columns are text, a header cannot be
 * distinguished from data.
 */
export function headerAdvice({ layout, columns, options }: Inspection): string[] {
  const isAssumed = layout.header && options.header === undefined && options.target === undefined &&
    columns.every(({ type }) => type === "text");
  return isAssumed
    ? [`row ${layout.skip + 1} is read as the column names; if it is data, use --header false`]
    : [];
}

function report(output: CommandContext["output"], notes: readonly string[]): void {
  for (const note of notes) output.stderr(`Note: ${visible(note)}\n`);
}

/** Formats a table of each column's inferred type, an example value, and the reason for the type. */
function describePlan({ columns }: Inspection, width: number | undefined): string {
  const rows = columns.map((column) => {
    const { name, type, examples: [example = ""], why } = column;
    return [name, type, storedForm(column, example), why].map(visible);
  });
  return alignTable(
    ["column", "type", "first value", "because"],
    rows,
    [false, false, false, false],
    width,
  );
}

/** Calls `use` with a file that can be read repeatedly. Piped input is spooled to a temporary file. */
async function withTableFile<T>(source: Source, use: (file: FileSource) => Promise<T>): Promise<T> {
  const { name, path, bytes } = source;
  if (path !== undefined) {
    return await use({ name, bytes, open: () => openStream(path) });
  }
  using file = await spool(source);
  const size = (await file.stat()).size;
  return await use({ name, bytes: size, open: () => ReadableStream.from(readChunks(file)) });
}
