/** Recognizes the output of Drizzle Kit, and orders and hashes its files as Drizzle does. */
import { createHash } from "node:crypto";
import { messageOf } from "../../../core/base/thrown.ts";
import type { Database } from "../../client/mod.ts";
import {
  DRIZZLE_TABLE,
  type DrizzleFolder,
  type DrizzleMigration,
  type History,
} from "../../client/orm/drizzle_history.ts";
import { statOf } from "../backup/file_stream.ts";
import type { MigrationFile } from "./migration_files.ts";

export interface DrizzleFile {
  readonly folder: DrizzleFolder;
  readonly migration: DrizzleMigration;
}

interface Entry {
  /** The file's path relative to the directory. */
  readonly path: string;
  readonly folderMillis: number;
  readonly name?: string;
}

/** Returns the files in Drizzle's order and with their `drizzle` field, or unchanged if another tool wrote them. */
export async function withDrizzleFolder(
  directory: string,
  files: readonly MigrationFile[],
): Promise<readonly MigrationFile[]> {
  const journal = await readJournal(`${directory}/meta/_journal.json`);
  const entries = journal ?? await readSubdirectories(directory, files);
  if (entries === undefined) return files;
  const stray = files.find(({ name }) => !entries.some(({ path }) => path === name));
  if (stray !== undefined) {
    throw new Error(
      `Cannot migrate: Drizzle would ignore ${directory}/${stray.name}; ` +
        "move its SQL to a file from `drizzle-kit generate --custom`, or remove it",
    );
  }
  const migrations: DrizzleMigration[] = [];
  const folder: DrizzleFolder = {
    version: journal === undefined ? 1 : 0,
    migrationsFolder: directory,
    migrations,
  };
  const ordered: MigrationFile[] = [];
  for (const { path, ...entry } of entries) {
    const file = files.find(({ name }) => name === path);
    if (file === undefined) {
      throw new Error(`Cannot migrate: Drizzle's journal lists ${path}, which ${directory} lacks`);
    }
    // `file.sql` has normalized line endings, but Drizzle hashes the file as it is.
    const raw = new TextDecoder("utf-8", { ignoreBOM: true }).decode(
      await Deno.readFile(`${directory}/${path}`),
    );
    const migration = { ...entry, text: file.sql, hash: hashOf(raw) };
    migrations.push(migration);
    ordered.push({ ...file, drizzle: { folder, migration } });
  }
  return ordered;
}

/** Returns the reason to reject a migration that was edited after it was applied. Line endings do not count. */
export function editOf(db: Database, history: History, migration: DrizzleMigration): Error | undefined {
  if (history.conflict?.migration === migration) return history.conflict.error;
  const { hash, text } = migration;
  const row = history.isPending(migration) ? undefined : history.rowOf(migration);
  // Drizzle stores an empty hash for a bundled migration.
  if (row === undefined || row.hash === "" || row.hash === hash) return undefined;
  if ([text, text.replaceAll("\n", "\r\n")].some((each) => hashOf(each) === row.hash)) return undefined;
  return new Error(
    `Cannot migrate ${db.name}: the file was edited after it was applied; restore it and add a new migration, ` +
      `or accept the edit with UPDATE ${DRIZZLE_TABLE} SET hash = '${hash}' WHERE rowid = ${row.rowid}`,
  );
}

/** Drizzle 0 lists its migrations in a journal. */
async function readJournal(path: string): Promise<Entry[] | undefined> {
  if (await statOf(path) === undefined) return undefined;
  try {
    const { entries } = JSON.parse(await Deno.readTextFile(path));
    return entries.map(({ tag, when }: { tag: unknown; when: unknown }) => {
      if (typeof tag !== "string" || typeof when !== "number") {
        throw new Error('an entry lacks "tag" or "when"');
      }
      return { path: `${tag}.sql`, folderMillis: when };
    });
  } catch (cause) {
    throw new Error(`Cannot read Drizzle's journal ${path}: ${messageOf(cause)}`, { cause });
  }
}

/** Drizzle 1 has the same layout as Prisma, but adds snapshots. A subdirectory's name starts with its time in UTC. */
async function readSubdirectories(
  directory: string,
  files: readonly MigrationFile[],
): Promise<Entry[] | undefined> {
  const names = files.flatMap(({ name }) => /^(\d{14}.*)\/migration\.sql$/.exec(name)?.[1] ?? []);
  const snapshots = await Promise.all(names.map((name) => statOf(`${directory}/${name}/snapshot.json`)));
  if (snapshots.every((found) => found === undefined)) return undefined;
  return names.sort((left, right) => left.localeCompare(right, "en")).map((name) => {
    const [year, month, ...rest] = name.slice(0, 14).match(/^\d{4}|\d\d/g)!.map(Number);
    return { path: `${name}/migration.sql`, name, folderMillis: Date.UTC(year!, month! - 1, ...rest) };
  });
}

function hashOf(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
