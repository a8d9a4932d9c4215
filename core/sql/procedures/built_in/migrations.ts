import { NodeError } from "../../../base/errors.ts";
import { warningOfStoredCall } from "../../everyday/schema_calls.ts";
import {
  type AppliedMigration,
  callsCounter,
  changedMigration,
  inMigration,
  isSameMigration,
  type MigrationList,
  migrationList,
  MODULES_WITH_SHARED_LIST,
} from "./migration_table.ts";
import { lostTriggersOf, SELECT_TRIGGERS, type StoredTrigger } from "../../../sql_text/lost_triggers.ts";
import {
  isCheck,
  mayRebuild,
  problemOf,
  RebuildChecks,
  SELECT_DEFINITIONS,
} from "../../../sql_text/rebuild_checks.ts";
import type { ModuleHost, SystemTables, UserStatement } from "./built_in.ts";

export interface ModuleMigration {
  /** The SQL recorded in the migrations table. */
  readonly text: string;
  readonly statements: readonly UserStatement[];
  /** Why the migration cannot be applied. This and `warning` matter only while the migration is pending. */
  readonly problem?: string;
  readonly warning?: string;
}

/**
 * Applies the pending migrations. This function and the client's `Database.migrate` record migrations in the
 * same table, so either can resume where the other stopped.
 * @returns the number of migrations applied
 * @throws NodeError if a migration fails, or if the SQL of an applied migration has changed
 */
export function applyMigrations(
  module: string,
  migrations: readonly ModuleMigration[],
  tables: SystemTables,
  host: ModuleHost,
): number {
  const [first] = migrations;
  if (first === undefined) return 0;
  const list = listOf(module, first, tables, host);
  const applied = readApplied(list, tables, host);
  let count = 0;
  for (const [i, { text, statements, problem, warning }] of migrations.entries()) {
    const number = i + 1;
    const known = applied[i];
    if (known === undefined) {
      if (problem !== undefined) {
        throw new NodeError("procedure_failed", String(problem), { migration: number });
      }
      if (warning !== undefined) tables.warn(`migration ${number}: ${warning}`);
      applyOne(list, number, text, withRebuildChecks(number, migrations, tables), host);
      for (const stored of statements.flatMap(({ sql }) => warningOfStoredCall(sql) ?? [])) {
        tables.warn(`migration ${number}: ${stored}`);
      }
      count += 1;
    } else if (!isSameMigration(known.sql, text)) {
      const message = `Cannot deploy ${module}: ${changedMigration(number, known, text)}`;
      throw new NodeError("bad_request", message, { migration: number });
    }
  }
  return count;
}

/**
 * Returns a migration's statements, with the checks that a table rebuild needs.
 * @throws NodeError if a rebuild loses a trigger
 */
function withRebuildChecks(
  number: number,
  migrations: readonly ModuleMigration[],
  tables: SystemTables,
): readonly UserStatement[] {
  const sqlOf = ({ statements }: ModuleMigration): string[] => statements.map(({ sql }) => sql);
  const { statements } = migrations[number - 1]!;
  const texts = statements.map(({ sql }) => sql);
  if (!texts.some(mayRebuild)) return statements;
  const triggers = tables.all(SELECT_TRIGGERS) as unknown as readonly StoredTrigger[];
  const later = (): string[] => migrations.slice(number).flatMap(sqlOf);
  const problem = lostTriggersOf(triggers, texts, later);
  if (problem !== undefined) throw brokenRebuild(number, problem);
  const definitions = tables.all(SELECT_DEFINITIONS).map(({ sql }) => ({ sql: String(sql) }));
  const earlier = migrations.slice(0, number - 1).map(({ text }) => text);
  return new RebuildChecks(definitions, earlier).withChecks(statements, later);
}

function brokenRebuild(number: number, problem: string): NodeError {
  return new NodeError("bad_request", `Cannot apply migration ${number}: ${problem}`, { migration: number });
}

/**
 * Returns the migration list that a module uses. This is normally the database's shared list. If another
 * module or a client started the shared list, this module gets a separate list.
 */
function listOf(
  module: string,
  first: ModuleMigration,
  tables: SystemTables,
  host: ModuleHost,
): MigrationList {
  const [shared, own] = [migrationList(), migrationList(module)];
  if (tables.all(own.find).length > 0) return own;
  const [begun] = readApplied(shared, tables, host);
  if (begun === undefined || isSameMigration(begun.sql, first.text)) return shared;
  const names = tables.all(MODULES_WITH_SHARED_LIST);
  return names.some(({ name }) => name === module) ? shared : own;
}

/**
 * Reads the applied migrations with user permissions. The migrations table belongs to the user, who may have
 * replaced it with a view.
 */
function readApplied(
  list: MigrationList,
  tables: SystemTables,
  host: ModuleHost,
): readonly AppliedMigration[] {
  if (tables.all(list.find).length === 0) return [];
  const [rows = []] = host.batch([{ sql: list.select }]);
  return rows as unknown as readonly AppliedMigration[];
}

function applyOne(
  list: MigrationList,
  number: number,
  text: string,
  statements: readonly UserStatement[],
  host: ModuleHost,
): void {
  const record = [{ sql: list.create }, { sql: list.add, params: [number, text] }];
  try {
    if (statements.some(({ sql }) => callsCounter(sql))) {
      host.batch([...record, ...list.resetCounters.map((sql) => ({ sql }))]);
      // Queries keep the positions that `inMigration` expects.
      record.fill({ sql: "SELECT NULL" });
    }
    host.batch([...record, ...statements]);
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    const position = error.details.statement_index ?? 0;
    const failed = statements[position - record.length];
    if (isCheck(failed) && /^(?:constraint_failed|sql_error)$/.test(error.code)) {
      throw brokenRebuild(number, problemOf(failed, error.message));
    }
    const checks = [...record, ...statements].slice(0, position + 1).filter(isCheck);
    const { message, details } = inMigration(number, statements.filter((each) => !isCheck(each)).length, {
      message: error.message,
      details: { ...error.details, statement_index: position - checks.length },
    });
    throw new NodeError(error.code, message, details, { cause: error });
  }
}
