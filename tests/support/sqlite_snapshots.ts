import { existsSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import type { GuardedFiles } from "./guarded_files.ts";

/** The contents of `app.db` and its journal or WAL, by name. */
export type Snapshot = Record<string, Uint8Array>;

const NAMES = ["app.db", "app.db-journal", "app.db-wal"];

/** Runs the scripts on one connection of a native SQLite, and returns what a crash after each would leave. */
export function snapshotsAfter(scripts: readonly string[], start: Snapshot = {}): Snapshot[] {
  const directory = Deno.makeTempDirSync();
  for (const [name, bytes] of Object.entries(start)) Deno.writeFileSync(`${directory}/${name}`, bytes);
  const database = new DatabaseSync(`${directory}/app.db`);
  try {
    return scripts.map((script) => {
      database.exec(script);
      const names = NAMES.filter((name) => existsSync(`${directory}/${name}`));
      return Object.fromEntries(names.map((name) => [name, Deno.readFileSync(`${directory}/${name}`)]));
    });
  } finally {
    database.close();
    Deno.removeSync(directory, { recursive: true });
  }
}

/** Creates a table of 40 rows, each of which has about 1,000 bytes. */
export const TABLE = `CREATE TABLE t (n, text);
  WITH RECURSIVE c(i) AS (SELECT 1 UNION SELECT i + 1 FROM c WHERE i < 40)
  INSERT INTO t SELECT i, printf('%.1000c', char(64 + i)) FROM c;`;
/** Leaves a transaction open that has already written to the database. */
export const UNFINISHED = "PRAGMA cache_size = 1; BEGIN; UPDATE t SET text = text || text;";

/** Writes the journal under SQLite's lock, which then ends as it does if the process dies. */
export async function putAsSqlite(files: GuardedFiles, snapshot: Snapshot, prefix = "") {
  const { "app.db": database, ...sides } = snapshot;
  await files.put(`${prefix}app.db`, database!);
  files.guard.noteLocks(files.file(`${prefix}app.db`), { isLocked: true, isReserved: true });
  await putSnapshot(files, sides, prefix);
  files.guard.noteLocks(files.file(`${prefix}app.db`), { isLocked: false });
}

export async function putSnapshot(files: GuardedFiles, snapshot: Snapshot, prefix = "") {
  for (const [name, bytes] of Object.entries(snapshot)) await files.put(prefix + name, bytes);
}
