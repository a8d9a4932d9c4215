import type { ReadOptions } from "../../tabular/tabular_types.ts";
import { clientCommand, UPLOAD } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT } from "../positional_arguments.ts";
import { READ_OPTIONS, toReadOptions } from "./tables/table_options.ts";
import { KEEP_COPY, replaceOption } from "../backup/file_options.ts";

export interface LoadOptions {
  readonly database: string;
  readonly file: string;
  /** Whether to replace a database that already has tables. */
  readonly replace: boolean;
  readonly keepCopy?: boolean;
  readonly batchStatements: number;
  /** The target table for CSV and JSON files. Defaults to the file name. */
  readonly table?: string | undefined;
  readonly read?: ReadOptions;
}

export const LOAD = clientCommand({
  name: "load",
  summary: "import a SQLite database, a SQL script, or a CSV or JSON file",
  args: [
    DATABASE_ARGUMENT,
    {
      name: "<file>",
      help: "file to load, or - for standard input; the format is detected from the content",
    },
  ],
  options: [
    replaceOption("replace the existing database or, for CSV and JSON, the table's rows"),
    KEEP_COPY,
    {
      kind: "integer",
      name: "batch-statements",
      value: "COUNT",
      default: 1_000,
      min: 1,
      max: 100_000,
      help: "statements per batch",
    },
    {
      kind: "text",
      name: "table",
      value: "NAME",
      defaultText: "the file name",
      help: "table to load a CSV or JSON file into",
    },
    ...READ_OPTIONS,
  ],
  examples: [
    "walraft load shop shop.db",
    "walraft load shop people.csv",
    "zcat prices.csv.gz | walraft load shop - --table price --decimal ,",
  ],
  notes:
    `A CSV or JSON file is loaded into one table, atomically. A new table gets column types that fit every row, and
the types are shown first. For an existing table, columns are matched by name. If the file is ambiguous (is
01/02/2024 in January or February?), the command asks on a terminal, and otherwise fails and names the option
to set. With --replace, rows of other tables that refer to keys in the file are kept.

A SQLite file is loaded atomically. Replacing a database that has tables requires --replace. If the source has
no tables, a copy of the database is kept. A dump that ends in ROLLBACK replaces nothing.

A SQL script for a new or empty database runs locally, and the result is uploaded atomically. If the database
has tables, the script is sent in batches, each of which is atomic. A transaction can span several batches.
Foreign keys are checked at the end of each batch, unless the script sets PRAGMA foreign_keys=OFF. If a batch
fails, earlier batches stay committed and the error names the line.`,
  timeout: UPLOAD,
  read: (given, reader): LoadOptions => ({ ...given, read: toReadOptions(reader.valuesOf(READ_OPTIONS)) }),
  run: async (options, context) => await (await import("./load_file.ts")).runLoad(options, context),
});
