import { type DatabaseOutcome, eachDatabase } from "../../client/each_database.ts";
import { markApplied, toSteps } from "../../client/migrate.ts";
import { isWalraftError, type PatternReport } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { clientCommand, REQUEST } from "../connection/client_command.ts";
import { checkEncoding, ENCODING } from "../options/encoding_option.ts";
import { describePatterns } from "../options/pattern_report.ts";
import { UsageError } from "../../common/usage_error.ts";
import { describeError } from "../terminal/describe_error.ts";
import { StatementProgress } from "../terminal/statement_progress.ts";
import type { MigrationFile } from "./migration_files.ts";
import { applyPlan, inMigrationFile, planMigrations } from "./migration_plan.ts";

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
      help: "database names, or patterns such as 'customer-*'; patterns skip databases kept by a rollback",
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
  ],
  notes:
    `Each file is one transaction and is applied once per database. Files and sections that undo a migration are skipped.
If a database fails, the others continue and the exit code is 1; run the command again to finish. For a database that
another tool has migrated, run it once with --baseline. Programs can use db.migrate() and client.migrateAll().`,
  read({ database, databases, ...others }, reader) {
    checkEncoding(others.encoding);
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
  /** Prints each database's result as soon as it is known. */
  async run(
    { directory, databases, baseline, concurrency, encoding, hasTimeout, timeoutMs },
    { client, output, signal },
  ) {
    const { readMigrationFiles } = await import("./migration_files.ts");
    const files = await readMigrationFiles(
      directory,
      (name, reason) => output.stderr(`Skipped ${name}: ${reason}\n`),
      { encoding },
    );
    const lastRecorded = baseline === undefined ? undefined : findBaseline(baseline, files);
    const notes = new Set<string>();
    const progress = new StatementProgress(output);
    const onNote = (note: string): void => {
      progress.erase();
      if (!notes.has(note)) output.stderr(`${note}\n`);
      notes.add(note);
    };
    const appliedCounts = new Map<string, number>();
    const work = async (database: string, isNamed: boolean): Promise<void> => {
      const db = client.database(database);
      const add = (count: number): void =>
        void appliedCounts.set(database, (appliedCounts.get(database) ?? 0) + count);
      const options = { call: { signal, ...hasTimeout && { timeoutMs } }, mustExist: !isNamed, onNote };
      const plan = await planMigrations(db, files, options);
      if (lastRecorded === undefined) {
        return await progress.during(db, () => applyPlan(db, plan, options, () => add(1)));
      }
      const recorded = plan.versioned.filter((file) => files.indexOf(file) <= lastRecorded);
      await markApplied(db, toSteps(recorded.map(({ sql }) => sql)), { signal }).then(add, (error) => {
        throw inMigrationFile(error, recorded);
      });
    };
    const counts = { changed: 0, same: 0, failed: 0, left: 0 };
    const onProgress = ({ database, error }: DatabaseOutcome<void>, left: number): void => {
      const applied = appliedCounts.get(database) ?? 0;
      progress.erase();
      counts.left = left;
      counts[error !== undefined ? "failed" : applied > 0 ? "changed" : "same"]++;
      if (applied > 0) {
        const count = applied === 1 ? "1 migration" : `${applied} migrations`;
        output.stdout(
          `${database}: ${baseline === undefined ? `applied ${count}` : `recorded ${count} as applied`}\n`,
        );
      }
      if (error !== undefined) {
        output.stderr(`${database}: ${describeError(error)}${hintFor(error)}\n`);
      }
    };
    const onPatterns = (report: PatternReport): void => output.stderr(describePatterns(report, databases));
    try {
      await eachDatabase(client, databases, "migrate", { concurrency, signal, onPatterns }, work, onProgress);
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof AggregateError)) throw error;
    }
    const { changed, same, failed, left } = counts;
    const rest = left === 0 ? "" : `, ${left} not tried`;
    output.stdout(`databases: ${changed} changed, ${same} unchanged, ${failed} failed${rest}\n`);
    return failed === 0 ? EXIT.ok : EXIT.failure;
  },
});

function findBaseline(baseline: string, files: readonly MigrationFile[]): number {
  const path = `/${baseline.replace(/\/$/, "")}`;
  const last = files.findIndex(({ name }) =>
    path.endsWith(`/${name}`) || path.endsWith(`/${name.split("/")[0]}`)
  );
  if (last >= 0) return last;
  throw new UsageError(
    `Cannot use "${baseline}" for --baseline: name one of the migrations, such as ${files.at(-1)?.name}`,
  );
}

function hintFor(error: Error): string {
  return isWalraftError(error, "sql_error") && /already exists|duplicate column/.test(error.message)
    ? "; if another tool applied this migration, record that with --baseline FILE"
    : "";
}
