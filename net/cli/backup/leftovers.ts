/** Changes of a SQLite file that are not in it: https://www.sqlite.org/tempfiles.html */

import { statOf } from "./file_stream.ts";
import { shellWord } from "./shell_word.ts";

/** What a rollback journal that is still needed begins with; one that was kept for later use begins with zeros. */
const JOURNAL_MAGIC = "d9d505f920a163d7";

/**
 * Throws Error when changes of the database lie in a file beside it. SQLite follows links and puts these files beside the real
 * one; versions before 3.10 put them beside the link.
 *
 * @returns false when programs may know the file by a name in another folder (a hard link), and have changes there
 */
export async function mustBeWhole(path: string): Promise<boolean> {
  const real = await Deno.realPath(path);
  const { nlink } = await Deno.stat(real);
  const hasOtherNames = nlink !== null && nlink > 1;
  const others = hasOtherNames ? await namesWithLeftovers(real) : [];
  for (const name of new Set([path, real, ...others])) {
    const beside = await findLeftover(name);
    if (beside !== undefined) throw new Error(`changes are still in ${beside}; ${howToCopy(name)}`);
  }
  return !hasOtherNames;
}

/** The file beside this name whose content SQLite would put into the database. */
export async function findLeftover(name: string): Promise<string | undefined> {
  for (const beside of [`${name}-wal`, `${name}-journal`]) if (await hasChanges(beside)) return beside;
  return undefined;
}

/** What to do with a file that programs use. */
function howToCopy(path: string): string {
  return `close the programs that use it, or take a copy: sqlite3 ${shellWord(path)} ".backup 'copy.db'"`;
}

/** Names in the folder of a file that are the same file and have a journal or a WAL. */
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
  const start = new Uint8Array(JOURNAL_MAGIC.length / 2);
  await file.read(start);
  return start.toHex() === JOURNAL_MAGIC;
}
