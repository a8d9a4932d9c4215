/** Sends files that were not written through a mount: a directory's first copy, or its local changes. */
import { LIMITS } from "../../../base/limits.ts";
import type { RemoteDatabase } from "../../remote_database.ts";
import type { DirectoryState } from "../life_cycle/directory_state.ts";
import { Entry, visibleStampOf } from "../entry.ts";
import { DirectoryError, listed } from "../errors.ts";
import {
  leavesDirectory,
  outsideLinksMessage,
  requireFileSize,
  requirePathCount,
  requirePathLength,
} from "../path_rules.ts";
import { type Path, typeOf } from "../stored_format.ts";
import type { Listing } from "../standby/stored_tree.ts";
import type { LocalEntry, TrackedTree } from "../owner/tracked_tree.ts";
import type { LocalChanges } from "../working_copy.ts";

/** The first copy is named in parts of this many paths, because no mount uses it until it is complete. */
const PATHS_PER_PART = 1_000;

/**
 * Replaces any incomplete copy with the local files.
 * @param importNamed loads the named databases, whose rows may refer to the files
 * @param beginReplacement if the copy replaces a complete one, this runs between the checks and the first change
 */
export async function uploadFirstCopy(
  state: DirectoryState,
  remote: RemoteDatabase,
  importNamed: () => Promise<void>,
  onShipped: () => void,
  beginReplacement?: (files: readonly LocalEntry[]) => Promise<void>,
): Promise<TrackedTree> {
  const { copy, turns, ports } = state;
  copy.reset();
  const files = presentFiles(await copy.scan(turns));
  requireWithinLimits(files, 0);
  // A link that leaves only through another link, which may be excluded, gets the warning of every start.
  const links = outsideLinks(state, files).filter((path) => leavesDirectory(copy.disk, path, false));
  if (links.length > 0) {
    // A running mount accepts such links, so its backup may have them.
    if (beginReplacement === undefined) throw new DirectoryError(outsideLinksMessage(links));
    ports.report(`Warning: ${outsideLinksMessage(links)}`);
  }
  await beginReplacement?.(files);
  const listing = remote.pageCount === 0 ? undefined : await state.tree.listAll();
  const leftovers = [...listing?.rows.keys() ?? []];
  if (listing !== undefined) restoreEntries(state, listing, leftovers);

  const tree = await state.track(remote, listing?.head, onShipped);
  if (files.some(([, status]) => typeOf(status) !== "directory")) {
    ports.report(`Uploading ${listed(files.map(([path]) => path))} to ${remote.name}`);
  }
  tree.changeNames(leftovers, []);
  for (let at = 0; at < files.length; at += PATHS_PER_PART) {
    await send(state, tree, [], files.slice(at, at + PATHS_PER_PART));
  }
  await tree.flush();
  const changed = await copy.scan(turns);
  if (changed.size > 0) throw changedDuringUpload([...changed.keys()]);
  await importNamed();
  tree.shipper.backlog.complete();
  await tree.flush();
  return tree;
}

/** Throws unless the changes can be uploaded in one transaction. */
export function requireUploadable({ copy }: DirectoryState, changes: LocalChanges): void {
  requireWithinLimits(presentFiles(changes), copy.byPath.size);
  if (changes.size <= LIMITS.mountChangedPathsMax) return;
  throw new DirectoryError(
    `${changes.size} paths have changed, and one upload takes at most ${LIMITS.mountChangedPathsMax}; ` +
      "make the changes while the directory is mounted, or pass --replace to replace all of the cluster's files",
  );
}

/** Applies local changes to a complete copy, in one transaction. Every other path must be at the listing. */
export async function uploadChanges(
  state: DirectoryState,
  remote: RemoteDatabase,
  listing: Listing,
  changes: LocalChanges,
): Promise<void> {
  const stored = [...changes.keys()].filter((path) => listing.rows.has(path));
  restoreEntries(state, listing, stored);
  const tree = await state.track(remote, listing.head, () => {});
  const files = presentFiles(changes);
  await send(state, tree, stored, files);
  // This also stores changed options if no file has changed.
  tree.shipper.backlog.complete();
  await tree.flush();
  const links = outsideLinks(state, files);
  if (links.length > 0) state.ports.report(`Warning: ${outsideLinksMessage(links)}`);
}

async function send(
  { copy, turns }: DirectoryState,
  tree: TrackedTree,
  removed: readonly Path[],
  files: readonly LocalEntry[],
): Promise<void> {
  await tree.sendAhead(files.map(([path]) => path), turns, () => {
    const changed = files.filter(([path, scanned]) => {
      const status = copy.disk.status(path);
      if (status === undefined || visibleStampOf(status) !== visibleStampOf(scanned)) return true;
      return typeOf(status) === "file" && tree.entryOf(status.identity) === undefined;
    });
    if (changed.length > 0) throw changedDuringUpload(changed.map(([path]) => path));
    tree.changeNames(removed, files);
  });
}

/** Gives paths the entries of their rows, so that removing them frees each inode that has no other name. */
function restoreEntries({ copy }: DirectoryState, { rows }: Listing, paths: readonly Path[]): void {
  const byInode = new Map(copy.entries().map((entry) => [entry.inode, entry]));
  for (const path of paths) {
    const row = rows.get(path)!;
    const entry = byInode.get(row.inode) ?? Entry.empty(row.inode, typeOf(row)!);
    byInode.set(row.inode, entry);
    copy.name(path, entry);
  }
}

/** Returns the files in the order of their paths, which puts a directory before its content. */
function presentFiles(changes: LocalChanges): LocalEntry[] {
  return [...changes.keys()].sort().flatMap((path): LocalEntry[] => {
    const status = changes.get(path);
    return status === undefined ? [] : [[path, status]];
  });
}

function requireWithinLimits(files: readonly LocalEntry[], otherCount: number): void {
  if (files.length > 0) requirePathCount(otherCount + files.length);
  for (const [path, { size }] of files) {
    requirePathLength(path);
    requireFileSize(path, size);
  }
}

function outsideLinks({ copy }: DirectoryState, files: readonly LocalEntry[]): Path[] {
  return files.filter(([path, status]) => typeOf(status) === "symlink" && leavesDirectory(copy.disk, path))
    .map(([path]) => path);
}

function changedDuringUpload(paths: readonly Path[]): DirectoryError {
  return new DirectoryError(
    `${listed(paths)} changed during the upload; stop the application, and run the command again`,
  );
}
