/**
 * Rejects the environment variables of options that no longer exist. Unknown flags and config keys are rejected
 * anyway, but unknown variables are ignored, because other programs also set `WALRAFT_*` names.
 */
import { UsageError } from "../common/usage_error.ts";
import { environmentName } from "./option_spec.ts";

interface RemovedOption {
  /** The commands that had the option. Other commands never read its variable. */
  readonly commands: readonly string[];
  readonly advice: string;
}

const NODE_COMMANDS = ["serve", "init", "service"];

const LIBSQL_ERRORS: RemovedOption = {
  commands: ["compat"],
  advice: "remove it, because libSQL clients always receive the libSQL server's errors",
};

export const REMOVED_OPTIONS: ReadonlyMap<string, RemovedOption> = new Map([
  ["wire", { commands: NODE_COMMANDS, advice: "use --listen dqlite=HOST:PORT" }],
  ["advertise-wire", { commands: NODE_COMMANDS, advice: "use --advertise dqlite=HOST:PORT" }],
  ["wire-insecure", { commands: NODE_COMMANDS, advice: "use --insecure dqlite" }],
  ["wire-port", { commands: ["cluster"], advice: "use --listen dqlite=127.0.0.1:PORT" }],
  ["allow-old-members", {
    commands: NODE_COMMANDS,
    advice: "remove it, because a node with a cluster secret always encrypts its traffic to other nodes",
  }],
  ["libsql-errors", LIBSQL_ERRORS],
  ["libsql-unique-code", LIBSQL_ERRORS],
  ["release", {
    commands: ["compat"],
    advice:
      "use --convert to leave an older release's settings, or --mysql-timestamps to declare local times",
  }],
  ["mysql-dialect", {
    commands: ["compat"],
    advice: "remove it, because MySQL clients always use MySQL's dialect",
  }],
  ["mysql-unmarked-tables", {
    commands: ["compat"],
    advice: "remove it; a database keeps the value that it has stored",
  }],
]);

/** Throws UsageError if the environment sets a removed option of this command. An empty variable is unset. */
export function rejectRemovedVariables(
  command: string,
  environment: Readonly<Record<string, string | undefined>>,
): void {
  for (const [name, { commands, advice }] of REMOVED_OPTIONS) {
    const variable = environmentName(name);
    if (commands.includes(command) && environment[variable]) {
      throw new UsageError(`Cannot use ${variable}: the option no longer exists; ${advice}`);
    }
  }
}
