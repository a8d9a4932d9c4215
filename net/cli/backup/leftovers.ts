/** Detects changes that are still in a SQLite file's WAL or journal: https://www.sqlite.org/tempfiles.html */

import { hasJournalMagic, JOURNAL_MAGIC } from "../../../core/mount/sqlite_format/journal_format.ts";
import { statOf } from "./file_stream.ts";
import { shellQuote } from "./shell_word.ts";

/**
 * Throws if the database has changes in a WAL or journal. For a symlink, this function looks next to both the
 * link and its target. SQLite before 3.10 puts these files next to the link, and later versions put them next
 * to the target.
 * @returns false if the check was inconclusive: the file has hard links, so a WAL or journal could be in
 * another directory
 */
export async function checkNoLeftovers(path: string): Promise<boolean> {
  const real = await Deno.realPath(path);
  const { nlink } = await Deno.stat(real);
  const hasOtherNames = nlink !== null && nlink > 1;
  const others = hasOtherNames ? await namesWithLeftovers(real) : [];
  for (const name of new Set([path, real, ...others])) {
    const leftover = await findLeftover(name);
    if (leftover !== undefined) throw new Error(`changes are still in ${leftover}; ${howToCopy(name)}`);
  }
  return !hasOtherNames;
}

/** Returns the WAL or journal that SQLite would apply to the database at this path, if any. */
export async function findLeftover(name: string): Promise<string | undefined> {
  for (const leftover of [`${name}-wal`, `${name}-journal`]) if (await hasChanges(leftover)) return leftover;
  return undefined;
}

/** Returns advice on how to copy a database file that is in use. */
function howToCopy(path: string): string {
  return `close the programs that use it, or take a copy: sqlite3 ${shellQuote(path)} ".backup 'copy.db'"`;
}

/**
 * Returns a file's hard links that have a journal or WAL next to them. Only the file's own directory is
 * searched.
 */
async function namesWithLeftovers(path: string): Promise<string[]> {
  const { ino, dev } = await Deno.stat(path);
  const directory = path.slice(0, path.lastIndexOf("/") + 1);
  const found: string[] = [];
  for await (const entry of Deno.readDir(directory)) {
    const [, name] = /^(.+)-(?:wal|journal)$/.exec(entry.name) ?? [];
    const other = name === undefined ? undefined : await statOf(directory + name);
    if (other?.ino === ino && other.dev === dev) found.push(directory + name);
  }
  return found;
}

async function hasChanges(path: string): Promise<boolean> {
  const info = await statOf(path);
  if (info === undefined || info.size === 0) return false;
  if (path.endsWith("-wal")) return true;
  using file = await Deno.open(path);
  const start = new Uint8Array(JOURNAL_MAGIC.length);
  await file.read(start);
  return hasJournalMagic(start);
}
