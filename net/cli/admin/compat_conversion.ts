/** Implements `walraft compat --convert`. */
import { callLimits } from "../../client/calls/call_limits.ts";
import { toNodeUrl } from "../../client/calls/topology.ts";
import { toNodeTimeoutMs } from "../../client/values/call_arguments.ts";
import { Client, isWalraftError } from "../../client/mod.ts";
import { visible } from "../../common/visible_text.ts";
import { EXIT } from "../command.ts";
import { type ClientContext, type ConnectionOptions, openClient } from "../connection/client_command.ts";
import { isConfirmed } from "../terminal/confirmation.ts";
import { alignTable } from "../terminal/table_format.ts";

/** The response of `POST /v1/compatibility/convert`. */
interface Conversion {
  readonly databases: readonly {
    readonly database: string;
    readonly former_release: string;
    readonly former_dialect: string;
    readonly mysql_sql_mode: string;
    readonly mysql_timestamps: string;
  }[];
  readonly grants_access: boolean;
  readonly accounts: readonly string[];
}

const HEADER = ["database", "former release", "former dialect", "mysql-sql-mode", "mysql-timestamps"];

/** @param scope a database name, or `*` for the cluster and all its databases */
export async function runConversion(
  scope: string,
  options: ConnectionOptions & { readonly yes: boolean },
  context: ClientContext,
): Promise<number> {
  const { input, output } = context;
  const plan = await convert(scope, true, context);
  if (plan.databases.length === 0) {
    output.stdout("Nothing to convert\n");
    return EXIT.ok;
  }
  output.stdout(describe(plan));
  if (plan.grants_access) {
    const gains = [
      ...plan.accounts.map((id) => `MySQL account ${id}`),
      ...await corsPatterns(options, context),
    ];
    const lines = gains.map((gain) => `  ${visible(gain)}\n`).join("");
    output.stdout(
      gains.length === 0
        ? "\nMySQL logins will be enabled. No account or web origin gains access.\n"
        : `\nMySQL logins will be enabled. These patterns never matched before, and will gain access:\n${lines}`,
    );
  }
  if (!options.yes) {
    const canAsk = input.isTerminal && output.isErrorTerminal;
    if (!canAsk) throw new Error("Nothing was converted; review the changes, and pass --yes to confirm them");
    output.stderr("Convert these settings? [y/N] ");
    if (!await isConfirmed(input)) throw new Error("Nothing was converted");
  }
  await convert(scope, false, context);
  output.stdout("Converted\n");
  return EXIT.ok;
}

/** Nothing is shortened to fit the terminal, because the operator confirms these values. */
function describe({ databases }: Conversion): string {
  const rows = databases.map((each) => [
    each.database,
    each.former_release,
    each.former_dialect,
    each.mysql_sql_mode || "''",
    each.mysql_timestamps,
  ]);
  const notes = ["MySQL clients will get the current behavior; see the changes of 0.5.0 in the changelog."];
  if (databases.some((each) => each.former_dialect === "sqlite")) {
    notes.push(
      "Statements that were written for the sqlite dialect will get MySQL's meaning: 5 / 2 becomes 2.5000.",
    );
  }
  if (
    databases.some((each) => each.former_release === "unknown" && /PIPES_AS_CONCAT/.test(each.mysql_sql_mode))
  ) {
    notes.push(
      "|| will always concatenate. If your programs use it as OR, first set --mysql-sql-mode STRICT_TRANS_TABLES.",
    );
  }
  return `${alignTable(HEADER, rows, HEADER.map(() => false), undefined)}\n${notes.join("\n")}\n`;
}

/** Each node has its own `--cors-origin`. */
async function corsPatterns(
  connection: ConnectionOptions,
  { client, output, signal }: ClientContext,
): Promise<string[]> {
  const { members } = await client.cluster({ signal });
  const lists = await Promise.all(members.map(async ({ id, httpAddress }) => {
    const urls = [toNodeUrl(httpAddress, client.nodes.urls[0])];
    const node = openClient({ ...connection, urls }, output, { attemptsMax: 1, discover: false }).pinned();
    try {
      const response = await request(node, "/v1/compatibility", undefined, signal);
      const { disabled_cors_origins: origins = [] } = response as { disabled_cors_origins?: string[] };
      return origins.map((origin) => `--cors-origin ${origin} on node ${id}`);
    } catch (error) {
      if (!isWalraftError(error) || signal.aborted) throw error;
      return [`any --cors-origin pattern on node ${id}, which did not respond`];
    }
  }));
  return lists.flat();
}

async function convert(
  database: string,
  isDry: boolean,
  { client, signal }: ClientContext,
): Promise<Conversion> {
  const body = { database, dry_run: isDry };
  return await request(client, "/v1/compatibility/convert", body, signal) as Conversion;
}

/** The client has no methods for a conversion, which only this command needs. A retry finds nothing left to do. */
function request(
  client: Client,
  path: string,
  body: object | undefined,
  signal: AbortSignal,
): Promise<unknown> {
  const { runner, defaults: { timeoutMs } } = Client.depsOf(client);
  const text = JSON.stringify({ ...body, timeout_ms: toNodeTimeoutMs(timeoutMs) });
  const sent = body === undefined
    ? { method: "GET", isWrite: false } as const
    : { method: "POST", isWrite: true, body: () => text, sendsTimeout: true } as const;
  return runner.run({
    ...sent,
    path,
    repeat: "always",
    purpose: "leader",
    ...callLimits({ signal }, timeoutMs),
  });
}
