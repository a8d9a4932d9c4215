/**
 * Options that no longer exist. Unknown flags and config keys are rejected anyway, so for them this table only
 * adds the replacement. Unknown variables are ignored, because other programs also set `WALRAFT_*` names, so
 * a removed variable would be ignored silently without its row. Remove after 0.14.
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

/** Throws UsageError if `name` is a removed option. `origin` names the flag, variable or config key. */
export function rejectRemovedOption(name: string, origin: string): void {
  const removed = REMOVED_OPTIONS.get(name);
  if (removed === undefined) return;
  throw new UsageError(`Cannot use ${origin}: the option no longer exists; ${removed.advice}`);
}

/** Throws UsageError if the environment sets a removed option of this command. An empty variable is unset. */
export function rejectRemovedVariables(
  command: string,
  environment: Readonly<Record<string, string | undefined>>,
): void {
  for (const [name, { commands }] of REMOVED_OPTIONS) {
    const variable = environmentName(name);
    if (commands.includes(command) && environment[variable]) rejectRemovedOption(name, variable);
  }
}
