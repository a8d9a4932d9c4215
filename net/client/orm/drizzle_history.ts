/**
 * Reads and extends Drizzle's table of applied migrations, whose columns and rules depend on the version. The CLI
 * uses it too, so it must not import Drizzle.
 */
import { readFileSync } from "node:fs";
import { isSameMigration } from "../../../core/sql/procedures/built_in/migration_table.ts";
import type { Database } from "../database.ts";
import { hasTable, placed, readApplied, runMigration, withRebuildChecks } from "../migrate.ts";
import type { MigrationStatement } from "../migration_script.ts";
import type { MigrateOptions, SqlStatement } from "../values/row_types.ts";
import { sql } from "../values/sql_tag.ts";
import { invalidArgument, isWalraftError, type WalraftError } from "../walraft_error.ts";

export interface DrizzleMigration {
  /** The file's text. */
  readonly text: string;
  readonly hash: string;
  readonly folderMillis: number;
  /** Only Drizzle 1 records the names of its migrations. */
  readonly name?: string;
}

export interface DrizzleFolder {
  readonly version: 0 | 1;
  readonly migrationsFolder: string;
  readonly migrationsTable?: string | undefined;
  readonly migrations: readonly DrizzleMigration[];
}

export interface History {
  /** Creates the table unless it exists. */
  readonly create: SqlStatement;
  /** The statements that bring the table up to date. The methods describe the table after them. */
  readonly updates: readonly SqlStatement[];
  /** Set if `applied_migration` has another version of a migration, which then must not run again. */
  readonly conflict?: { readonly migration: DrizzleMigration; readonly error: Error } | undefined;
  isPending(migration: DrizzleMigration): boolean;
  rowOf(migration: DrizzleMigration): Row | undefined;
  /** Returns an insert whose hash is NULL, and which therefore fails, if another program applied the migration. */
  record(migration: DrizzleMigration): SqlStatement;
}

interface Row {
  /** Undefined if the row is not stored yet. */
  readonly rowid?: number;
  readonly hash: string;
  readonly created_at: number;
  readonly name?: string | null | undefined;
}

export const DRIZZLE_TABLE = "__drizzle_migrations";

const tableOf = (folder: DrizzleFolder) => sql.identifier(folder.migrationsTable ?? DRIZZLE_TABLE);

/**
 * Reads the history without writing. Migrations that `walraft migrate` recorded in `applied_migration`, as it did up
 * to 0.13.0, count as applied, and `updates` copies them. That table is never changed.
 * @param mustExist whether to reject with `database_not_found` if the database is missing
 */
export async function readHistory(
  db: Database,
  folder: DrizzleFolder,
  options: MigrateOptions,
  mustExist: boolean,
): Promise<History> {
  const exists = await hasTable(db, folder.migrationsTable ?? DRIZZLE_TABLE, options, mustExist);
  const select = sql`SELECT rowid AS rowid, * FROM ${tableOf(folder)}`;
  const stored = exists
    ? await db.query<Row>(select.sql, [], { ...options, level: "linearizable", integers: "number" })
    : undefined;
  const rows = (stored?.rows ?? []).map((row) =>
    folder.version === 0 ? row : { ...row, name: row.name ?? nameOf(row, folder) }
  );
  const missing = folder.version === 0
    ? unrecorded(folder.migrations, rows)
    : folder.migrations.filter(({ name }) => !rows.some((row) => row.name === name));
  const { adopted, conflict } = await findAdopted(db, folder, missing, options);
  const all = [
    ...rows,
    ...adopted.map(({ hash, folderMillis, name }) => ({ hash, created_at: folderMillis, name })),
  ];
  const history = folder.version === 0
    ? historyV0(db, folder, all, conflict?.migration)
    : historyV1(folder, all);
  const lacksNames = folder.version === 1 && stored?.columns.includes("name") === false;
  const updates = [
    ...exists ? [] : [history.create],
    ...lacksNames ? addNames(folder, rows) : [],
    ...adopted.map((migration) => history.record(migration)),
  ];
  return { ...history, updates, conflict };
}

