import { UsageError } from "../../common/usage_error.ts";
import { clientCommand } from "../connection/client_command.ts";
import { checkEncoding, ENCODING } from "../options/encoding_option.ts";
import { OUTPUT_MODES, type OutputMode } from "./output_modes.ts";

export const SHELL_LEVELS = ["linearizable", "index", "stale"] as const;
export type ShellLevel = typeof SHELL_LEVELS[number];

export interface ShellOptions {
  /** The `-c` commands, run in order. If there are none, the shell reads standard input. */
  readonly command: readonly string[];
  readonly database: string;
  /** The names and patterns of `--databases`. If there are any, `command` is one query. */
  readonly databases: readonly string[];
  readonly mode: OutputMode;
  readonly level: ShellLevel;
  /** Whether the user chose the level. */
  readonly hasLevel: boolean;
  readonly guard: boolean;
  readonly dryRun: boolean;
  /** The history file. If undefined, the default path is used. */
  readonly history: string | undefined;
  readonly encoding?: string | undefined;
}

export const SHELL = clientCommand({
  name: "shell",
  summary: "run SQL interactively or from a script",
  args: [{ name: "[database]", help: "database to open" }],
  options: [
    {
      kind: "texts",
      name: "command",
      short: "c",
      value: "SQL",
      help: "run this SQL or dot command and exit; repeatable, within one session",
    },
    { kind: "text", name: "database", value: "NAME", default: "main", help: "same as the database argument" },
    {
      kind: "list",
      name: "databases",
      value: "NAME",
      help: "run one -c query in each of these databases, given as names or patterns such as 'customer-*'",
    },
    {
      kind: "text",
      name: "mode",
      value: "MODE",
      default: "table",
      choices: OUTPUT_MODES,
      help: "output format; spreadsheet is CSV with formulas escaped",
    },
    {
      kind: "text",
      name: "level",
      value: "LEVEL",
      default: "linearizable",
      choices: SHELL_LEVELS,
      help: "read consistency",
    },
    {
      kind: "boolean",
      name: "guard",
      default: false,
      help: "reject UPDATE and DELETE without a WHERE clause",
    },
    {
      kind: "boolean",
      name: "dry-run",
      default: false,
      help: "show how many rows would change in each table, without changing them",
    },
    {
      kind: "text",
      name: "history",
      value: "FILE",
      defaultText: "walraft/history in the user's cache directory",
      help: "history file",
    },
    { ...ENCODING, help: "encoding of piped input, .read and .import, such as windows-1252" },
  ],
  examples: [
    "walraft shell shop",
    'walraft shell --url http://127.0.0.1:4002 --mode csv -c "SELECT * FROM note"',
    `walraft shell --databases 'customer-*' -c "SELECT count(*) FROM note"`,
  ],
  notes:
    `Type .help in the shell to list its commands. On a terminal, BEGIN starts an interactive transaction. In a script
or dry run, statements between BEGIN and COMMIT are buffered and sent as one transaction.
With -c or piped input, the first failing statement stops the shell with exit code 1.
With --databases, ORDER BY, LIMIT and aggregates apply to each database separately. A cluster's databases are read at
one log index, unless you set --level. If a database fails, the others continue and the exit code is 1.`,
  read(given, reader): ShellOptions {
    checkEncoding(given.encoding);
    // WALRAFT_DATABASES and the config file's list are meant for migrate and deploy.
    const databases = reader.source("databases") === "flag" ? given.databases : [];
    if (databases.length > 0) {
      if (reader.words.database !== undefined || reader.source("database") === "flag") {
        throw new UsageError("Cannot use --databases with a single database; add its name to the list");
      }
      if (given.command.length !== 1 || given.command[0]!.trimStart().startsWith(".") || given.dryRun) {
        throw new UsageError("Cannot use --databases without exactly one query in -c, or with --dry-run");
      }
    }
    return { ...given, databases, hasLevel: reader.source("level") !== "default" };
  },
  endsWithReader: true,
  run: async (options, context) =>
    options.databases.length > 0
      ? await (await import("./query_databases.ts")).queryDatabases(options, context)
      : await (await import("./run_shell.ts")).runShell(options, context),
});
