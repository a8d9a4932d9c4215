/** Orders and applies migration files, including Flyway's files that are not versioned migrations. */
import { messageOf } from "../../../core/base/thrown.ts";
import { isSameMigration } from "../../../core/sql/procedures/built_in/migration_table.ts";
import {
  markApplied,
  migrate,
  readApplied,
  runMigration,
  toSteps,
  withRebuildChecks,
} from "../../client/migrate.ts";
import { forwardStatements } from "../../client/migration_script.ts";
import { type Database, isWalraftError, WalraftError } from "../../client/mod.ts";
import {
  applyPending,
  type DrizzleFolder,
  type History,
  openHistory,
} from "../../client/orm/drizzle_history.ts";
import type { MigrateOptions } from "../../client/values/row_types.ts";
import { editOf } from "./drizzle_folder.ts";
import type { MigrationFile } from "./migration_files.ts";

const VERSIONED = /^V(\d[\d._]*?)__/;
const BASELINE = /^B(\d[\d._]*?)__/;
const REPEATABLE = /^R__/;
const AFTER_MIGRATE = /^afterMigrate(?:Applied)?(?:__|\.)/;
/** Excludes `beforeMigrate`, which sorts first and can therefore run as an ordinary migration. */
const CALLBACK = /^(?!beforeMigrate)(?:before|after)[A-Z]/;

export const REPEATABLE_TABLE = "applied_repeatable_migration";
const CREATE = `CREATE TABLE IF NOT EXISTS ${REPEATABLE_TABLE} (
  number INTEGER PRIMARY KEY, name TEXT NOT NULL, sql TEXT NOT NULL, applied_at TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP)`;

export interface MigrationPlan {
  /** The files that are applied once, in order. */
  readonly versioned: readonly MigrationFile[];
  /** The files that are applied last, and again whenever they change. */
  readonly repeatable: readonly MigrationFile[];
}

export interface PlanOptions {
  readonly call: MigrateOptions;
  /** Whether to reject with `database_not_found` instead of creating the database. */
  readonly mustExist: boolean;
  readonly onNote: (note: string) => void;
}

/** @param files all files, in name order */
export async function planMigrations(
  db: Database,
  files: readonly MigrationFile[],
  { call, mustExist, onNote }: PlanOptions,
): Promise<MigrationPlan> {
  if (files[0]?.drizzle !== undefined) return { versioned: files, repeatable: [] };
  const matching = (pattern: RegExp): MigrationFile[] => files.filter(({ name }) => pattern.test(name));
  const [first] = matching(VERSIONED);
  const repeatable = [...matching(REPEATABLE), ...first === undefined ? [] : matching(AFTER_MIGRATE)];
  const skipped = files.filter((file) => !repeatable.includes(file) && skipReason(file, first) !== undefined);
  const special = new Set([...repeatable, ...skipped]);
  const applied = special.size === 0 ? [] : await readApplied(db, call, mustExist);
  // A history that release 0.4 or earlier recorded has every file once, in name order, and must continue that way.
  const early = files.find((file, i) => special.has(file) && isSameMigration(applied[i]?.sql, file.sql));
  const versioned = files.filter((file) => !special.has(file));
  if (early !== undefined && applied.some(({ sql }, i) => !isSameMigration(versioned[i]?.sql, sql))) {
    onNote(
      `${db.name}: warning: ${early.name} was applied as a versioned migration, so all files run once, in name order`,
    );
    return { versioned: files, repeatable: [] };
  }
  for (const file of skipped) onNote(`Skipped ${file.name}: ${skipReason(file, first)}`);
  return { versioned, repeatable };
}

/** @param first Flyway's first versioned migration, if there is one */
function skipReason({ name }: MigrationFile, first: MigrationFile | undefined): string | undefined {
  if (first === undefined) return undefined;
  if (CALLBACK.test(name)) return "this Flyway callback is not supported";
  const [baseline, version] = [BASELINE.exec(name), VERSIONED.exec(first.name)].map((match) =>
    match?.[1]?.replaceAll("_", ".")
  );
  const isRedundant = baseline !== undefined &&
    baseline.localeCompare(version!, "en", { numeric: true }) >= 0;
  return isRedundant
    ? "the versioned migrations that this Flyway baseline replaces are applied instead"
    : undefined;
}

