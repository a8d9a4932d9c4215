/** Decides what `walraft files upload` sends to a complete copy. Every check precedes the first change. */
import { compare, type Comparison, NO_INODE } from "./comparison.ts";
import type { DirectoryState } from "./directory_state.ts";
import { DirectoryError, listed } from "./errors.ts";
import { SIDE_SUFFIX } from "./exclusions.ts";
import { parentOf, type Path, pathOfText, TOP, typeOf } from "./stored_format.ts";
import type { Head } from "./stored_tree.ts";
import { requireUploadable } from "./upload.ts";
import type { LocalChanges } from "./working_copy.ts";

/** Its `changes` are the paths at which the local state replaces the cluster's. */
export interface UploadPlan extends Comparison {
  /** The stored paths that new options exclude. They stay on the local disk. */
  readonly excluded: readonly Path[];
}

export async function planUpload(state: DirectoryState, head: Head, mayDelete: boolean): Promise<UploadPlan> {
  const { copy, tree, turns, manifest, record } = state;
  requireNoPlaceholder(state, head);
  // Leftovers could bring back files that a successor has deleted, such as a WAL.
  if (manifest.lastStop !== "clean") throw useSetAside(state, head, "its last mount did not stop cleanly");
  const comparison = await compare(copy, tree, turns);
  if (comparison.wasRestored) {
    throw useSetAside(state, head, `${record.database} was restored after its last mount`);
  }

  const { rows } = comparison.listing;
  const excluded = new Set(rows.keys().filter((path) => copy.isExcluded(path, rows.get(path)!)));
  const edits = comparison.edits.filter((path) =>
    !excluded.has(path) || comparison.changes.get(path) !== undefined
  );
  const changes: LocalChanges = new Map(excluded.values().map((path) => [path, undefined]));
  for (const path of edits) changes.set(path, comparison.changes.get(path));
  requireNoConflict(state, comparison, changes);
  // An import has removed its database's side files.
  const deleted = [...changes.keys()].filter((path) =>
    copy.disk.status(path) === undefined && !(excluded.has(path) && SIDE_SUFFIX.test(path))
  );
  if (deleted.length > 0 && !mayDelete) {
    throw new DirectoryError(
      `files were deleted locally (${
        listed(deleted.sort())
      }); pass --delete to delete them in the cluster too, ` +
        `or restore them with: ${setAsideCommand(state, head)}`,
    );
  }
  // These files differ from the cluster's only in their hard links.
  for (const [path, { inode }] of copy.byPath) {
    if (inode === NO_INODE) changes.set(path, copy.disk.status(path));
  }
  requireUploadable(state, changes);
  return { ...comparison, changes, edits, excluded: [...excluded] };
}

/** A forgotten `--replicate` must not remove a database from the mount. */
function requireNoPlaceholder({ copy, record }: DirectoryState, head: Head): void {
  for (const { path, database } of head.record.named) {
    if (record.named.some((other) => other.path === path)) continue;
    if (typeOf(copy.disk.status(pathOfText(path))) === "file") continue;
    throw new DirectoryError(
      `the options omit the named database ${path}; add --replicate ${path}=${database}, or first replace its ` +
        "placeholder with a backup, which then becomes an ordinary file",
    );
  }
}

/** An upload never replaces or deletes a version of a file that this directory has not seen. */
function requireNoConflict(
  state: DirectoryState,
  { listing: { head, rows } }: Comparison,
  changes: LocalChanges,
): void {
  const { copy } = state;
  const isDirectoryAfterward = (path: Path): boolean =>
    path === TOP || typeOf(changes.has(path) ? changes.get(path) : rows.get(path)) === "directory";
  const conflicts: Path[] = [];
  for (const [path, status] of changes) {
    const [entry, row] = [copy.byPath.get(path), rows.get(path)];
    const isUnchanged = typeOf(row) === "directory"
      ? typeOf(status) === "directory" || entry?.type === "directory"
      : entry?.inode === row?.inode && entry?.version === row?.version;
    if (!isUnchanged || status !== undefined && !isDirectoryAfterward(parentOf(path))) conflicts.push(path);
  }
  for (const path of rows.keys()) {
    if (!changes.has(path) && !isDirectoryAfterward(parentOf(path))) conflicts.push(path);
  }
  if (conflicts.length > 0) {
    throw useSetAside(state, head, `the cluster has also changed ${listed(conflicts.sort())}`);
  }
}

function useSetAside(state: DirectoryState, head: Head, reason: string): DirectoryError {
  return new DirectoryError(
    `${reason}, so an upload could overwrite newer files. Run ${setAsideCommand(state, head)}, ` +
      "copy back what you need, and upload again",
  );
}

/** That command needs the stored options, which this upload may have been about to change. */
function setAsideCommand({ ports, record }: DirectoryState, head: Head): string {
  return ports.commandTo("set-aside", { ...head.record, database: record.database });
}
