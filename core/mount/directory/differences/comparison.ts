/** Finds the local files that the cluster has never had. It changes nothing on the disk. */
import { ChunkHashes } from "../chunk_hashes.ts";
import { type Claim, ContentCheck, type KnownContent } from "./content_check.ts";
import { Entry, NO_INODE, visibleStampOf } from "../entry.ts";
import { checkKnownFiles } from "./known_files.ts";
import type { LocalDirectory, LocalStatus } from "../ports.ts";
import { partsOf } from "../unnamed/sqlite_files.ts";
import { type FileRow, type Path, typeOf } from "../stored_format.ts";
import { Diverged, type Listing, type StoredTree } from "../standby/stored_tree.ts";
import type { Turns } from "../turns.ts";
import type { LocalChanges, WorkingCopy } from "../working_copy.ts";

export interface Comparison {
  /** Every path in the cluster. */
  readonly listing: Listing;
  /**
   * The paths whose local state is neither the cluster's nor one that the manifest records, with the other parts
   * of their databases.
   */
  readonly changes: LocalChanges;
  /** The changes that are a user's edits, provided that the last stop was clean. */
  readonly edits: readonly Path[];
  /** The changes that may or may not be edits, because they have no hashes. They are set aside, but block nothing. */
  readonly unproven: readonly Path[];
  /** The paths that differ from the cluster's only in their modification time or their owner. */
  readonly retouched: readonly Path[];
  /** The retouched paths whose owner was changed here. */
  readonly reowned: readonly Path[];
  /** What the manifest shows about the content of the cluster's inodes. */
  readonly known: ReadonlyMap<number, KnownContent>;
  readonly wasRestored: boolean;
}

/** A local path that has a row's content. */
type Match = readonly [Path, LocalStatus, FileRow, ChunkHashes];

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
  const { disk } = copy;
  const scanned = await copy.scan(turns);
  const checked = await checkKnownFiles(copy, copy.entries(), scanned, turns, doubtsStamps);
  const current = await tree.listAll().catch((error) =>
    error instanceof Diverged ? undefined : Promise.reject(error)
  );
  const known = await knownContentOf(
    copy,
    turns,
    current === undefined ? await tree.lastSharedVersion(copy.history) : Infinity,
  );
  if (current === undefined) copy.reset();
  const changes = current === undefined ? await copy.scan(turns) : new Map(scanned);
  const listing = current ?? await tree.listAll();

  // A file without hashes is proved to be edited only if the cluster still has the version that it had.
  const unproven = new Set(
    checked.unproven.values().filter((path) => !copy.isAt(path, listing.rows.get(path))),
  );
  const reowned = new Set(disk.keepsOwners ? checked.reowned : []);
  const matches = await findMatches(new ContentCheck(disk, tree, turns), listing, changes, known, reowned);
  adopt(copy, matches, changes);
  for (const [path, status] of changes) {
    if (status !== undefined || listing.rows.has(path)) continue;
    copy.name(path, undefined);
    changes.delete(path);
  }

  const edits = [...changes.keys()].filter((path) =>
    scanned.has(path) && !unproven.has(path) && !isHarmless(path, copy, listing, changes)
  );
  const retimed = matches.filter(([, status, row]) => status.modifiedNs !== row.modifiedNs).map(([path]) =>
    path
  );
  const doubtful = withOtherParts(copy, [...unproven].filter((path) => changes.has(path)));
  for (const path of withOtherParts(copy, [...changes.keys()])) {
    if (!changes.has(path)) changes.set(path, disk.status(path));
  }
  const restored = [...reowned].filter((path) => !changes.has(path) && listing.rows.has(path)).sort();
  return {
    listing,
    changes,
    edits: edits.sort(),
    unproven: doubtful,
    retouched: retimed.concat(restored),
    reowned: restored,
    known,
    wasRestored: current === undefined,
  };
}

