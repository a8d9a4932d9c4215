/** Reads and extends Drizzle's table of applied migrations, whose columns and rules depend on the version. */
import { readFileSync } from "node:fs";
import type { MigrationConfig, MigrationMeta } from "drizzle-orm/migrator";
import { warnOnce } from "../../common/warn_once.ts";
import type { Database } from "../database.ts";
import type { SqlStatement } from "../values/row_types.ts";
import { sql } from "../values/sql_tag.ts";
import { invalidArgument, isWalraftError } from "../walraft_error.ts";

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

/** Drizzle 0 applies only the migrations that are newer than every applied one. */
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
  for (const migration of unrecorded(migrations, rows)) {
    if (!isPending(migration)) warnOfSkipped(db, config, migrations.indexOf(migration), latestMs);
  }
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

function warnOfSkipped(db: Database, config: MigrationConfig, index: number, latestMs: number): void {
  const path = `${config.migrationsFolder}/meta/_journal.json`;
  const { tag, when } = JSON.parse(readFileSync(path, "utf8")).entries[index];
  warnOnce(
    `skipped migration ${tag}, which was never applied to database ${db.name}: its timestamp ${when} is not ` +
      `later than the last applied migration's; to apply it, set its "when" in ${path} to ${latestMs + 1}`,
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
