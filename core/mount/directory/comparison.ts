/** Finds the local files that the cluster has never had. It changes nothing on the disk. */
import { type Claim, differingFiles } from "./content_check.ts";
import type { LocalDirectory, LocalStatus } from "./ports.ts";
import { type FileRow, type Path, typeOf } from "./stored_format.ts";
import { Diverged, type Listing, type StoredTree } from "./stored_tree.ts";
import type { Turns } from "./turns.ts";
import { Entry, type LocalChanges, type WorkingCopy } from "./working_copy.ts";

/** No row has this inode, so a follower replaces such an entry's file. */
export const NO_INODE = 0;

export interface Comparison {
  /** Every path in the cluster. */
  readonly listing: Listing;
  /** The paths whose local state is neither the cluster's nor one that the manifest records. */
  readonly changes: LocalChanges;
  /** The changes that are a user's edits, provided that the last stop was clean. */
  readonly edits: readonly Path[];
  /** The paths that differ from the cluster's only in their modification time. */
  readonly retouched: readonly Path[];
  readonly wasRestored: boolean;
}

/**
 * Gives an entry to each unknown file that equals the cluster's, as after a crash or in a copied directory.
 * @param doubtsStamps whether to read the known files too
 */
export async function compare(
  copy: WorkingCopy,
  tree: StoredTree,
  turns: Turns,
  doubtsStamps = false,
): Promise<Comparison> {
  const scanned = await copy.scan(turns);
  // A new change time alone is no edit. It also comes from `chown -R` to the same owner, or from a new hard link.
  const restamped: LocalChanges = new Map(
    scanned.entries().filter(([path, status]) => copy.byPath.get(path)?.resembles(status)),
  );
  for (const path of restamped.keys()) scanned.delete(path);
  const known = await tree.listAll().catch((error) =>
    error instanceof Diverged ? undefined : Promise.reject(error)
  );
  if (known === undefined) copy.reset();
  const changes = known === undefined ? await copy.scan(turns) : scanned;
  const listing = known ?? await tree.listAll();

  const isDoubted = (path: Path): boolean => !changes.has(path) && (doubtsStamps || restamped.has(path));
  const claims = doubtsStamps || restamped.size > 0 ? claimsOfStamps(copy, listing, isDoubted) : [];
  for (const path of await differingFiles(claims, copy.disk, tree, turns)) {
    for (const name of copy.byPath.get(path)!.paths) changes.set(name, copy.disk.status(name));
  }
  for (const [path, status] of restamped) if (!changes.has(path)) copy.byPath.get(path)?.accept(status!);
  const retouched = await adoptEqualFiles(copy, tree, turns, listing, changes);
  const edits = [...changes.keys()].filter((path) =>
    scanned.has(path) && !isHarmless(path, copy, listing, changes)
  );
  return { listing, changes, edits: edits.sort(), retouched, wasRestored: known === undefined };
}

/** A new directory that the cluster also has holds nothing of its own. Its files are compared separately. */
function isHarmless(path: Path, copy: WorkingCopy, { rows }: Listing, changes: LocalChanges): boolean {
  return !copy.byPath.has(path) && typeOf(changes.get(path)) === "directory" &&
    typeOf(rows.get(path)) === "directory";
}

/** A file may have its old times with new content, as after a power loss, or the reverse. */
function claimsOfStamps(copy: WorkingCopy, { rows }: Listing, isDoubted: (path: Path) => boolean): Claim[] {
  const truncations = new Map<number, number>();
  for (const row of rows.values()) truncations.set(row!.inode, row!.truncated);
  return copy.entries()
    // A file that the cluster has deleted or truncated is replaced in any case.
    .filter(({ type, inode, version }) => type === "file" && (truncations.get(inode) ?? Infinity) <= version)
    .map(({ paths, inode, version }) => ({ path: paths.find(isDoubted), inode, version }))
    .filter((claim): claim is Claim => claim.path !== undefined)
    .toArray();
}

/** Removes the adopted paths from `changes`, and returns those that have another time than the cluster's. */
async function adoptEqualFiles(
  copy: WorkingCopy,
  tree: StoredTree,
  turns: Turns,
  { rows }: Listing,
  changes: LocalChanges,
): Promise<Path[]> {
  const candidates: [Path, LocalStatus, FileRow][] = [];
  for (const [path, status] of changes) {
    await turns.step();
    const row = rows.get(path);
    if (status !== undefined && row !== undefined && looksEqual(copy.disk, path, status, row)) {
      candidates.push([path, status, row]);
    } else if (status === undefined && row === undefined) {
      copy.name(path, undefined);
      changes.delete(path);
    }
  }
  const claims = candidates.filter(([, status]) => typeOf(status) === "file")
    .map(([path, , { inode }]): Claim => ({ path, inode, version: Infinity }));
  const differing = await differingFiles(claims, copy.disk, tree, turns);
  const equal = candidates.filter(([path]) => !differing.has(path));
  if (equal.length > 0) adopt(copy, equal, changes);
  return equal.filter(([, status, row]) => status.modifiedNs !== row.modifiedNs).map(([path]) => path);
}

/** An inode gets one entry, and so does a local file. Names that are linked differently here are created again. */
function adopt(
  copy: WorkingCopy,
  equal: readonly [Path, LocalStatus, FileRow][],
  changes: LocalChanges,
): void {
  const byInode = new Map<number, Entry>();
  const identities = new Set<string>();
  const remember = (entry: Entry): void => {
    byInode.set(entry.inode, entry);
    identities.add(entry.identity);
  };
  for (const [path, entry] of copy.byPath) if (!changes.has(path)) remember(entry);
  for (const [path, status, row] of equal) {
    let entry = byInode.get(row.inode);
    if (entry?.identity !== status.identity) {
      const isTaken = entry !== undefined || identities.has(status.identity);
      entry = new Entry(isTaken ? NO_INODE : row.inode, typeOf(row)!);
      Object.assign(entry, { version: row.version, truncated: row.truncated });
      entry.accept(status);
      remember(entry);
    }
    copy.name(path, entry);
    changes.delete(path);
  }
}

function looksEqual(disk: LocalDirectory, path: Path, status: LocalStatus, row: FileRow): boolean {
  const type = typeOf(status);
  if (type !== typeOf(row) || (status.mode & 0o777) !== (row.mode & 0o777)) return false;
  if (disk.keepsOwners && (status.uid !== row.uid || status.gid !== row.gid)) return false;
  if (type === "directory") return status.mode === row.mode;
  return type === "file" ? status.size === row.size : disk.readLink(path) === row.target;
}
