import {
  ADD_MIGRATION,
  ADD_POSITION,
  type AppliedMigration,
  callsCounter,
  changedMigration,
  conflictingList,
  CREATE_MIGRATIONS,
  FIND_MIGRATIONS,
  inMigration,
  isSameMigration,
  MODULES_WITH_SHARED_LIST,
  RESET_COUNTERS,
  SELECT_MIGRATIONS,
} from "../../core/sql/procedures/built_in/migration_table.ts";
import { warningOfStoredCall } from "../../core/sql/everyday/schema_calls.ts";
import { startOfStatement } from "../../core/sql_text/sql_tokens.ts";
import { lostTriggersOf, SELECT_TRIGGERS, type StoredTrigger } from "../../core/sql_text/lost_triggers.ts";
import {
  isCheck,
  mayRebuild,
  problemOf,
  type RebuildCheck,
  RebuildChecks,
  SELECT_DEFINITIONS,
} from "../../core/sql_text/rebuild_checks.ts";
import { warnOnce } from "../common/warn_once.ts";
import { LONGEST_MS } from "./calls/long_call.ts";
import type { Database } from "./database.ts";
import { encodeParameters } from "./values/json_values.ts";
import { forwardStatements, MigrationScriptError, type MigrationStatement } from "./migration_script.ts";
import { divideStatement, isTooLong, PART_BYTES_MAX, TOO_LONG } from "./scripts/divide_statement.ts";
import { atStatement } from "./scripts/script_requests.ts";
import { SCRIPT_RULES } from "./scripts/script_rules.ts";
import { ScriptConnection, ScriptRunner } from "./scripts/script_runner.ts";
import { ScriptFailure, type ScriptStatement, toScriptStatement } from "./scripts/script_statement.ts";
import { type DateFormat, withStoredDates } from "./values/dates.ts";
import type { MigrateOptions, SqlStatement } from "./values/row_types.ts";
import { invalidArgument, isWalraftError, WalraftError, withMessage } from "./walraft_error.ts";

/** A statement, a script or an array of these. Each migration is applied atomically. */
export type Migration = MigrationStatement | readonly MigrationStatement[];

interface Step {
  /**
   * Returns the migration's statements. Parsing is deferred so that a newer, stricter parser never rejects a
   * script that was already applied.
   */
  readonly statements: () => readonly MigrationStatement[];
  /** The migration's full text, as stored in `applied_migration`. */
  readonly text: string;
}

type OnWarning = (warning: string, migration: number) => void;

export function withMigrationDates(
  migrations: readonly Migration[],
  format: DateFormat | undefined,
): Migration[] {
  return migrations.map((migration) =>
    [migration].flat().map((part) => typeof part === "string" ? part : withStoredDates(part, format))
  );
}

export function toSteps(
  migrations: readonly Migration[],
  warn: OnWarning = (warning, number) => warnOnce(`migration ${number}: ${warning}`),
): Step[] {
  return migrations.map((migration, i) => {
    const parts = [migration].flat() as MigrationStatement[];
    return { statements: () => parse(parts, i + 1, warn), text: parts.map(textOf).join(";\n") };
  });
}

function parse(parts: readonly MigrationStatement[], number: number, warn: OnWarning): MigrationStatement[] {
  try {
    return forwardStatements(parts, (warning) => warn(warning, number));
  } catch (error) {
    if (!(error instanceof MigrationScriptError)) throw error;
    throw invalidMigration(number, `Cannot apply migration ${number}: ${error.message}`);
  }
}

/**
 * Implements `Database.migrate`. Each migration is applied and recorded in one transaction.
 *
 * @param onApplied called after each newly applied migration
 * @param mustExist whether to reject with `database_not_found` instead of creating the database
 */
export async function migrate(
  db: Database,
  steps: readonly Step[],
  options: MigrateOptions,
  onApplied: (number: number) => void,
  mustExist = false,
): Promise<void> {
  let applied = await readApplied(db, options, mustExist);
  for (const [i, step] of steps.entries()) {
    const { text } = step;
    if (applied[i] === undefined) {
      const statements = step.statements();
      try {
        const checked = await withRebuildChecks(db, statements, {
          earlier: steps.slice(0, i).map((each) => each.text),
          later: () => steps.slice(i + 1).flatMap((each) => each.statements()),
        }, options);
        const own = [CREATE_MIGRATIONS, { sql: ADD_MIGRATION, params: [i + 1, text] }];
        await runMigration(db, [...own, ...checked], options);
        onApplied(i + 1);
        continue;
      } catch (error) {
        const isLate = isWalraftError(error, "constraint_failed") &&
          error.details.statement_index === ADD_POSITION;
        if (!isLate) throw placed(i + 1, statements.length, error);
        // Another program applied this migration concurrently.
        applied = await readApplied(db, options, mustExist);
      }
    }
    if (!isSameMigration(applied[i]?.sql, text)) throw await changed(db, i + 1, applied[i], text, options);
  }
}

