import { UsageError } from "../../common/usage_error.ts";
import { clientCommand, REQUEST } from "../connection/client_command.ts";
import { checkEncoding, ENCODING } from "../options/encoding_option.ts";

export const MIGRATE = clientCommand({
  name: "migrate",
  summary: "apply SQL migrations to one or more databases",
  args: [
    { name: "<directory>", help: "directory of .sql files, applied in name order, or a single file" },
  ],
  options: [
    {
      kind: "text",
      name: "database",
      value: "NAME",
      help: "database to migrate (this or --databases is required)",
    },
    {
      kind: "list",
      name: "databases",
      value: "NAME",
      help: "database names, or patterns such as 'customer-*'; patterns skip paused copies",
    },
    {
      kind: "boolean",
      name: "status",
      default: false,
      help: "list each database's pending and edited files, and exit with 3 if there are any",
    },
    {
      kind: "boolean",
      name: "dry-run",
      default: false,
      help: "run the pending files and roll them back; exit with 3 if a database could not be rehearsed",
    },
    {
      kind: "text",
      name: "baseline",
      value: "FILE",
      help: "mark the migrations up to and including this file as applied, without running them",
    },
    {
      kind: "integer",
      name: "concurrency",
      value: "COUNT",
      default: 4,
      min: 1,
      max: 64,
      help: "how many databases to migrate in parallel",
    },
    ENCODING,
  ],
  timeout: {
    ...REQUEST,
    help: "time limit for each migration",
    defaultText: "none for an administrator, otherwise 10m",
  },
  examples: [
    "walraft migrate ./migrations --database shop",
    "walraft migrate ./migrations --databases 'customer-*'",
    "walraft migrate ./migrations --databases 'customer-*' --dry-run",
  ],
  notes:
    `Each file is one transaction and is applied once per database. Files and sections that undo a migration are skipped.
If a database fails, the others continue and the exit code is 1; run the command again to finish. For a database that
another tool has migrated, run it once with --baseline. Programs can use db.migrate() and client.migrateAll().`,
  read({ database, databases, ...others }, reader) {
    checkEncoding(others.encoding);
    if ([others.status, others.dryRun, others.baseline !== undefined].filter(Boolean).length > 1) {
      throw new UsageError("Cannot migrate: specify only one of --status, --dry-run and --baseline");
    }
    const given = { ...others, hasTimeout: reader.source("timeout-ms") !== "default" };
    // If either `--database` or `--databases` is given as a flag, the environment variables of both options
    // are ignored. For example, WALRAFT_DATABASE never adds a database to a `--databases` list.
    const isFlag = (name: string): boolean => reader.source(name) === "flag";
    const usesSingle = database !== undefined && (isFlag("database") || databases.length === 0);
    if (usesSingle) {
      return { ...given, databases: isFlag("databases") ? [database, ...databases] : [database] };
    }
    if (databases.length > 0) return { ...given, databases };
    throw new UsageError(
      "Cannot migrate: specify the databases, such as --database shop or --databases 'customer-*'",
    );
  },
  async run({ hasTimeout, timeoutMs, ...request }, context) {
    const { runMigrate } = await import("./run_migrate.ts");
    return await runMigrate({ ...request, migrationTimeoutMs: hasTimeout ? timeoutMs : undefined }, context);
  },
});
