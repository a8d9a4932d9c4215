/** The dot commands that describe a database or the cluster. */
import { fetchStatus, formatDatabases, formatStatus } from "../admin/run_status.ts";
import type { SqlRowArray } from "../../client/mod.ts";
import { ScriptConnection } from "../../client/scripts/script_runner.ts";
import { toScriptStatement } from "../../client/scripts/script_statement.ts";
import { visible } from "../../common/visible_text.ts";
import { IS_LISTED } from "../schema/user_objects.ts";
import { type DotCommand, type DotCommands, required } from "./dot_command.ts";
import type { ShellSession } from "./shell_session.ts";

/**
 * Creates a dot command that prints one column of `sqlite_schema`. The command uses the session's read level
 * and point in time. Its argument is a LIKE pattern, and `named` selects the column that must match the
 * pattern.
 */
const list =
  (column: "name" | "sql", where: string, named: "name" | "tbl_name"): DotCommand["run"] =>
  async (session, [pattern = null], signal) => {
    const sql = `SELECT ${column} FROM sqlite_schema WHERE ${where} AND ${IS_LISTED}
       AND (?1 IS NULL OR ${named} LIKE ?1) ORDER BY ${column === "sql" ? "rowid" : "name"}`;
    const { results, results: { destination } } = session;
    const query = { sql, params: [pattern] };
    const format = (rows: readonly SqlRowArray[]): string =>
      rows.map(([text]) => column === "sql" ? `${text};\n` : `${visible(String(text))}\n`).join("");
    if (!session.awaitsWrites) return results.write(format(await session.inspect(query, signal)));
    await session.runner.run(
      { ...toScriptStatement(query), show: ({ rows }) => destination.write(format(rows)) },
      { signal },
    );
    results.endResult(true);
  };

export const SCHEMA_COMMANDS: DotCommands = [
  ["tables", {
    usage: ".tables [PATTERN]",
    help: "list tables and views, optionally filtered by a LIKE pattern",
    run: list("name", "type IN ('table', 'view')", "name"),
  }],
  ["indexes", {
    usage: ".indexes [TABLE]",
    help: "list indexes, optionally for one table",
    run: list("name", "type = 'index'", "tbl_name"),
  }],
  ["schema", {
    usage: ".schema [TABLE]",
    help: "show CREATE statements, optionally for one table",
    run: list("sql", "sql IS NOT NULL", "tbl_name"),
  }],
  ["databases", {
    usage: ".databases",
    help: "list the cluster's databases",
    ignoresAsOf: true,
    run: async (session, _args, signal) => {
      const databases = await session.client.databases({ signal });
      session.results.write(formatDatabases(databases, session.results.columns));
    },
  }],
  ["open", {
    usage: ".open NAME",
    help: "switch to another database",
    run: async (session, args, signal) => {
      const database = session.client.database(required(args, ".open NAME"));
      await session.commitBefore("change the database", signal);
      session.runner.connection = new ScriptConnection(database);
    },
  }],
  ["status", {
    usage: ".status",
    help: "show the cluster's nodes and databases",
    ignoresAsOf: true,
    run: async (session, _args, signal) => {
      const { cluster, databases } = await fetchStatus(session.client, signal);
      session.results.write(formatStatus(cluster, databases, session.results.columns));
    },
  }],
  ["checkpoint", {
    usage: ".checkpoint [full]",
    help: "update the leader's .db file; full also discards earlier history",
    ignoresAsOf: true,
    run: checkpoint,
  }],
];

async function checkpoint(
  session: ShellSession,
  [mode]: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (mode !== undefined && mode !== "full") throw new Error(`Unknown mode "${mode}": .checkpoint [full]`);
  const { database } = session.runner;
  const result = await database.checkpoint({ mode: mode ?? "passive", signal });
  const rest = result.complete ? "complete" : "later entries are still needed in the log";
  session.results.write(`${database.name} is checkpointed up to index ${result.checkpointIndex}; ${rest}\n`);
}
