/** The commands for files that were changed while nothing was mounted. A mount never does this itself. */
import { mountOptionsText } from "../../base/names/mount_options_text.ts";
import type { Lease } from "../lease.ts";
import { compare, type Comparison } from "./comparison.ts";
import type { DirectoryState } from "./directory_state.ts";
import { DirectoryError, listed } from "./errors.ts";
import { parentOf, type Path, pathOfText, TOP, typeOf } from "./stored_format.ts";
import type { Head } from "./stored_tree.ts";
import { requireUploadable, uploadChanges, uploadFirstCopy } from "./upload.ts";
import type { LocalChanges, WorkingCopy } from "./working_copy.ts";

/** Describes a comparison's edits, as in "changed: a, b; deleted: c". */
export function describeEdits(copy: WorkingCopy, { edits, changes }: Comparison): string {
  const kindOf = (path: Path): string =>
    changes.get(path) === undefined ? "deleted" : copy.byPath.has(path) ? "changed" : "added";
  return [...Map.groupBy(edits, kindOf)].map(([kind, paths]) => `${kind}: ${listed(paths)}`).sort().join(
    "; ",
  );
}

/** Makes the directory equal to the cluster's, and keeps each local file that differs. Returns a summary. */
export async function setAsideLocalChanges(state: DirectoryState): Promise<string> {
  const { copy, tree, turns, manifest, follower, record } = state;
  const head = await tree.head();
  if (head === undefined) throw state.incompleteError();
  state.requireFollowable(head);
  const comparison = await compare(copy, tree, turns, manifest.lastStop === "power loss");
  const edits = describeEdits(copy, comparison);
  await follower.apply(comparison, "set aside");
  await manifest.close(true);
  return edits === ""
    ? `There were no local changes; the directory now has the files of ${record.database}`
    : `Replaced the local changes with the files of ${record.database} (${edits})`;
}

/**
 * Sends the local changes and the present options to the cluster, and downloads its other changes. Returns a summary.
 * @param importNamed loads the named databases that are still local files
 */
export async function uploadLocalChanges(
  state: DirectoryState,
  lease: Lease,
  { mayDelete, importNamed }: { readonly mayDelete: boolean; importNamed(): Promise<void> },
): Promise<string> {
  const { copy, tree, turns, manifest, record } = state;
  const remote = await state.fence(lease);
  const head = await tree.head();
  if (!head?.isComplete) {
    await uploadFirstCopy(state, remote, importNamed, () => {});
    await manifest.close(true);
    return `Uploaded the first copy of the files to ${record.database}`;
  }
  requireNoPlaceholder(state, head);
  if (manifest.lastStop === "power loss") {
    throw useSetAside(state, "its machine stopped while it was mounted");
  }
  const comparison = await compare(copy, tree, turns);
  if (comparison.wasRestored) {
    throw useSetAside(state, `${record.database} was restored after its last mount`);
  }
  const { listing, changes } = comparison;
  const excluded = [...listing.rows].filter(([path, row]) => copy.isExcluded(path, row!)).map(([path]) =>
    path
  );
  const edits = comparison.edits.filter((path) =>
    changes.get(path) !== undefined || !isExcluded(copy, comparison, path)
  );
  const kept: LocalChanges = new Map(edits.map((path) => [path, changes.get(path)]));
  requireNoConflict(state, comparison, kept);
  const deleted = edits.filter((path) => kept.get(path) === undefined);
  if (deleted.length > 0 && !mayDelete) {
    throw new DirectoryError(
      `files were deleted locally (${listed(deleted)}); pass --delete to delete them in the cluster too, ` +
        `or restore them with: ${state.ports.commandTo("set-aside")}`,
    );
  }
  for (const path of excluded) if (!kept.has(path)) kept.set(path, undefined);
  requireUploadable(state, kept);
  const options = mountOptionsText(record);
  const summary = [
    describeEdits(copy, { ...comparison, edits }),
    excluded.length > 0 ? `no longer stored: ${listed(excluded)}` : "",
    mountOptionsText(head.record) === options ? "" : `every mount now needs ${options}`,
  ].filter((part) => part !== "").join("; ");

  // A manifest that is saved before the upload has finished would forget the local deletions.
  manifest.abandon();
  await state.follower.apply({ ...comparison, changes: kept }, "keep");
  await uploadChanges(state, remote, listing, kept);
  await importNamed();
  await manifest.close(true);
  return summary === ""
    ? "There were no local changes"
    : `Uploaded the local changes to ${record.database} (${summary})`;
}

function isExcluded(copy: WorkingCopy, { listing }: Comparison, path: Path): boolean {
  const row = listing.rows.get(path);
  return row !== undefined && copy.isExcluded(path, row);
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
  { listing: { rows } }: Comparison,
  kept: LocalChanges,
): void {
  const { copy } = state;
  const isDirectoryAfterward = (path: Path): boolean =>
    path === TOP || typeOf(kept.has(path) ? kept.get(path) : rows.get(path)) === "directory";
  const conflicts: Path[] = [];
  for (const [path, status] of kept) {
    const [entry, row] = [copy.byPath.get(path), rows.get(path)];
    const isUnchanged = typeOf(row) === "directory"
      ? typeOf(status) === "directory" || entry?.type === "directory"
      : entry?.inode === row?.inode && entry?.version === row?.version;
    if (!isUnchanged || status !== undefined && !isDirectoryAfterward(parentOf(path))) conflicts.push(path);
  }
  for (const [path, row] of rows) {
    if (!kept.has(path) && !isDirectoryAfterward(parentOf(path)) && !copy.isExcluded(path, row!)) {
      conflicts.push(path);
    }
  }
  if (conflicts.length > 0) {
    throw useSetAside(state, `the cluster has also changed ${listed(conflicts.sort())}`);
  }
}

function useSetAside({ ports }: DirectoryState, reason: string): DirectoryError {
  return new DirectoryError(
    `${reason}, so an upload could overwrite newer files. Run ${ports.commandTo("set-aside")}, ` +
      "copy back what you need, and upload again",
  );
}
