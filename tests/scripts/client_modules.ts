/** The client-side code that runs scripts. It comes from this source tree or from a release's. */
import { runCommandLine } from "../../net/cli/command_line.ts";
import { ShellSession } from "../../net/cli/shell/shell_session.ts";
import { Client } from "../../net/client/client.ts";
import { WalraftDialect } from "../../net/client/orm/kysely.ts";
import { local, procedures } from "../../net/client/procedures/mod.ts";
import { moreFacts } from "../../net/client/procedures/more_facts.ts";
import { ScriptConnection } from "../../net/client/scripts/script_runner.ts";
import { runScript } from "../../net/console/sql/run_script.ts";
import { statementsIn } from "../../net/console/sql/script.ts";

export interface ClientModules {
  readonly Client: typeof Client;
  readonly ScriptConnection: typeof ScriptConnection;
  readonly ShellSession: typeof ShellSession;
  readonly WalraftDialect: typeof WalraftDialect;
  readonly local: typeof local;
  readonly moreFacts: typeof moreFacts;
  readonly procedures: typeof procedures;
  readonly runCommandLine: typeof runCommandLine;
  readonly runScript: typeof runScript;
  readonly statementsIn: typeof statementsIn;
}

export const PRESENT_MODULES: ClientModules = {
  Client,
  ScriptConnection,
  ShellSession,
  WalraftDialect,
  local,
  moreFacts,
  procedures,
  runCommandLine,
  runScript,
  statementsIn,
};

/** Where a release has these modules. If one of them moves, a later release needs its new path here. */
const RELEASED_PATHS: readonly string[] = [
  "cli/command_line.ts",
  "cli/shell/shell_session.ts",
  "client/mod.ts",
  "client/orm/kysely.ts",
  "client/procedures/mod.ts",
  "client/procedures/more_facts.ts",
  "client/scripts/script_runner.ts",
  "console/sql/run_script.ts",
  "console/sql/script.ts",
];

/**
 * The modules load with this project's packages.
 * @param directory the source tree of release 0.6.0 or later
 */
export async function releasedModules(directory: string): Promise<ClientModules> {
  const modules = await Promise.all(RELEASED_PATHS.map((path) => import(`${directory}/net/${path}`)));
  return Object.assign({}, ...modules);
}
