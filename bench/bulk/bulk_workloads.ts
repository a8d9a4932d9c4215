/** The workloads of `bulk_bench.ts`. Each one runs on a new node, and on the tool that a user would pick instead. */
import { strictEqual } from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { PERMISSIONS, V8_FLAGS } from "../../net/cli/self_command.ts";
import type { NodeProcess } from "../../tests/cluster/process_cluster.ts";
import { startReference } from "../../tests/mysql/differential/servers.ts";
import { startPostgres } from "../baselines/postgres_cluster.ts";
import { isOnPath, ServerProcesses } from "../baselines/server_processes.ts";
import { JobProcess } from "../support/job_process.ts";
import { type BulkData, CREATE_TABLE } from "./bulk_data.ts";

export interface Setting extends BulkData {
  /** The npm project, with walraft's package and the drivers. */
  readonly project: string;
  /** An empty directory. */
  readonly scratch: string;
  /** The directory of PostgreSQL's programs. */
  readonly postgres: string | undefined;
  /** Disposed after the measurement. */
  readonly stack: AsyncDisposableStack;
}

export interface Work {
  /** The measured part. */
  readonly run: () => unknown;
  /** Throws if the work had a wrong effect. */
  readonly check?: () => unknown;
}

export interface Workload {
  readonly name: string;
  /** @param node also serves the MySQL protocol */
  readonly prepare: (setting: Setting, node: NodeProcess) => Work | Promise<Work>;
  readonly peer: string;
  /** Returns undefined if the peer is not available. */
  readonly preparePeer: (setting: Setting) => Work | undefined | Promise<Work | undefined>;
}

/** A database without tables is built locally and uploaded. */
const OTHER_TABLE = "CREATE TABLE other (id INTEGER PRIMARY KEY)";
const ROWS_PER_BATCHED_ROW = 8;
const ROWS_PER_BLOB = 4_000;

function runProgram(program: string, args: readonly string[]): string {
  return execFileSync(program, args, { stdio: "pipe", maxBuffer: Infinity, encoding: "latin1" });
}

/** Runs a command of the node's version on the database `main`. */
function walraft({ program, url }: NodeProcess, command: string, ...args: string[]): string {
  const start = ["run", ...PERMISSIONS, V8_FLAGS, program];
  return runProgram(Deno.execPath(), [...start, command, "main", ...args, "--url", url]);
}

export const sqlite3 = (file: string, ...commands: string[]): string =>
  runProgram("sqlite3", ["-bail", file, ...commands]);

async function checkRows(node: NodeProcess, count: number): Promise<void> {
  strictEqual(JSON.stringify((await node.query("SELECT count(*) FROM ticket")).body.rows), `[[${count}]]`);
}

function countOf(word: string, text: string): number {
  return text.split(word).length - 1;
}

/** sqlite3 has no command for JSON lines, so it splits them into columns with SQL. */
function nativeImport(extension: string, { directory, rows }: BulkData): string[] {
  const file = `${directory}/ticket.${extension}`;
  if (extension === "sql") return [`.read ${file}`];
  if (extension === "csv") return [CREATE_TABLE, `.import --csv --skip 1 ${file} ticket`];
  const columns = Object.keys(rows[0]!).map((name) => `line->>'${name}'`);
  const insert = `INSERT INTO ticket SELECT ${columns} FROM lines`;
  const separators = String.raw`.separator \t \n`;
  return [CREATE_TABLE, "CREATE TEMP TABLE lines (line)", separators, `.import ${file} lines`, insert];
}

/** @param schema the statement that runs before the load */
function loading(name: string, extension: string, schema?: string): Workload {
  return {
    name,
    async prepare({ directory, rows }, node) {
      if (schema !== undefined) await node.execute(schema);
      const run = () => walraft(node, "load", `${directory}/ticket.${extension}`);
      return { run, check: () => checkRows(node, rows.length) };
    },
    peer: "sqlite3",
    preparePeer: (setting) => ({
      run: () => sqlite3(`${setting.scratch}/peer.db`, ...nativeImport(extension, setting)),
    }),
  };
}

/** @param word occurs once for each row in the output of `command` */
function reading(name: string, command: [string, ...string[]], word: string, native: string[]): Workload {
  return {
    name,
    prepare({ directory, rows }, node) {
      walraft(node, "load", `${directory}/ticket.db`);
      let output = "";
      return {
        run: () => output = walraft(node, ...command),
        check: () => strictEqual(countOf(word, output), rows.length),
      };
    },
    peer: "sqlite3",
    preparePeer: ({ directory }) => ({ run: () => sqlite3(`${directory}/ticket.db`, ...native) }),
  };
}

/** See `DRIVERS` and `TASKS` in `bulk_application.mjs`. */
function inApplication(name: string, driver: string, task: string, rowsPerItem: number): Workload {
  const start = async (setting: Setting, driver: string, url: string): Promise<Work> => {
    const { project, directory, rows, stack } = setting;
    const application = stack.use(new JobProcess(`${project}/bulk_application.mjs`, ["node"]));
    const data = { createTable: CREATE_TABLE, file: `${directory}/ticket.ndjson` };
    await application.ask({ driver, url, task, ...data, count: Math.ceil(rows.length / rowsPerItem) }, 0);
    // The expected duration only sets the limit for a hang.
    return { run: () => application.ask({}, rows.length) };
  };
  return {
    name,
    prepare: (setting, { url }) => start(setting, driver, url),
    peer: "postgres.js",
    async preparePeer(setting) {
      if (setting.postgres === undefined) return undefined;
      const servers = setting.stack.use(await ServerProcesses.open("postgres"));
      return await start(setting, "postgres", await startPostgres(servers, setting.postgres, 0));
    },
  };
}

/** Loads the dump with the `mysql` client. MariaDB has its default settings, so it also syncs each commit. */
function restoring(name: string): Workload {
  const restore = ({ directory, rows }: Setting, port: number): Work => {
    const mysql = (sql: string, ...database: string[]): string =>
      runProgram("mysql", ["--no-defaults", "-h127.0.0.1", `-P${port}`, "-uroot", "-Ne", sql, ...database]);
    mysql("CREATE DATABASE shop");
    return {
      run: () => mysql(`source ${directory}/ticket.mysql`, "shop"),
      check: () => strictEqual(Number(mysql("SELECT count(*) FROM shop.ticket")), rows.length),
    };
  };
  return {
    name,
    prepare: (setting, node) => restore(setting, node.protocolPort),
    peer: "MariaDB",
    async preparePeer(setting) {
      if (!await isOnPath("mariadbd")) return undefined;
      return restore(setting, await startReference("MariaDB", setting.stack, []));
    },
  };
}

export const WORKLOADS: readonly Workload[] = [
  inApplication("libsql_batch", "libsql", "batches", ROWS_PER_BATCHED_ROW),
  inApplication("blobs", "walraft", "blobs", ROWS_PER_BLOB),
  loading("json_new_database", "ndjson"),
  loading("json_new_table", "ndjson", OTHER_TABLE),
  loading("json_existing_table", "ndjson", CREATE_TABLE),
  loading("csv_new_table", "csv", OTHER_TABLE),
  loading("csv_existing_table", "csv", CREATE_TABLE),
  loading("dump_new_table", "sql", OTHER_TABLE),
  restoring("mysql_restore"),
  reading("changes", ["changes", "--after", "0", "--json"], '"op":"insert"', [
    ".mode json",
    "SELECT * FROM ticket",
  ]),
  reading("export_sql", ["export", "-", "--format", "sql"], "INSERT INTO", [".dump"]),
];
