/** Decides what `walraft files upload` sends to a complete copy. Every check precedes the first change. */
import type { Comparison } from "../differences/comparison.ts";
import type { DirectoryState } from "../life_cycle/directory_state.ts";
import { NO_INODE } from "../entry.ts";
import { DirectoryError, listed } from "../errors.ts";
import { SIDE_SUFFIX } from "../exclusions.ts";
import { partsOf } from "../unnamed/sqlite_files.ts";
import { type Attributes, parentOf, type Path, pathOfText, TOP, typeOf } from "../stored_format.ts";
import type { Head, Listing } from "../standby/stored_tree.ts";
import { requireOwnSideFiles } from "./side_files.ts";
import { requireUploadable } from "./upload.ts";
import type { LocalChanges, WorkingCopy } from "../working_copy.ts";

/** Its `changes` are the paths at which the local state replaces the cluster's. */
export interface UploadPlan extends Comparison {
  /** The stored paths that new options exclude. They stay on the local disk. */
  readonly excluded: readonly Path[];
}

export async function planUpload(state: DirectoryState, head: Head, mayDelete: boolean): Promise<UploadPlan> {
  const { copy, manifest, record } = state;
  requireNoPlaceholder(state, head);
  // Leftovers could bring back files that a successor has deleted, such as a WAL.
  if (manifest.lastStop !== "clean") throw useSetAside(state, head, "its last mount did not stop cleanly");
  const comparison = await state.compare();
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
  // A new owner is no reason for a conflict. A file that the cluster has changed gets the cluster's owner instead.
  const keepsOwner = (path: Path): boolean =>
    typeOf(rows.get(path)) === "directory" || partsOf(path).every((part) => copy.isAt(part, rows.get(part)));
  for (const path of comparison.reowned.filter(keepsOwner)) {
    changes.set(path, copy.disk.status(path));
    edits.push(path);
  }
  const conflicts = conflictsOf(copy, comparison.listing, changes);
  if (conflicts.length > 0) {
    throw useSetAside(state, head, `the cluster has also changed ${listed(conflicts)}`);
  }
  await requireOwnSideFiles(state, "upload");
  // An import has removed its database's side files.
  const deleted = [...changes.keys()].filter((path) =>
    copy.disk.status(path) === undefined && !(excluded.has(path) && SIDE_SUFFIX.test(path))
  ).concat(replacedByPlaceholders(state, comparison.listing));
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
  const reowned = comparison.reowned.filter((path) => !changes.has(path));
  return { ...comparison, changes, edits: edits.sort(), reowned, excluded: [...excluded] };
}

/** Returns the stored files that get a `--replicate`, although this machine has no file to import, and imported none. */
function replacedByPlaceholders({ copy, record }: DirectoryState, { rows }: Listing): Path[] {
  return record.named.map(({ path }) => pathOfText(path)).filter((path) => {
    const original = `${path}.before-walraft`;
    const wasImported = copy.disk.status(original) !== undefined && !rows.has(original);
    return hasData(rows.get(path)) && typeOf(copy.disk.status(path)) === "directory" && !wasImported;
  });
}

function hasData(file: Attributes | undefined): boolean {
  return typeOf(file) === "file" && file?.size !== 0;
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

/**
 * An upload never replaces or deletes a version of a file that this directory has not seen, nor combines a database
 * with such a version of its journal or WAL.
 */
export function conflictsOf(copy: WorkingCopy, { rows }: Listing, changes: LocalChanges): Path[] {
  const isDirectoryAfterward = (path: Path): boolean =>
    path === TOP || typeOf(changes.has(path) ? changes.get(path) : rows.get(path)) === "directory";
  const conflicts = new Set<Path>();
  for (const [path, status] of changes) {
    const [entry, row] = [copy.byPath.get(path), rows.get(path)];
    const isUnchanged = typeOf(row) === "directory"
      ? typeOf(status) === "directory" || entry?.type === "directory"
      : copy.isAt(path, row);
    if (!isUnchanged || status !== undefined && !isDirectoryAfterward(parentOf(path))) conflicts.add(path);
    for (const part of partsOf(path)) {
      const matters = hasData(rows.get(part)) || copy.byPath.has(part) && hasData(copy.disk.status(part));
      if (part !== path && matters && !copy.isAt(part, rows.get(part))) conflicts.add(part);
    }
  }
  for (const path of rows.keys()) {
    if (!changes.has(path) && !isDirectoryAfterward(parentOf(path))) conflicts.add(path);
  }
  return [...conflicts].sort();
}

function useSetAside(state: DirectoryState, head: Head, reason: string): DirectoryError {
  return new DirectoryError(
    `${reason}, so an upload could overwrite newer files. To restore a backup from this directory, pass --replace. ` +
      "To keep only your edits, set the local files aside, repeat the edits, and upload again. " +
      `To set them aside, run: ${setAsideCommand(state, head)}`,
  );
}

/** That command needs the stored options, which this upload may have been about to change. */
function setAsideCommand({ ports, record }: DirectoryState, head: Head): string {
  return ports.commandTo("set-aside", { ...head.record, database: record.database });
}
