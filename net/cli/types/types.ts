import type { Database } from "../../client/mod.ts";
import { UsageError } from "../../common/usage_error.ts";
import { EXIT } from "../command.ts";
import { clientCommand } from "../connection/client_command.ts";
import { generateTypes, isCurrent, saveTypes } from "./types_file.ts";

/** The options that `walraft dev` shares. */
export const TYPE_OPTIONS = [
  {
    kind: "text",
    name: "queries",
    value: "PATH",
    help: ".sql file or directory of named queries to generate functions for",
  },
  {
    kind: "text",
    name: "overrides",
    value: "FILE",
    help: 'file of "-- @column TABLE.COLUMN: TYPE" lines that replace column types',
  },
  {
    kind: "text",
    name: "integers",
    value: "TYPE",
    default: "number",
    choices: ["number", "bigint"],
    help: "type for integer columns; match the client's integers option",
  },
  {
    kind: "boolean",
    name: "unions",
    default: false,
    help: "generate union types from CHECK (column IN (…)) constraints",
  },
  { kind: "boolean", name: "kysely", default: false, help: "also generate Kysely's table map, named DB" },
] as const;

export const TYPES = clientCommand({
  name: "types",
  summary: "generate TypeScript types from a schema and its queries",
  args: [{ name: "<database>", help: "database name; optional with --migrations" }],
  options: [
    ...TYPE_OPTIONS,
    {
      kind: "text",
      name: "migrations",
      value: "DIR",
      help: "take the schema from these migrations instead of a server",
    },
    { kind: "text", name: "output", value: "FILE", defaultText: "standard output", help: "file to write" },
    {
      kind: "boolean",
      name: "check",
      default: false,
      help: "write nothing, and fail if the --output file is out of date",
    },
  ],
  examples: [
    "walraft types shop > shop_schema.ts",
    "walraft types --migrations migrations --queries queries.sql --output db.ts",
  ],
  notes:
    `Each table gets a row type. Each query that follows a line such as "-- name: openTasks" gets a function with typed
parameters and rows: db.query(openTasks({ owner })). Queries are compiled, but never run. After an error, the --output
file is unchanged. --migrations, --output and --check are read only from the command line.`,
  endsWithReader: true,
  optionalDatabaseWith: "migrations",
  read(given, reader) {
    // A variable or a config file may set these options for other commands.
    const flag = <Name extends "migrations" | "output" | "check">(
      name: Name,
    ): typeof given[Name] | undefined => reader.source(name) === "flag" ? given[name] : undefined;
    if (flag("check") && flag("output") === undefined) {
      throw new UsageError("Cannot use --check without a file to check: add --output FILE");
    }
    return { ...given, migrations: flag("migrations"), output: flag("output"), check: flag("check") };
  },
  async run(options, context) {
    const { client, output, signal } = context;
    const { database, migrations, output: path, check } = options;
    const generate = (db: Database): Promise<string> =>
      generateTypes(db, options, signal, (note) => output.stderr(`${note}\n`));
    const text = migrations === undefined
      ? await generate(client.database(database))
      : await (await import("./temporary_node.ts")).withMigratedDatabase(
        migrations,
        database,
        context,
        generate,
      );
    if (path === undefined) output.stdout(text);
    else if (check && !await isCurrent(path, text)) {
      throw new Error(`${path} is out of date; run this command without --check`);
    } else {
      const hasChanged = await saveTypes(path, text, "--output");
      output.stdout(hasChanged ? `wrote ${path}\n` : `${path} is up to date\n`);
    }
    return EXIT.ok;
  },
});