/** The migrations around the current one. */
interface Neighbors {
  /** The SQL of the applied migrations. */
  readonly earlier: readonly string[];
  /** Returns the statements of the later migrations, which may repair what a table rebuild breaks. */
  readonly later: () => readonly MigrationStatement[];
}

/**
 * Returns the statements for `runMigration`, with the checks that a table rebuild needs.
 * @throws WalraftError if a rebuild loses a trigger
 */
export async function withRebuildChecks(
  db: Database,
  statements: readonly MigrationStatement[],
  { earlier, later }: Neighbors,
  options: MigrateOptions = {},
): Promise<readonly MigrationStatement[]> {
  const sqlOf = (each: MigrationStatement): string => typeof each === "string" ? each : each.sql;
  const texts = statements.map(sqlOf);
  if (!texts.some(mayRebuild)) return statements;
  const read = <Row extends object>(sql: string): Promise<Row[]> =>
    db.query<Row>(sql, [], { ...options, level: "linearizable" })
      .then(
        ({ rows }) => rows,
        (error) => isWalraftError(error, "database_not_found") ? [] : Promise.reject(error),
      );
  const laterTexts = (): string[] => later().map(sqlOf);
  const problem = lostTriggersOf(await read<StoredTrigger>(SELECT_TRIGGERS), texts, laterTexts);
  if (problem !== undefined) throw invalidArgument(problem);
  return new RebuildChecks(await read<{ sql: string }>(SELECT_DEFINITIONS), earlier).withChecks(
    statements,
    laterTexts,
  );
}

/**
 * Runs a migration as one transaction. It has no time limit, unless `options` or its own `PRAGMA statement_timeout` sets one.
 * @param record the statement that inserts another tool's history row, if it precedes the migration's own statements
 */
export async function runMigration(
  db: Database,
  statements: readonly MigrationStatement[],
  { timeoutMs, foreignKeys = "on", dryRun = false, ...options }: MigrateOptions & {
    readonly dryRun?: boolean;
  },
  record?: MigrationStatement,
): Promise<void> {
  const rules = { ...SCRIPT_RULES.migrate, checksOrphans: foreignKeys !== "unchecked" };
  const script = statements.map(toScriptStatement);
  // Only a node's response to a batch has these warnings, and a migration may run in a stream.
  const expected = script.flatMap(({ text }) => warningOfStoredCall(text) ?? []);
  const runner = new ScriptRunner(new ScriptConnection(db), rules, {
    onCommit: ({ warnings = [] }) =>
      [...warnings, ...expected].forEach((warning) => warnOnce(`${db.name}: ${warning}`)),
  });
  runner.settings.startWithForeignKeys(foreignKeys === "unchecked" ? "off" : foreignKeys);
  runner.settings.timeoutMs = timeoutMs;
  runner.dryRun = dryRun;
  const call = { ...options, timeoutMs: LONGEST_MS };
  const recording = record === undefined ? undefined : script[statements.indexOf(record)];
  const parts = script.map(partsOf);
  let current: ScriptStatement | undefined;
  try {
    for (const [at, statement] of script.entries()) {
      for (current of parts[at]!) await runner.run(current, call);
      if (statement.text !== ADD_MIGRATION && statement !== recording) continue;
      const resets = statement !== recording && script.some(({ text }) => callsCounter(text));
      // `total_changes()` must omit the history row, and the row that the reset inserts and deletes.
      runner.connection.lastWrite.totalOffset = resets ? -3 : -1;
      if (!resets) continue;
      for (const reset of RESET_COUNTERS) await runner.run(toScriptStatement(reset), call);
    }
    await runner.finish(call);
  } catch (error) {
    const { cause, statement } = error instanceof ScriptFailure
      ? error
      : { cause: error, statement: current };
    const long = isWalraftError(cause, "bad_request") ? parts.findIndex((each) => each.some(isTooLong)) : -1;
    const at = long >= 0 ? long : parts.findIndex((each) => each.includes(statement));
    const reason = long >= 0
      ? withMessage(cause as WalraftError, `Cannot run the statement: ${TOO_LONG}`)
      : cause;
    const failed = statements[at];
    if (failed === undefined) throw cause;
    if (isCheck(failed)) throw checkFailure(failed, cause);
    const ownCount = (list: readonly MigrationStatement[]): number =>
      list.filter((each) => !isCheck(each)).length;
    const own = ownCount(statements.slice(0, at));
    throw atStatement(reason, own, `Statement ${own + 1} of ${ownCount(statements)}: `);
  }
}

