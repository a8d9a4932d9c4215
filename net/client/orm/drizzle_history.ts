/** Reads and extends Drizzle's table of applied migrations, whose columns and rules depend on the version. */
import { readFileSync } from "node:fs";
import type { MigrationConfig, MigrationMeta } from "drizzle-orm/migrator";
import type { Database } from "../database.ts";
import type { SqlStatement } from "../values/row_types.ts";
import { sql } from "../values/sql_tag.ts";
import { invalidArgument, isWalraftError, type WalraftError } from "../walraft_error.ts";

/** Only Drizzle 1 names its migrations. */
export type DrizzleMigration = MigrationMeta & { readonly name?: string };

export interface History {
  /** Creates the table unless it exists. */
  readonly create: SqlStatement;
  isPending(migration: DrizzleMigration): boolean;
  /** Returns an insert whose hash is NULL, and which therefore fails, if another program applied the migration. */
  record(migration: DrizzleMigration): SqlStatement;
}

interface Row {
  readonly rowid: number;
  readonly hash: string;
  readonly created_at: number;
  readonly name?: string | null;
}

const tableOf = (config: MigrationConfig) => sql.identifier(config.migrationsTable ?? "__drizzle_migrations");

async function readRows(db: Database, create: SqlStatement, config: MigrationConfig) {
  const { results } = await db.batch<Row>([create, sql`SELECT rowid AS rowid, * FROM ${tableOf(config)}`], {
    integers: "number",
  });
  return results[1]!;
}

/** Drizzle 0 applies only the migrations that are newer than every applied one. An older one is an error. */
export async function historyV0(
  db: Database,
  migrations: readonly DrizzleMigration[],
  config: MigrationConfig,
): Promise<History> {
  const table = tableOf(config);
  const create =
    sql`CREATE TABLE IF NOT EXISTS ${table} (id SERIAL PRIMARY KEY, hash text NOT NULL, created_at numeric)`;
  const { rows } = await readRows(db, create, config);
  const latestMs = rows.reduce((ms, row) => Math.max(ms, row.created_at), -Infinity);
  const isPending = ({ folderMillis }: DrizzleMigration): boolean => folderMillis > latestMs;
  const skipped = unrecorded(migrations, rows).filter((migration) => !isPending(migration));
  if (skipped.length > 0) throw skippedError(db, config, migrations, skipped, latestMs);
  return {
    create,
    isPending,
    record: ({ hash, folderMillis: ms }) =>
      sql`INSERT INTO ${table} (hash, created_at)
        SELECT iif(count(*) = 0, ${hash}, NULL), ${ms} FROM ${table} WHERE created_at = ${ms} AND hash = ${hash}`,
  };
}

/** Returns the migrations that have no row. A row still counts if either the file or its timestamp was edited. */
function unrecorded(migrations: readonly DrizzleMigration[], rows: readonly Row[]): DrizzleMigration[] {
  const isExact = (migration: DrizzleMigration, row: Row): boolean =>
    row.hash === migration.hash && row.created_at === migration.folderMillis;
  const edited = rows.filter((row) => !migrations.some((migration) => isExact(migration, row)));
  return migrations.filter((migration) =>
    !rows.some((row) => isExact(migration, row)) &&
    !edited.some((row) => row.hash === migration.hash || row.created_at === migration.folderMillis)
  );
}

function skippedError(
  db: Database,
  config: MigrationConfig,
  migrations: readonly DrizzleMigration[],
  skipped: readonly DrizzleMigration[],
  latestMs: number,
): WalraftError {
  const path = `${config.migrationsFolder}/meta/_journal.json`;
  const { entries } = JSON.parse(readFileSync(path, "utf8"));
  const fixes = skipped.map((migration, i) =>
    `To apply ${entries[migrations.indexOf(migration)].tag}, set its "when" in ${path} to ${
      latestMs + 1 + i
    }. ` +
    `If the database already has its changes, record it instead: INSERT INTO ${tableOf(config).sql} ` +
    `(hash, created_at) VALUES ('${migration.hash}', ${migration.folderMillis})`
  );
  return invalidArgument(
    `Cannot migrate database ${db.name}: Drizzle would skip ${skipped.length} of its unapplied migrations, whose ` +
      `timestamps are not later than the last applied one (${latestMs}).\n${fixes.join("\n")}`,
  );
}

/** Drizzle 1 applies every migration whose name is not in the table, and adds names to a table from Drizzle 0. */
export async function historyV1(
  db: Database,
  migrations: readonly DrizzleMigration[],
  config: MigrationConfig,
): Promise<History> {
  const table = tableOf(config);
  const create = sql`CREATE TABLE IF NOT EXISTS ${table}
    (id INTEGER PRIMARY KEY, hash text NOT NULL, created_at numeric, name text, applied_at TEXT)`;
  const { rows, columns } = await readRows(db, create, config);
  const names = rows.map((row) => row.name ?? nameOf(row, migrations, config));
  if (!columns.includes("name")) {
    await db.batch([
      sql`ALTER TABLE ${table} ADD COLUMN name text`,
      sql`ALTER TABLE ${table} ADD COLUMN applied_at TEXT`,
      ...rows.map(({ rowid }, i) => sql`UPDATE ${table} SET name = ${names[i]!} WHERE rowid = ${rowid}`),
    ]).catch((error) => {
      // Another program may have added the columns in the meantime.
      if (!isWalraftError(error) || !error.message.includes("duplicate column name: name")) throw error;
    });
  }
  return {
    create,
    isPending: ({ name }) => !names.includes(name!),
    record: ({ hash, folderMillis, name }) =>
      sql`INSERT INTO ${table} (hash, created_at, name, applied_at)
        SELECT iif(count(*) = 0, ${hash}, NULL), ${folderMillis}, ${name!}, ${new Date().toISOString()}
        FROM ${table} WHERE name = ${name!}`,
  };
}

/** Finds the migration that Drizzle 0 recorded. Drizzle 1 keeps only the whole seconds of its timestamp. */
function nameOf(row: Row, migrations: readonly DrizzleMigration[], config: MigrationConfig): string {
  const secondMs = row.created_at - row.created_at % 1_000;
  const sameSecond = migrations.filter(({ folderMillis }) => folderMillis === secondMs);
  const [match] = sameSecond.length === 1
    ? sameSecond
    : [...sameSecond, ...migrations].filter(({ hash }) => hash === row.hash);
  if (match !== undefined) return match.name!;
  throw invalidArgument(
    `Cannot migrate: the applied migration with timestamp ${row.created_at} and hash ${row.hash} is not in ` +
      `${config.migrationsFolder}; restore its directory, or delete its row from the history table`,
  );
}
