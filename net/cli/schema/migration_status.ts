/** Compares migration files with a database's history, without writing. */
import {
  ADD_MIGRATION,
  CREATE_MIGRATIONS,
  isSameMigration,
} from "../../../core/sql/procedures/built_in/migration_table.ts";
import { changed, hasTable, readApplied } from "../../client/migrate.ts";
import type { MigrationStatement } from "../../client/migration_script.ts";
import type { Database } from "../../client/mod.ts";
import { type DrizzleFolder, readHistory } from "../../client/orm/drizzle_history.ts";
import { editOf } from "./drizzle_folder.ts";
import type { MigrationFile } from "./migration_files.ts";
import { type MigrationPlan, type PlanOptions, readRepeatable, REPEATABLE_TABLE } from "./migration_plan.ts";

export interface PendingFile {
  readonly file: MigrationFile;
  /** The statements that record the file in the history before it runs. */
  readonly records: readonly MigrationStatement[];
}

export interface MigrationStatus {
  /** The statements that bring the history table up to date. */
  readonly updates: readonly MigrationStatement[];
  readonly pending: readonly PendingFile[];
  /** The files that changed after they were applied, each with the error that a real run would give. */
  readonly edited: readonly { readonly file: MigrationFile; readonly error: Error }[];
}

export async function readStatus(
  db: Database,
  plan: MigrationPlan,
  options: PlanOptions,
): Promise<MigrationStatus> {
  const { versioned, repeatable } = plan;
  const folder = versioned[0]?.drizzle?.folder;
  if (folder !== undefined) return await readDrizzleStatus(db, folder, versioned, options);
  const { call, mustExist } = options;
  const applied = await readApplied(db, call, mustExist);
  const pending: PendingFile[] = [];
  const edited: MigrationStatus["edited"][number][] = [];
  for (const [at, file] of versioned.entries()) {
    if (applied[at] === undefined) {
      pending.push({
        file,
        records: [CREATE_MIGRATIONS, { sql: ADD_MIGRATION, params: [at + 1, file.sql] }],
      });
    } else if (!isSameMigration(applied[at].sql, file.sql)) {
      edited.push({ file, error: await changed(db, at + 1, applied[at], file.sql, call) });
    }
  }
  const hasRepeated = repeatable.length > 0 && await hasTable(db, REPEATABLE_TABLE, call, mustExist);
  for (const file of repeatable) {
    if (!hasRepeated || !(await readRepeatable(db, file, call)).isSame) pending.push({ file, records: [] });
  }
  return { updates: [], pending, edited };
}

async function readDrizzleStatus(
  db: Database,
  folder: DrizzleFolder,
  files: readonly MigrationFile[],
  { call, mustExist }: PlanOptions,
): Promise<MigrationStatus> {
  const history = await readHistory(db, folder, call, mustExist);
  const pending: PendingFile[] = [];
  const edited: MigrationStatus["edited"][number][] = [];
  for (const file of files) {
    const { migration } = file.drizzle!;
    const error = editOf(db, history, migration);
    if (error !== undefined) edited.push({ file, error });
    else if (history.isPending(migration)) pending.push({ file, records: [history.record(migration)] });
  }
  return { updates: history.updates, pending, edited };
}