/** Returns the error for a failed check, which has no position in its migration. */
export function checkFailure(check: RebuildCheck, error: unknown): unknown {
  if (!isWalraftError(error)) return error;
  if (error.code === "constraint_failed" || error.code === "sql_error") {
    return invalidArgument(problemOf(check, error.message));
  }
  return atStatement(error, -1);
}

/** Splits a statement that no node would accept, as `load` does. */
function partsOf(statement: ScriptStatement): ScriptStatement[] {
  if (Object.keys(statement.params ?? []).length > 0 || !isTooLong(statement)) return [statement];
  const { text } = statement;
  return divideStatement(text.slice(startOfStatement(text)), PART_BYTES_MAX).map((part, at, { length }) => (
    { ...statement, text: part.sql, params: part.params, continues: at < length - 1 }
  ));
}

/**
 * Records migrations as applied without running them, in one transaction. Use this for a database that
 * another tool migrated.
 *
 * @returns the number of newly recorded migrations
 */
export async function markApplied(
  db: Database,
  steps: readonly Step[],
  options: MigrateOptions,
): Promise<number> {
  const applied = await readApplied(db, options, true);
  const differing = steps.findIndex(({ text }, i) =>
    i < applied.length && !isSameMigration(applied[i]?.sql, text)
  );
  if (differing >= 0) {
    throw await changed(db, differing + 1, applied[differing], steps[differing]!.text, options);
  }
  const rows = steps.map(({ text }, i) => ({ sql: ADD_MIGRATION, params: [i + 1, text] })).slice(
    applied.length,
  );
  if (rows.length > 0) await db.batch([CREATE_MIGRATIONS, ...rows], options);
  return rows.length;
}

function textOf(statement: MigrationStatement): string {
  if (typeof statement === "string") return statement;
  const values = JSON.stringify(encodeParameters(statement.params ?? [], "params"));
  return /^(?:\[\]|{})$/.test(values) ? statement.sql : `${statement.sql} -- ${values}`;
}

export async function readApplied(
  db: Database,
  options: MigrateOptions,
  mustExist: boolean,
): Promise<AppliedMigration[]> {
  const now = { ...options, level: "linearizable", integers: "number" } as const;
  const select = async (): Promise<AppliedMigration[]> =>
    (await db.query<AppliedMigration>(SELECT_MIGRATIONS, [], now)).rows;
  // The table almost always exists, so looking for it first would double the number of requests.
  try {
    return await select();
  } catch (error) {
    if (!isWalraftError(error, "sql_error") && !isWalraftError(error, "database_not_found")) throw error;
    return await hasRow(db, { sql: FIND_MIGRATIONS }, options, mustExist) ? await select() : [];
  }
}

export function hasTable(
  db: Database,
  name: string,
  options: MigrateOptions,
  mustExist: boolean,
): Promise<boolean> {
  const sql = "SELECT 1 FROM sqlite_schema WHERE name = ? COLLATE NOCASE";
  return hasRow(db, { sql, params: [name] }, options, mustExist);
}

async function hasRow(
  db: Database,
  { sql, params = [] }: SqlStatement,
  options: MigrateOptions,
  mustExist: boolean,
): Promise<boolean> {
  try {
    return await db.first(sql, params, { ...options, level: "linearizable" }) !== undefined;
  } catch (error) {
    if (!mustExist && isWalraftError(error, "database_not_found")) return false;
    throw error;
  }
}

/** Adds the position in a migration that was sent after the two statements that record it. */
export function placed(number: number, statementCount: number, error: unknown): unknown {
  if (!isWalraftError(error)) return error;
  const { message, details } = inMigration(number, statementCount, error);
  return new WalraftError({ ...error, message, details: { ...details }, cause: error });
}

/** Returns the error for a migration that was edited after it was applied. */
export async function changed(
  db: Database,
  number: number,
  applied: AppliedMigration | undefined,
  text: string,
  options: MigrateOptions,
): Promise<Error> {
  // The query fails if the database has no modules.
  const module = number > 1
    ? undefined
    : await db.first<{ name: string }>(MODULES_WITH_SHARED_LIST, [], options).catch(() => undefined);
  const reason = module === undefined
    ? changedMigration(number, applied, text)
    : conflictingList(module.name);
  return invalidMigration(number, `Cannot migrate ${db.name}: ${reason}`);
}

function invalidMigration(number: number, message: string): Error {
  const error = invalidArgument(message);
  return new WalraftError({ ...error, message: error.message, details: { migration: number } });
}
