/** Runs the node of `walraft dev` as a child process, and keeps its database in sync with the project. */
import { existsSync } from "node:fs";
import { readOptionFile } from "../../common/special_files.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { USED_NAMES_TABLE } from "../../../core/base/tables/first_use.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import { matchDatabases } from "../../client/database_patterns.ts";
import { type Client, type Database, isWalraftError } from "../../client/mod.ts";
import { randomSecret } from "../../common/secret_file.ts";
import { parseTokenFile } from "../../common/token_file.ts";
import { UsageError } from "../../common/usage_error.ts";
import { ChildNode } from "../cluster/child_node.ts";
import { nodeEnvironment } from "../cluster/cluster_plan.ts";
import { type CommandContext, EXIT } from "../command.ts";
import { openClient } from "../connection/client_command.ts";
import type { DevOptions } from "./dev.ts";
import { DevLog } from "./dev_log.ts";
import { Project } from "./project.ts";
import { watchProjects } from "./watch_project.ts";

const REQUEST_MS = 60_000;

export async function runDev(options: DevOptions, context: CommandContext): Promise<number> {
  const { output, signal } = context;
  const { data, flags } = options;
  createDataDirectory(data);
  const generated = options.token === undefined && flags.some((flag) => flag.startsWith("--jw"));
  const token = generated ? storedToken(`${data}/admin-token`) : options.token;
  const log = new DevLog(options.logLevel, output);
  // The node has its own subdirectory, so that WALRAFT_DATA can never select the data of a real node.
  const serve = ["serve", `--data=${data}/dev-node`, ...flags, "--log-level=debug", "--log-format=json"];
  const node = new ChildNode(
    [...context.selfCommand, ...serve, "--exit-with-parent=true"],
    nodeEnvironment(context.environment, { ...options, token, clusterSecrets: [] }),
    (line) => log.print(line),
  );
  const exited = new AbortController();
  const ended = node.ended.finally(() => exited.abort());
  const stop = AbortSignal.any([signal, exited.signal]);
  try {
    const url = await log.started(stop);
    if (generated) output.stdout(`admin token: ${data}/admin-token\n`);
    await develop(url, { ...options, token }, { ...context, signal: stop });
  } catch (error) {
    if (!stop.aborted) throw error;
  } finally {
    node.kill("SIGTERM");
    await ended;
  }
  const { code } = await ended;
  if (signal.aborted || code === EXIT.ok) return EXIT.ok;
  if (code === EXIT.usage) return code;
  throw new Error(`The node exited with ${node.exitReason}`);
}

async function develop(url: string, options: DevOptions, { output, signal }: CommandContext): Promise<void> {
  const { database, shared, token } = options;
  const connection = { urls: [url], token, timeoutMs: REQUEST_MS };
  const client = openClient(connection, output, { discover: false });
  const patterns = [database, ...options.databases, ...shared.keys()];
  const existing = async (): Promise<string[]> =>
    matchDatabases(await client.databases({ signal }), patterns).selected.map(({ name }) => name);
  for (const name of options.reset ? await existing() : []) {
    await reset(client, name, signal);
    output.stdout(`${name}: dropped\n`);
  }
  for (const name of patterns.filter((pattern) => !pattern.includes("*"))) {
    await client.createDatabase(name, { ifNotExists: true, signal });
  }
  const others = async (): Promise<Database[]> =>
    (await existing()).filter((name) => name !== database && !shared.has(name)).map((name) =>
      client.database(name)
    );
  const deps = { connection, output, signal };
  const projects = [new Project(options, { ...deps, db: client.database(database), others })];
  for (const [name, modules] of shared) {
    const files = { ...options, database: name, modules, migrations: undefined, types: undefined };
    projects.push(new Project(files, { ...deps, db: client.database(name) }));
  }
  const onReady = (): void => output.stdout(`ready ${url} (database ${database}, console ${url}/console/)\n`);
  await watchProjects(projects, onReady, signal);
}

/** Drops a database, and allows it to be created on first use again. */
async function reset(client: Client, name: string, signal: AbortSignal): Promise<void> {
  await client.dropDatabase(name, { signal });
  const sql = `DELETE FROM ${USED_NAMES_TABLE} WHERE name = ?`;
  await client.database(SETTINGS_DATABASE).execute(sql, [name], { signal }).catch((error) => {
    // The table does not exist if no module was ever deployed.
    if (!isWalraftError(error, "sql_error") && !isWalraftError(error, "database_not_found")) throw error;
  });
}

function createDataDirectory(path: string): void {
  if (existsSync(path)) return;
  Deno.mkdirSync(path, { recursive: true });
  Deno.writeTextFileSync(`${path}/.gitignore`, "*\n");
}

function storedToken(path: string): string {
  if (!existsSync(path)) {
    Deno.writeTextFileSync(path, `${randomSecret()}\n`, { mode: 0o600 });
  }
  try {
    return parseTokenFile(readOptionFile(path))[0]!;
  } catch (cause) {
    throw new UsageError(`Cannot use the admin token in ${path}: ${messageOf(cause)}`, { cause });
  }
}
