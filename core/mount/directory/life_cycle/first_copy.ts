/** Decides whether a mount may store its directory as the first copy. A standby's directory must never become it. */
import type { DirectoryState } from "./directory_state.ts";
import { DirectoryError, listed } from "../errors.ts";
import { type Path, TOP, typeOf } from "../stored_format.ts";

/** Enough for a message. */
const PATHS_FOUND_MAX = 100;

export interface ImportOptions {
  /** Whether the mount has `--import`. */
  readonly imports: boolean;
  /** Whether this machine has the file of a named database that it will import. */
  readonly hasNamedImport: boolean;
}

/** With `wait`, another machine's import is unfinished. */
export type Start = "follow" | "upload" | "wait";

export async function decideStart(
  state: DirectoryState,
  { imports, hasNamedImport }: ImportOptions,
): Promise<Start> {
  const { record: { database, named }, ports, manifest } = state;
  // A first mount completes its files before it writes anything else, so this order cannot mistake it for an old one.
  const written = await writtenDatabases(state);
  const head = await state.tree.head();
  const upload = ports.commandTo("upload");
  if (head?.isComplete) {
    if (!hasNamedImport) return "follow";
    throw new DirectoryError(
      `${database} already has an application's files, so --import cannot add a local database. Move that ` +
        `database away, or if it is the current one, stop every mount, and run: ${upload}`,
    );
  }
  // Without ordinary files, nothing is stored before the named databases.
  if ((head !== undefined || hasNamedImport) && manifest.wasImporting) {
    if (imports || written.length === 0 && localFiles(state).length === 0) return "upload";
    throw new DirectoryError("its import was interrupted; run the command again with --import");
  }
  if (state.copy.position.version > 0) {
    throw new DirectoryError(
      `${database} is missing or incomplete, but it had this directory's files. Check --url, or restore it. ` +
        `To store the local files there instead, run: ${upload}`,
    );
  }
  if (head !== undefined) return "wait";
  if (written.length > 0) {
    throw new DirectoryError(
      `${
        written.join(", ")
      } has data, but ${database} has no files yet. Stop every mount, and run this on the ` +
        `machine that has the application's current files: ${upload}`,
    );
  }
  const files = localFiles(state);
  if (imports ? hasNamedImport || named.length === 0 && files.length > 0 : files.length === 0) {
    return "upload";
  }
  if (files.length === 0) {
    if (await ports.queries.pageCountOf(database) !== undefined) return "wait";
    throw new DirectoryError(
      `there is no file to import, and ${database} does not exist. Start the import on the machine that has the ` +
        "files, or omit --import to start with an empty directory",
    );
  }
  if (hasNamedImport || named.length === 0) {
    throw new DirectoryError(
      `it has files that ${database} lacks (${listed(files)}); pass --import to store them`,
    );
  }
  throw new DirectoryError(
    `it has files (${
      listed(files)
    }), but no database to import, so it may be a standby. If it is, first start the ` +
      `machine that has the data. If the application is new, store these files with: ${upload}`,
  );
}

async function writtenDatabases({ record, ports }: DirectoryState): Promise<string[]> {
  const written: string[] = [];
  for (const { database } of record.named) {
    if (await ports.queries.pageCountOf(database)) written.push(database);
  }
  return written;
}

/** Empty directories hold no data, and a named database's placeholder may have created some. */
function localFiles({ copy }: DirectoryState): Path[] {
  return copy.walk(TOP, (path, status) => copy.isExcluded(path, status))
    .filter(([, status]) => typeOf(status) !== "directory")
    .take(PATHS_FOUND_MAX).map(([path]) => path).toArray().sort();
}
