import { HEADER_BYTES, pageSizeOf } from "../../core/pages/database_header.ts";

/** The result is only for a warning, so a directory of uploads must not delay the start or fill the log. */
const ENTRIES_MAX = 1_000;
const NAMES_MAX = 10;

/** Returns the directory's other SQLite files, which reveal a misspelled `--replicate`. Call this before mounting. */
export function unreplicatedDatabases(directory: string, replicated: readonly string[]): string[] {
  return Deno.readDirSync(directory).take(ENTRIES_MAX)
    .filter(({ name, isFile }) => isFile && !replicated.includes(name) && !name.endsWith(".before-walraft"))
    .map(({ name }) => name)
    .filter((name) => isDatabase(`${directory}/${name}`))
    .take(NAMES_MAX).toArray().sort();
}

function isDatabase(path: string): boolean {
  try {
    using file = Deno.openSync(path);
    const header = new Uint8Array(HEADER_BYTES);
    file.readSync(header);
    return pageSizeOf(header) !== undefined;
  } catch {
    return false;
  }
}