/** Applies the pending files. An error's message starts with the name of the file that failed. */
export async function applyPlan(
  db: Database,
  { versioned, repeatable }: MigrationPlan,
  { call, mustExist, onNote }: PlanOptions,
  onApplied: (file: MigrationFile) => void,
): Promise<void> {
  const folder = versioned[0]?.drizzle?.folder;
  const steps = toSteps(
    versioned.map(({ sql }) => sql),
    (warning, number) => onNote(`${versioned[number - 1]!.name}: warning: ${warning}`),
  );
  try {
    if (folder === undefined) {
      await migrate(db, steps, call, (number) => onApplied(versioned[number - 1]!), mustExist);
    } else {
      const history = await openUnedited(db, folder, versioned, call, mustExist);
      const migrations = versioned.map(({ drizzle }) => drizzle!.migration);
      const statementsOf = (at: number) => steps[at]!.statements();
      await applyPending(db, history, migrations, statementsOf, call, (at) => onApplied(versioned[at]!));
    }
  } catch (error) {
    throw inMigrationFile(error, versioned);
  }
  for (const file of repeatable) {
    try {
      if (await applyIfChanged(db, file, call, onNote)) onApplied(file);
    } catch (error) {
      throw inFile(error, file);
    }
  }
}

/**
 * Records files as applied without running them.
 * @returns the number of newly recorded files
 */
export async function markPlanApplied(
  db: Database,
  files: readonly MigrationFile[],
  { call }: PlanOptions,
): Promise<number> {
  const folder = files[0]?.drizzle?.folder;
  if (folder === undefined) {
    return await markApplied(db, toSteps(files.map(({ sql }) => sql)), call).catch((error) => {
      throw inMigrationFile(error, files);
    });
  }
  const history = await openUnedited(db, folder, files, call, true);
  const pending = files.map(({ drizzle }) => drizzle!.migration).filter((each) => history.isPending(each));
  if (pending.length > 0) await db.batch(pending.map((each) => history.record(each)), call);
  return pending.length;
}

async function openUnedited(
  db: Database,
  folder: DrizzleFolder,
  files: readonly MigrationFile[],
  call: MigrateOptions,
  mustExist: boolean,
): Promise<History> {
  const history = await openHistory(db, folder, call, mustExist);
  for (const file of files) {
    const error = editOf(db, history, file.drizzle!.migration);
    if (error !== undefined) throw inFile(error, file);
  }
  return history;
}

/** Returns the table's next number, and whether the file was last applied with its present text. */
export async function readRepeatable(
  db: Database,
  { name, sql }: MigrationFile,
  call: MigrateOptions,
): Promise<{ next: number; isSame: boolean }> {
  const state = `SELECT (SELECT ifnull(max(number), 0) + 1 FROM ${REPEATABLE_TABLE}) AS next,
    (SELECT sql = ? FROM ${REPEATABLE_TABLE} WHERE name = ? ORDER BY number DESC) AS same`;
  const found = await db.first<{ next: number; same: number | null }>(state, [sql, name], {
    ...call,
    level: "linearizable",
  });
  return { next: found!.next, isSame: found!.same === 1 };
}

async function applyIfChanged(
  db: Database,
  file: MigrationFile,
  call: MigrateOptions,
  onNote: PlanOptions["onNote"],
): Promise<boolean> {
  const { name, sql } = file;
  await db.execute(CREATE, [], call);
  for (;;) {
    const { next, isSame } = await readRepeatable(db, file, call);
    if (isSame) return false;
    const record = {
      sql: `INSERT INTO ${REPEATABLE_TABLE} (number, name, sql) VALUES (?, ?, ?)`,
      params: [next, name, sql],
    };
    const statements = forwardStatements([sql], (warning) => onNote(`${name}: warning: ${warning}`));
    const checked = await withRebuildChecks(db, statements, { earlier: [], later: () => [] }, call);
    try {
      await runMigration(db, [...checked, record], call);
      return true;
    } catch (error) {
      // If the number is taken, another program applied a file concurrently.
      if (
        !isWalraftError(error, "constraint_failed") || !error.message.endsWith(`${REPEATABLE_TABLE}.number`)
      ) {
        throw error;
      }
    }
  }
}

/** Adds the file name to the error of a numbered migration. */
function inMigrationFile(error: unknown, files: readonly MigrationFile[]): unknown {
  const number = isWalraftError(error) ? error.details.migration : undefined;
  return typeof number === "number" ? inFile(error, files[number - 1]!) : error;
}

export function inFile(cause: unknown, { name }: MigrationFile): Error {
  const message = `${name}: ${messageOf(cause)}`;
  return isWalraftError(cause)
    ? new WalraftError({ ...cause, message, cause })
    : new Error(message, { cause });
}
