/** `walraft/drizzle/migrator`. As in Drizzle, it is a separate entry point because it reads files. */
import { type MigrationConfig, readMigrationFiles } from "drizzle-orm/migrator";
import { foreignKeysSwitch } from "../../../core/sql_text/foreign_keys_switch.ts";
import type { Database } from "../database.ts";
import { placed, requireTriggers, runMigration } from "../migrate.ts";
import { forwardStatements } from "../migration_script.ts";
import { isWalraftError } from "../walraft_error.ts";
import { historyV0, historyV1 } from "./drizzle_history.ts";
import { installedMajorVersion } from "./drizzle_version.ts";

/**
 * Applies Drizzle Kit's pending migrations, and records them in Drizzle's history table. Each is atomic and is
 * applied once, even if programs start concurrently.
 */
export async function migrate(
  { $client: db }: { readonly $client: Database },
  config: MigrationConfig,
): Promise<void> {
  const readHistory = installedMajorVersion() === 0 ? historyV0 : historyV1;
  const migrations = readMigrationFiles(config);
  const history = await readHistory(db, migrations, config);
  for (const [i, migration] of migrations.entries()) {
    if (!history.isPending(migration)) continue;
    // Drizzle Kit turns foreign keys back on after its first table rebuild, so a second rebuild would delete rows.
    const statements = forwardStatements(migration.sql).map((each) =>
      foreignKeysSwitch(String(each)) === "on" ? "PRAGMA foreign_keys = OFF" : each
    );
    const record = history.record(migration);
    const later = () =>
      migrations.slice(i + 1).filter((each) => history.isPending(each)).flatMap(({ sql }) =>
        forwardStatements(sql)
      );
    try {
      await requireTriggers(db, statements, later);
      await runMigration(db, [history.create, record, ...statements], { foreignKeys: "off" }, record);
    } catch (error) {
      const isLate = isWalraftError(error, "constraint_failed") && error.details.statement_index === 1;
      if (!isLate) throw placed(i + 1, statements.length, error);
    }
  }
}
