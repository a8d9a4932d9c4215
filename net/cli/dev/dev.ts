import { DATABASE_NAME_PATTERN } from "../../../core/base/limits.ts";
import { command } from "../command.ts";
import { NODE_TUNING, tuningFlags } from "../../options/node/node_options.ts";
import { SERVE_OPTIONS } from "../../options/node/read_serve_options.ts";
import type { OptionReader } from "../../options/option_reader.ts";
import { type OptionSpec, optionText } from "../../options/option_spec.ts";
import { CONFIG } from "../../options/shared_options.ts";
import { moduleNameOf } from "../procedures/deploy.ts";
import { TYPE_OPTIONS } from "../types/types.ts";
import type { TypeOptions } from "../types/types_file.ts";
import type { TokenFile } from "../../common/token_file.ts";
import { UsageError } from "../../common/usage_error.ts";

/** The files that `walraft dev` keeps in sync with a database. */
export interface ProjectFiles extends TypeOptions {
  readonly modules: readonly string[];
  readonly migrations: string | undefined;
  readonly types: string | undefined;
  readonly database: string;
}

export interface DevOptions extends ProjectFiles {
  /** Names and patterns of further databases to keep in sync. */
  readonly databases: readonly string[];
  /** The files of `--shared-module`, by database. */
  readonly shared: ReadonlyMap<string, readonly string[]>;
  readonly data: string;
  readonly reset: boolean;
  readonly logLevel: string;
  readonly token: string | undefined;
  readonly tokenFile?: TokenFile;
  /** The options to pass to `walraft serve`. */
  readonly flags: readonly string[];
}

const NETWORK: readonly OptionSpec[] = SERVE_OPTIONS.filter(({ name }) =>
  ["http", "raft", "advertise-http", "listen"].includes(name)
);
/** The node options that matter only with several nodes or in production, or that `dev` sets itself. */
const OMITTED =
  /^(?:cluster-secret|archive|fleet|election-|heartbeat-|lease-|checkpoint-|log-|cache-|readers|processes)/;

const OWN = [
  { kind: "text", name: "migrations", value: "DIR", help: "directory of .sql migrations to apply and watch" },
  {
    kind: "text",
    name: "types",
    value: "FILE",
    help: "file to keep updated with the schema's TypeScript types",
  },
  ...TYPE_OPTIONS,
  {
    kind: "text",
    name: "database",
    value: "NAME",
    default: "main",
    help: "database to migrate and deploy to",
  },
  {
    kind: "list",
    name: "databases",
    value: "NAME",
    help:
      "more databases, or patterns such as 'team-*' (command line only); without --database, the first name replaces main",
  },
  {
    kind: "list",
    name: "shared-module",
    value: "NAME=FILE",
    help:
      "module for a separate database that receives neither the other modules nor --migrations; repeatable",
  },
  {
    kind: "text",
    name: "data",
    value: "DIR",
    default: ".walraft",
    help: "directory for the development data",
  },
  { kind: "boolean", name: "reset", default: false, help: "drop the databases first, with all their data" },
  {
    kind: "text",
    name: "log-level",
    value: "LEVEL",
    default: "warn",
    choices: ["debug", "info", "warn", "error"],
    help: "minimum level of server log lines; procedure output is always printed",
  },
] as const satisfies readonly OptionSpec[];

export const DEV = command({
  name: "dev",
  summary: "run one node, and redeploy modules and migrations when they change",
  args: [{ name: "[modules...]", help: "TypeScript or JavaScript files that export procedures({ … })" }],
  options: [...OWN, ...NETWORK, ...NODE_TUNING.filter(({ name }) => !OMITTED.test(name)), CONFIG],
  examples: [
    "walraft dev board.ts --migrations migrations --queries queries.sql --types db.ts",
    "walraft dev board.ts mail.ts --database team --cors-origin http://localhost:5173",
    "walraft dev desk.ts --databases template 'team-*' --shared-module directory=people.ts",
  ],
  notes:
    `Whenever a migration, a query, a module or a file that it imports changes, the command applies new migrations,
deploys the modules and regenerates the types. If a step fails, it prints the error and waits for the next change. It
also prints the console.log output and the errors of all procedures, including timers, and why an end user's call was
rejected.

The command prints "ready URL" after the first pass. Signed tokens require an admin token, so if they are enabled
without --token, one is generated in DIR/admin-token. Ctrl-C or SIGTERM stops the node cleanly (exit code 0).`,
  endsBySignal: true,
  read(_given, reader): DevOptions {
    const modules = reader.allWords;
    const targets = databasesOf(reader);
    if (reader.source("queries") === "flag" && reader.valuesOf(OWN).types === undefined) {
      throw new UsageError("Cannot use --queries without a file for their functions: add --types FILE");
    }
    const shared = sharedModulesOf(reader, [targets.database, ...targets.databases]);
    for (const names of [modules, ...shared.values()].map((paths) => paths.map(moduleNameOf))) {
      const twice = names.find((name, at) => names.indexOf(name) !== at);
      if (twice === undefined) continue;
      throw new UsageError(`Cannot deploy two modules named ${twice}: rename one of the files`);
    }
    const network = reader.given.filter(({ spec }) => NETWORK.includes(spec));
    const flags = network.map((option) => `--${option.spec.name}=${optionText(option)}`);
    return {
      ...reader.valuesOf(OWN),
      ...targets,
      shared,
      ...reader.tokens(),
      modules,
      flags: [...flags, ...tuningFlags(reader)],
    };
  },
  run: async (options, context) => await (await import("./run_dev.ts")).runDev(options, context),
});

/** `database` receives each change first, and its schema determines the types. */
function databasesOf(reader: OptionReader): Pick<DevOptions, "database" | "databases"> {
  const { database, databases } = reader.valuesOf(OWN);
  if (database.includes("*")) {
    throw new UsageError(
      `Cannot use the pattern ${database} for ${reader.origin("database")}: use --databases`,
    );
  }
  // A config file or variable may list the databases for other commands, and --reset must not drop those.
  if (reader.source("databases") !== "flag") return { database, databases: [] };
  const isReplaced = reader.source("database") === "default";
  return { database: databases.find((name) => isReplaced && !name.includes("*")) ?? database, databases };
}

/** @param taken the databases that receive the other modules */
function sharedModulesOf(reader: OptionReader, taken: readonly string[]): DevOptions["shared"] {
  const shared = new Map<string, string[]>();
  for (const text of reader.valuesOf(OWN).sharedModule) {
    const [, database = "", path = ""] = /^(.*?)=(.+)$/.exec(text) ?? [];
    if (!DATABASE_NAME_PATTERN.test(database) || taken.includes(database)) {
      throw new UsageError(
        `Cannot use "${text}" for ${reader.origin("shared-module")}: ` +
          "specify a separate database and a file, as in directory=people.ts",
      );
    }
    shared.set(database, [...shared.get(database) ?? [], path]);
  }
  return shared;
}
