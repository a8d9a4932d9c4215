import type { ExportFormat } from "../../tabular/row_writer.ts";
import { readState, replaceOption, STATE, type StateOptions } from "../backup/file_options.ts";
import { clientCommand } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";
import { UsageError } from "../../common/usage_error.ts";

export interface ExportOptions extends StateOptions {
  readonly database: string;
  /** The output file, or `-` for standard output. */
  readonly file: string;
  /** If neither `table` nor `query` is set, the whole database is exported. */
  readonly table: string | undefined;
  readonly query: string | undefined;
  readonly format: ExportFormat;
  readonly replace: boolean;
  readonly header: boolean;
  readonly delimiter: string;
  /** Whether to escape text that a spreadsheet would run as a formula. */
  readonly spreadsheet: boolean;
}

const FORMATS = ["csv", "json", "ndjson", "sql"] as const satisfies readonly ExportFormat[];

export const EXPORT = clientCommand({
  name: "export",
  summary: "export a table, a query or a database as CSV, JSON or SQL",
  args: [
    DATABASE_ARGUMENT,
    { name: "[file]", help: "file to write (default: standard output)" },
  ],
  options: [
    { kind: "text", name: "table", value: "NAME", help: "export this table or view" },
    { kind: "text", name: "query", value: "SQL", help: "export the result of this query" },
    {
      kind: "text",
      name: "format",
      value: "FORMAT",
      choices: FORMATS,
      defaultText: "from the file extension, otherwise csv; sql for a whole database",
      help: "output format",
    },
    ...STATE,
    replaceOption("overwrite an existing file"),
    {
      kind: "text",
      name: "header",
      value: "BOOLEAN",
      choices: ["true", "false"],
      default: "true",
      help: "whether to write column names on the first line of CSV",
    },
    {
      kind: "text",
      name: "delimiter",
      value: "CHARACTER",
      default: ",",
      help: "CSV delimiter; use tab for a tab, which is automatic for a .tsv file",
    },
    {
      kind: "boolean",
      name: "spreadsheet",
      default: false,
      help: "write CSV for Excel, with a byte order mark and a ' before text that would run as a formula",
    },
  ],
  examples: [
    "walraft export shop people.csv --table person",
    'walraft export shop --query "SELECT city, count(*) AS people FROM person GROUP BY city" --format json',
    "walraft export shop shop.sql",
  ],
  notes:
    `The export is a consistent snapshot, whatever its size. If the rows do not fit in one response (64 MiB), the
database is first copied to a temporary file.

SQL output preserves every value exactly, and both sqlite3 and walraft load can read it. In CSV, an empty cell
is NULL, "" is an empty string, a blob is written as x'00ff', and infinity as Inf. CSV cannot represent a value
whose type differs from its column's, such as a blob in a TEXT column. A note names each column that walraft
load would not read back unchanged.`,
  read({ file = "-", ...given }, reader): ExportOptions {
    const { database, table, query } = given;
    if (table !== undefined && query !== undefined) {
      throw new UsageError("Cannot combine --table with --query; choose one");
    }
    const isWhole = table === undefined && query === undefined;
    const byName = /\.jsonl$/i.test(file)
      ? "ndjson"
      : FORMATS.find((format) => file.toLowerCase().endsWith(`.${format}`));
    if (given.format === undefined) rejectOtherFile(file, database);
    const format = given.format ?? byName ?? (isWhole ? "sql" : "csv");
    if (isWhole && format !== "sql") {
      throw new UsageError(
        `Cannot export a whole database as ${format}: specify --table or --query, or use --format sql`,
      );
    }
    const isTsv = /\.(?:tsv|tab)$/i.test(file) && reader.source("delimiter") === "default";
    const delimiter = isTsv ? "\t" : given.delimiter.replace(/^(?:tab|\\t)$/, "\t");
    if (delimiter.length !== 1) {
      throw new UsageError(`Cannot use "${delimiter}" for --delimiter: it must be one character`);
    }
    const header = given.header === "true";
    return { ...given, ...readState(given, reader), file, format, header, delimiter };
  },
  endsWithReader: true,
  run: async (options, context) => await (await import("./write_export.ts")).runExport(options, context),
});

/** Throws UsageError if the file extension implies a format that `export` cannot write. */
function rejectOtherFile(file: string, database: string): void {
  const [, stem = "", end = ""] = /([^/]*)\.(\w+)$/.exec(file) ?? [];
  if (/^(?:xlsx?|xlsm|ods|numbers)$/i.test(end)) {
    throw new UsageError(`Cannot write a workbook; export to ${stem}.csv with --spreadsheet instead`);
  }
  if (/^(?:db3?|sqlite3?)$/i.test(end)) {
    throw new UsageError(`Cannot export a SQLite file; use walraft backup ${database} ${file} instead`);
  }
}