/** Like `readHistory`, but also runs the `updates`. */
export async function openHistory(
  db: Database,
  folder: DrizzleFolder,
  options: MigrateOptions,
  mustExist: boolean,
): Promise<History> {
  const history = await readHistory(db, folder, options, mustExist);
  if (history.conflict !== undefined) throw history.conflict.error;
  if (history.updates.length === 0) return history;
  try {
    await db.batch(history.updates, options);
    return history;
  } catch (error) {
    // Another program may have made the same updates in the meantime.
    const later = await readHistory(db, folder, options, mustExist);
    if (later.updates.length > 0) throw error;
    return later;
  }
}

/**
 * Applies and records the pending migrations, each in one transaction.
 * @param statementsOf returns the statements of the migration at a position
 * @param onApplied receives the position of each migration that this call applied
 */
export async function applyPending(
  db: Database,
  history: History,
  migrations: readonly DrizzleMigration[],
  statementsOf: (at: number) => readonly MigrationStatement[],
  options: MigrateOptions,
  onApplied: (at: number) => void = () => {},
): Promise<void> {
  const pending = [...migrations.keys()].filter((at) => history.isPending(migrations[at]!));
  for (const at of pending) {
    const statements = statementsOf(at);
    const record = history.record(migrations[at]!);
    const later = () => pending.filter((each) => each > at).flatMap((each) => statementsOf(each));
    try {
      const earlier = migrations.slice(0, at).map(({ text }) => text);
      const checked = await withRebuildChecks(db, statements, { earlier, later }, options);
      await runMigration(db, [history.create, record, ...checked], options, record);
      onApplied(at);
    } catch (error) {
      const isLate = isWalraftError(error, "constraint_failed") && error.details.statement_index === 1;
      if (!isLate) throw placed(at + 1, statements.length, error);
    }
  }
}

/** Finds the `missing` migrations in `applied_migration`, which may also hold an unrelated list. */
async function findAdopted(
  db: Database,
  { migrations, migrationsFolder }: DrizzleFolder,
  missing: readonly DrizzleMigration[],
  options: MigrateOptions,
): Promise<{ readonly adopted: DrizzleMigration[] } & Pick<History, "conflict">> {
  const rows = missing.length === 0 ? [] : await readApplied(db, options, false);
  const matched = new Set<DrizzleMigration>();
  const unmatched = rows.filter((row) => {
    const match = migrations.find((each) => !matched.has(each) && isSameMigration(row.sql, each.text));
    if (match !== undefined) matched.add(match);
    return match === undefined;
  });
  const adopted = missing.filter((migration) => matched.has(migration));
  const edited = unmatched.find(({ number }) => {
    const migration = migrations[number - 1]!;
    return matched.size > 0 && !matched.has(migration) && missing.includes(migration);
  });
  if (edited === undefined) return { adopted };
  const { number } = edited;
  const error = invalidArgument(
    `Cannot migrate ${db.name}: applied_migration has different SQL for migration ${number} of ${migrationsFolder}; ` +
      `restore the original SQL or, if that migration never ran, DELETE FROM applied_migration WHERE number = ${number}`,
  );
  return { adopted, conflict: { migration: migrations[number - 1]!, error } };
}

type Rules = Omit<History, "updates">;

/**
 * Drizzle 0 applies only the migrations that are newer than every applied one. An older one is an error.
 * @param conflicting a migration that has no row, and is reported in another way
 */
