/** Implements `migrate --dry-run` for one database. */
import { LIMITS } from "../../../core/base/limits.ts";
import { copyOf } from "../../../core/sql_text/copy_sources.ts";
import { CHECK_ORPHANS } from "../../../core/sql_text/foreign_keys_switch.ts";
import { SELECT_TRIGGERS, type StoredTrigger, TriggerWatch } from "../../../core/sql_text/lost_triggers.ts";
import { isCheck, RebuildChecks, SELECT_DEFINITIONS } from "../../../core/sql_text/rebuild_checks.ts";
import { keywordOf } from "../../../core/sql_text/statements.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import { schemaStatementOf } from "../../../core/sql_text/temporary_names.ts";
import { runMigration } from "../../client/migrate.ts";
import { forwardStatements, type MigrationStatement } from "../../client/migration_script.ts";
import { type Database, isWalraftError } from "../../client/mod.ts";
import { PENDING_BYTES_MAX } from "../../client/scripts/pending_statements.ts";
import { atStatement, failedIndexOf } from "../../client/scripts/script_requests.ts";
import { requestBytesOf } from "../../client/scripts/script_statement.ts";
import type { MigrationFile } from "./migration_files.ts";
import { inFile, type MigrationPlan, type PlanOptions } from "./migration_plan.ts";
import type { MigrationStatus } from "./migration_status.ts";

/** Each file starts with the settings of a new connection. */
const RESET_SETTINGS = ["foreign_keys = ON", "defer_foreign_keys = OFF", "legacy_alter_table = OFF"]
  .map((setting) => `PRAGMA ${setting}`);

/**
 * Runs the pending files in a transaction that is rolled back. Deferred foreign keys and table rebuilds are checked
 * only where a transaction ends, so each file is the last one of its own dry run, after all the earlier ones.
 *
 * @returns the reason if not all files could be rehearsed
 * @throws the error of the first file that would fail
 */
export async function rehearse(
  db: Database,
  { versioned, repeatable }: MigrationPlan,
  { updates, pending, edited }: MigrationStatus,
  { call, mustExist, onNote }: PlanOptions,
): Promise<string | undefined> {
  if (edited[0] !== undefined) throw inFile(edited[0].error, edited[0].file);
  if (pending.length === 0) return undefined;
  const triggers = await db.query<StoredTrigger>(SELECT_TRIGGERS, [], { ...call, level: "linearizable" })
    .catch(
      (error) =>
        !mustExist && isWalraftError(error, "database_not_found") ? undefined : Promise.reject(error),
    );
  if (triggers === undefined) return "the database does not exist yet";
  const watch = new TriggerWatch(triggers.rows);
  const definitions = await db.query<{ sql: string }>(SELECT_DEFINITIONS, [], {
    ...call,
    level: "linearizable",
  });
  const applied = versioned.filter((file) => !pending.some((each) => each.file === file));
  const checks = new RebuildChecks(definitions.rows, applied.map(({ sql }) => sql));
  let losing: MigrationFile | undefined;
  let script: MigrationStatement[] = [...updates];
  for (const [at, { file, records }] of pending.entries()) {
    const statements = statementsOf(file, onNote);
    const later = (): string[] =>
      pending.slice(at + 1).flatMap(({ file }) =>
        repeatable.includes(file) ? [] : statementsOf(file, () => {})
      );
    const start = script.filter((each) => !isCheck(each)).length + records.length;
    script = [...script, ...records, ...checks.withChecks(statements, later)];
    const obstacle = obstacleIn(script);
    if (obstacle !== undefined) return `${file.name} ${obstacle}`;
    await runMigration(db, script, { ...call, dryRun: true }).catch((error) => {
      const index = (failedIndexOf(error) ?? -1) - start;
      const place = index < 0 ? "" : `Statement ${index + 1} of ${statements.length}: `;
      throw inFile(atStatement(error, index, place), file);
    });
    for (const sql of statements) watch.note(sql);
    watch.endMigration();
    losing = watch.problem === undefined ? undefined : losing ?? file;
    // A later file may still create or drop a lost trigger, unless that file is repeatable.
    const next = pending[at + 1]?.file;
    if (losing !== undefined && (next === undefined || repeatable.includes(next))) {
      throw inFile(new Error(watch.problem), losing);
    }
    script = [...script, ...RESET_SETTINGS, CHECK_ORPHANS, ...new Set(statements.flatMap(forget))];
  }
  return undefined;
}

function statementsOf(file: MigrationFile, onNote: PlanOptions["onNote"]): string[] {
  try {
    return forwardStatements([file.sql], (warning) => onNote(`${file.name}: warning: ${warning}`)).map(
      String,
    );
  } catch (error) {
    throw inFile(error, file);
  }
}

/** Returns why the statements cannot be sent as one batch. Only a batch can run a commit's checks and roll back. */
function obstacleIn(script: readonly MigrationStatement[]): string | undefined {
  const statements = script.map((each) => typeof each === "string" ? { sql: each } : each);
  if (statements.some(({ sql }) => keywordOf(sql) === "ROLLBACK")) return "rolls back to a savepoint";
  const bytes = statements.reduce((sum, each) => sum + requestBytesOf(each), 0);
  const isTooLarge = statements.length > LIMITS.statementsPerBatchMax || bytes > PENDING_BYTES_MAX;
  return isTooLarge ? "makes the script too large for one request" : undefined;
}

/**
 * Returns statements that end what a commit would end: a temporary object, and the writer's record that a table is a
 * copy of another. Dropping a missing temporary table discards that record, and leaves the permanent table alone.
 */
function forget(sql: string): string[] {
  const { verb, type, schema, name, other } = schemaStatementOf(sql) ?? {};
  if (verb === "create" && schema === "temp") return [`DROP ${type} IF EXISTS temp.${quoteName(name!)}`];
  const table = verb === "alter" ? other?.name : copyOf(sql)?.into;
  return table === undefined ? [] : [`DROP TABLE IF EXISTS temp.${quoteName(table)}`];
}