async function knownContentOf(
  copy: WorkingCopy,
  turns: Turns,
  lastSharedVersion: number,
): Promise<Map<number, KnownContent>> {
  const known = new Map<number, KnownContent>();
  await turns.each(copy.entries(), ({ inode, version, hashes }) => {
    if (hashes === undefined || Math.max(version, hashes.newestVersion) > lastSharedVersion) return;
    known.set(inode, { version, hashes });
  });
  return known;
}

/** A database that is set aside is usable only with its journal or WAL, and the reverse. */
function withOtherParts(copy: WorkingCopy, paths: readonly Path[]): Path[] {
  const hasData = (path: Path): boolean => {
    const status = copy.disk.status(path);
    return typeOf(status) === "file" && status!.size > 0;
  };
  const parts = paths.flatMap((path) => {
    const others = partsOf(path).filter((part) => part !== path && copy.byPath.has(part));
    return others.length > 0 && hasData(path) ? others.filter(hasData) : [];
  });
  return [...new Set(paths.concat(parts.flatMap((part) => copy.byPath.get(part)?.paths ?? [])))];
}

/** A new directory that the cluster also has holds nothing of its own. Its files are compared separately. */
function isHarmless(path: Path, copy: WorkingCopy, { rows }: Listing, changes: LocalChanges): boolean {
  return !copy.byPath.has(path) && typeOf(changes.get(path)) === "directory" &&
    typeOf(rows.get(path)) === "directory";
}

/** @param reowned the paths that may match a row with another owner */
async function findMatches(
  check: ContentCheck,
  { rows }: Listing,
  changes: LocalChanges,
  known: ReadonlyMap<number, KnownContent>,
  reowned: ReadonlySet<Path>,
): Promise<Match[]> {
  const { disk, turns } = check;
  const matches: Match[] = [];
  const claims: Claim[] = [];
  for (const [path, status] of changes) {
    await turns.step();
    const row = rows.get(path);
    if (status === undefined || row === undefined || !looksEqual(disk, path, status, row)) continue;
    if (disk.keepsOwners && !reowned.has(path) && (status.uid !== row.uid || status.gid !== row.gid)) {
      continue;
    }
    if (typeOf(row) === "file") claims.push({ path, row, known: known.get(row.inode) });
    else {
      matches.push([
        path,
        status,
        row,
        typeOf(row) === "symlink" ? ChunkHashes.ofLink(disk, path) : new ChunkHashes(),
      ]);
    }
  }
  for await (const { path, status, row, hashes, differing } of check.verdicts(claims, "any difference")) {
    const scanned = changes.get(path);
    const isStable = scanned !== undefined && visibleStampOf(scanned) === visibleStampOf(status);
    if (isStable && differing.size === 0) matches.push([path, status, row, hashes]);
  }
  return matches;
}

/** An inode gets one entry, and so does a local file. Names that are linked differently here are created again. */
function adopt(copy: WorkingCopy, matches: readonly Match[], changes: LocalChanges): void {
  if (matches.length === 0) return;
  const byInode = new Map<number, Entry>();
  const identities = new Set<string>();
  const remember = (entry: Entry): void => {
    byInode.set(entry.inode, entry);
    identities.add(entry.identity);
  };
  for (const [path, entry] of copy.byPath) if (!changes.has(path)) remember(entry);
  for (const [path, status, row, hashes] of matches) {
    let entry = byInode.get(row.inode);
    if (entry?.identity !== status.identity) {
      const isTaken = entry !== undefined || identities.has(status.identity);
      entry = Entry.equalTo(row, isTaken ? NO_INODE : row.inode, status, hashes);
      remember(entry);
    }
    copy.name(path, entry);
    changes.delete(path);
  }
}

function looksEqual(disk: LocalDirectory, path: Path, status: LocalStatus, row: FileRow): boolean {
  const type = typeOf(status);
  if (type !== typeOf(row) || (status.mode & 0o777) !== (row.mode & 0o777)) return false;
  if (type === "directory") return status.mode === row.mode;
  return type === "file" ? status.size === row.size : disk.readLink(path) === row.target;
}
