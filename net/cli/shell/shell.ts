import { clientCommand } from "../connection/client_command.ts";
import { isBareHost, URL_ARGUMENT } from "../connection/url_argument.ts";
import { OUTPUT_MODES, type OutputMode } from "./result_format.ts";

export const SHELL_LEVELS = ["linearizable", "index", "stale"] as const;
export type ShellLevel = typeof SHELL_LEVELS[number];

export interface ShellOptions {
  /** The `-c` commands, run in order. If there are none, the shell reads standard input. */
  readonly command: readonly string[];
  readonly database: string;
  readonly mode: OutputMode;
  readonly level: ShellLevel;
  readonly guard: boolean;
  readonly dryRun: boolean;
  /** The history file. Undefined selects the default path. */
  readonly history: string | undefined;
  /** The only argument, if it was treated as a host although the user may have meant a database. */
  readonly assumedHost?: string | undefined;
}

export const SHELL = clientCommand({
  name: "shell",
  summary: "run SQL, interactively or from standard input",
  args: [URL_ARGUMENT, { name: "[database]", help: "the same as --database" }],
  options: [
    {
      kind: "texts",
      name: "command",
      short: "c",
      value: "SQL",
      help: "run this and end; several run in their order, in one session",
    },
    { kind: "text", name: "database", value: "NAME", default: "main", help: "database to work on" },
    {
      kind: "text",
      name: "mode",
      value: "MODE",
      default: "table",
      choices: OUTPUT_MODES,
      help: "form of results; spreadsheet is csv with a ' before text that would become a formula",
    },
    {
      kind: "text",
      name: "level",
      value: "LEVEL",
      default: "linearizable",
      choices: SHELL_LEVELS,
      help: "level of reads",
    },
    {
      kind: "boolean",
      name: "guard",
      default: false,
      help: "refuse UPDATE and DELETE without a WHERE",
    },
    {
      kind: "boolean",
      name: "dry-run",
      default: false,
      help: "change nothing, and show how many rows of which tables would change",
    },
    {
      kind: "text",
      name: "history",
      value: "FILE",
      defaultText: "walraft/history in the cache folder of the user",
      help: "file of the lines typed before",
    },
  ],
  notes:
    `Type .help in the shell for its commands. BEGIN … COMMIT gathers statements and sends them as one transaction.
With -c or piped input the first failing statement ends the shell with exit code 1.`,
  prefersHost: true,
  read: (given, { words: { url, database } }): ShellOptions => ({
    ...given,
    assumedHost: database === undefined && isBareHost(url) ? url : undefined,
  }),
  endsWithReader: true,
  run: async (options, context) => await (await import("./run_shell.ts")).runShell(options, context),
});
