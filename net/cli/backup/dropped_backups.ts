/** Sets aside the backups of dropped databases in a reused directory, so that `restore --all` does not revive them. */
import { withoutCaseSuffix } from "../../../core/base/names/case_suffix.ts";
import { visible } from "../../common/visible_text.ts";
import { statOf } from "./file_stream.ts";
import { entriesOf } from "./named_files.ts";

/** It has one subdirectory for each run, so that no file is ever overwritten. */
const SET_ASIDE = "_walraft.dropped";
/** The files that belong to a backup, including those that SQLite leaves if the backup is opened. */
const SUFFIXES = ["", ".paused", ".undone", ".release", "-wal", "-shm", "-journal"];

/**
 * Moves the backups of databases that no longer exist, and returns the lines to print.
 * @param existing the names of all databases
 * @param own the files that this cluster wrote. Any other file stays.
 */
export async function setAsideDropped(
  directory: string,
  existing: ReadonlySet<string>,
  own: ReadonlySet<string>,
): Promise<string[]> {
  const target = `${directory}/${SET_ASIDE}/${new Date().toISOString().replace(/[-:]/g, "")}`;
  const entries = await entriesOf(directory);
  const lines: string[] = [];
  for (const file of [...entries].filter(isBackup).sort()) {
    const name = withoutCaseSuffix(file.slice(0, -".db".length));
    if (existing.has(name)) continue;
    if (!own.has(file)) {
      lines.push(
        `Note: ${directory}/${
          visible(file)
        } is not part of this backup, but restore --all would restore it; ` +
          "remove it if its database was dropped",
      );
      continue;
    }
    await Deno.mkdir(target, { recursive: true, mode: 0o700 });
    for (const each of SUFFIXES.map((suffix) => file + suffix).filter((each) => entries.has(each))) {
      await Deno.rename(`${directory}/${each}`, `${target}/${each}`);
    }
    lines.push(`${name}: no longer exists, so its backup was moved to ${target}/${file}`);
  }
  return lines;
}

/** Returns the lines with which a restore names the files that it leaves out. */
export async function describeSetAside(directory: string): Promise<string[]> {
  const lines: string[] = [];
  for (const run of [...await entriesOf(`${directory}/${SET_ASIDE}`)].sort()) {
    const path = `${directory}/${SET_ASIDE}/${run}`;
    if (!(await statOf(path))?.isDirectory) continue;
    for (const file of [...await entriesOf(path)].filter(isBackup).sort()) {
      lines.push(`Note: ${visible(`${path}/${file}`)} is not restored, because its database was dropped`);
    }
  }
  return lines;
}

function isBackup(file: string): boolean {
  return file.endsWith(".db");
}
