/** `walraft/drizzle/migrator`. As in Drizzle, it is a separate entry point because it reads files. */
import { type MigrationConfig, readMigrationFiles } from "drizzle-orm/migrator";
import { foreignKeysSwitch } from "../../../core/sql_text/foreign_keys_switch.ts";
import type { Database } from "../database.ts";
import { forwardStatements } from "../migration_script.ts";
import { applyPending, openHistory } from "./drizzle_history.ts";
import { installedMajorVersion } from "./drizzle_version.ts";

/**
 * Applies Drizzle Kit's pending migrations, and records them in Drizzle's history table. Each is atomic and is
 * applied once, even if programs start concurrently.
 */
export async function migrate(
  { $client: db }: { readonly $client: Database },
  config: MigrationConfig,
): Promise<void> {
  const version = installedMajorVersion();
  const migrations = readMigrationFiles(config).map((each) => (
    { ...each, text: each.sql.join("--> statement-breakpoint") }
  ));
  const history = await openHistory(db, { ...config, version, migrations }, {}, false);
  // Drizzle Kit turns foreign keys back on after its first table rebuild, so a second rebuild would delete rows.
  const statementsOf = (at: number) =>
    forwardStatements(migrations[at]!.sql).map((each) =>
      foreignKeysSwitch(String(each)) === "on" ? "PRAGMA foreign_keys = OFF" : each
    );
  await applyPending(db, history, migrations, statementsOf, { foreignKeys: "off" });
}
