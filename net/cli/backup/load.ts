import type { ReadOptions } from "../../client/tabular/tabular_types.ts";
import { clientCommand, UPLOAD } from "../connection/client_command.ts";
import { DATABASE_ARGUMENT, URL_ARGUMENT } from "../connection/url_argument.ts";
import { READ_OPTIONS, toReadOptions } from "../tables/table_options.ts";
import { replaceOption } from "./file_options.ts";

export interface LoadOptions {
  readonly database: string;
  readonly file: string;
  /** Whether to replace a database that already has tables. */
  readonly replace: boolean;
  readonly batchStatements: number;
  /** The target table for CSV and JSON files. Defaults to the file name. */
  readonly table?: string | undefined;
  readonly read?: ReadOptions;
}

export const LOAD = clientCommand({
  name: "load",
  summary: "load a SQLite database, a SQL script, or the rows of a CSV or JSON file",
  args: [
    URL_ARGUMENT,
    DATABASE_ARGUMENT,
    {
      name: "<file>",
      help:
        "SQLite database, SQL script, or rows as CSV or JSON (told apart by content); - for standard input",
    },
  ],
  options: [
    replaceOption("replace the tables that the database has; with rows, those of their table"),
    {
      kind: "integer",
      name: "batch-statements",
      value: "COUNT",
      default: 1_000,
      min: 1,
      max: 100_000,
      help: "statements of one batch",
    },
    {
      kind: "text",
      name: "table",
      value: "NAME",
      defaultText: "the name of the file",
      help: "the file has rows, such as CSV: the table they go into",
    },
    ...READ_OPTIONS,
  ],
  notes:
    `Rows of a CSV or JSON file go into one table, all or none of them. It is made with types that fit all rows, which are
shown first; where the table exists, columns are matched by name. What the file does not tell, such as whether
01/02/2024 is in January, is asked in a terminal; elsewhere the command names the option that decides, and ends.

  walraft load shop people.csv
  zcat prices.csv.gz | walraft load shop - --table price --decimal ,

A database file becomes the database in one atomic step; a database that has tables is replaced with --replace only.
A script for a database that does not exist or has no tables is run here in a private native SQLite file, which is then
uploaded in one atomic step. For a database with tables the script is sent in batches, each of which is atomic: BEGIN,
COMMIT, END, SAVEPOINT and RELEASE are dropped, and ROLLBACK is refused. Each batch checks foreign keys at its end,
unless the script says PRAGMA foreign_keys=OFF. When a batch fails, the batches before it stay, and the line is named.`,
  timeout: UPLOAD,
  read: (given, reader): LoadOptions => ({ ...given, read: toReadOptions(reader.valuesOf(READ_OPTIONS)) }),
  run: async (options, context) => await (await import("./load_file.ts")).runLoad(options, context),
});