function historyV0(
  db: Database,
  folder: DrizzleFolder,
  rows: readonly Row[],
  conflicting: DrizzleMigration | undefined,
): Rules {
  const table = tableOf(folder);
  const latestMs = rows.reduce((ms, row) => Math.max(ms, row.created_at), -Infinity);
  const isPending = ({ folderMillis }: DrizzleMigration): boolean => folderMillis > latestMs;
  const skipped = unrecorded(folder.migrations, rows).filter((each) =>
    !isPending(each) && each !== conflicting
  );
  if (skipped.length > 0) throw skippedError(db, folder, skipped, latestMs);
  return {
    create:
      sql`CREATE TABLE IF NOT EXISTS ${table} (id SERIAL PRIMARY KEY, hash text NOT NULL, created_at numeric)`,
    isPending,
    rowOf: ({ hash, folderMillis }) =>
      rows.find((row) => row.hash === hash) ?? rows.find((row) => row.created_at === folderMillis),
    record: ({ hash, folderMillis: ms }) => sql`INSERT INTO ${table} (hash, created_at)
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
  folder: DrizzleFolder,
  skipped: readonly DrizzleMigration[],
  latestMs: number,
): WalraftError {
  const path = `${folder.migrationsFolder}/meta/_journal.json`;
  const { entries } = JSON.parse(readFileSync(path, "utf8"));
  const fixes = skipped.map((migration, i) =>
    `To apply ${entries[folder.migrations.indexOf(migration)].tag}, set its "when" in ${path} to ${
      latestMs + 1 + i
    }. ` +
    `If the database already has its changes, record it instead: INSERT INTO ${tableOf(folder).sql} ` +
    `(hash, created_at) VALUES ('${migration.hash}', ${migration.folderMillis})`
  );
  return invalidArgument(
    `Cannot migrate database ${db.name}: Drizzle would skip ${skipped.length} of its unapplied migrations, whose ` +
      `timestamps are not later than the last applied one (${latestMs}).\n${fixes.join("\n")}`,
  );
}

/** Drizzle 1 applies every migration whose name is not in the table. */
function historyV1(folder: DrizzleFolder, rows: readonly Row[]): Rules {
  const table = tableOf(folder);
  const rowOf = ({ name }: DrizzleMigration): Row | undefined => rows.find((row) => row.name === name);
  return {
    create: sql`CREATE TABLE IF NOT EXISTS ${table}
    (id INTEGER PRIMARY KEY, hash text NOT NULL, created_at numeric, name text, applied_at TEXT)`,
    isPending: (migration) => rowOf(migration) === undefined,
    rowOf,
    record: ({ hash, folderMillis, name }) => sql`INSERT INTO ${table} (hash, created_at, name, applied_at)
        SELECT iif(count(*) = 0, ${hash}, NULL), ${folderMillis}, ${name!}, ${new Date().toISOString()}
        FROM ${table} WHERE name = ${name!}`,
  };
}

/** Upgrades a table from Drizzle 0, as Drizzle 1 does. */
function addNames(folder: DrizzleFolder, rows: readonly Row[]): SqlStatement[] {
  const table = tableOf(folder);
  return [
    sql`ALTER TABLE ${table} ADD COLUMN name text`,
    sql`ALTER TABLE ${table} ADD COLUMN applied_at TEXT`,
    ...rows.map(({ rowid, name }) => sql`UPDATE ${table} SET name = ${name!} WHERE rowid = ${rowid!}`),
  ];
}

/** Finds the migration that Drizzle 0 recorded. Drizzle 1 keeps only the whole seconds of its timestamp. */
function nameOf(row: Row, { migrations, migrationsFolder }: DrizzleFolder): string {
  const secondMs = row.created_at - row.created_at % 1_000;
  const sameSecond = migrations.filter(({ folderMillis }) => folderMillis === secondMs);
  const [match] = sameSecond.length === 1
    ? sameSecond
    : [...sameSecond, ...migrations].filter(({ hash }) => hash === row.hash);
  if (match !== undefined) return match.name!;
  throw invalidArgument(
    `Cannot migrate: the applied migration with timestamp ${row.created_at} and hash ${row.hash} is not in ` +
      `${migrationsFolder}; restore its directory, or delete its row from the history table`,
  );
}
