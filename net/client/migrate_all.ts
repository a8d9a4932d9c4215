import type { Client } from "./client.ts";
import type { PatternReport } from "./database_patterns.ts";
import { eachDatabase } from "./each_database.ts";
import { migrate, type Migration, toSteps } from "./migrate.ts";
import type { MigrateOptions } from "./values/row_types.ts";

export interface MigrateAllOptions extends MigrateOptions {
  /** How many databases to migrate concurrently. The default of 4 leaves capacity for the cluster's other work. */
  readonly concurrency?: number;
  /** Called when a database succeeds or fails. `left` is the number of databases not yet started. */
  readonly onProgress?: (result: DatabaseMigration, left: number) => void;
  /**
   * Called before the first migration. The report lists any skipped databases and any patterns that matched
   * nothing.
   */
  readonly onPatterns?: (report: PatternReport) => void;
}

/** The result of migrating one database. */
export interface DatabaseMigration {
  readonly database: string;
  /** The number of migrations that this call applied. It is 0 if none were pending or the first one failed. */
  readonly applied: number;
  readonly error?: Error;
}

/** Implements `Client.migrateAll`. */
export async function migrateAll(
  client: Client,
  databases: string | readonly string[],
  migrations: readonly Migration[],
  options: MigrateAllOptions,
): Promise<DatabaseMigration[]> {
  const { concurrency, onProgress, onPatterns, ...each } = options;
  const steps = toSteps(migrations);
  const applied = new Map<string, number>();
  const results: DatabaseMigration[] = [];
  const work = (database: string, isNamed: boolean): Promise<void> => {
    const onApplied = () => void applied.set(database, (applied.get(database) ?? 0) + 1);
    return migrate(client.database(database), steps, each, onApplied, !isNamed);
  };
  await eachDatabase(
    client,
    databases,
    "migrate",
    { ...each, concurrency, onPatterns },
    work,
    (outcome, left) => {
      const { database, error } = outcome;
      const result = { database, applied: applied.get(database) ?? 0, ...(error && { error }) };
      results.push(result);
      onProgress?.(result, left);
    },
  );
  return results;
}
