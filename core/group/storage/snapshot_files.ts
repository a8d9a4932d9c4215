/**
 * Manages the directory in which an incoming snapshot is staged. The manifest is written last and is the
 * commit point. Once it is on disk, the snapshot will be installed, either immediately or at the next
 * startup.
 */
import { forEachConcurrently } from "../../base/async/concurrently.ts";
import type { DatabaseId } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Disk } from "../../base/ports.ts";
import { messageOf } from "../../base/thrown.ts";
import { decodeCheckedJson, encodeCheckedJson } from "../../codec/checked_json.ts";
import type { HardStateFile } from "../../log/hard_state.ts";
import { fileCorrupt, UnknownFormatError } from "../../log/corruption.ts";
import { readWholeFile, replaceFile } from "../../log/replace_file.ts";
import { listLogFiles, LOG_DIRECTORY } from "../../log/segment_header.ts";
import { type Catalog, writeCatalog } from "../../pages/catalog.ts";
import { type CheckpointMeta, databaseFile, writeCheckpointMeta } from "../../pages/checkpoint_meta.ts";
import type { StoredCheckpoint } from "../../pages/page_store.ts";
import { sumFile } from "../../pages/page_sums.ts";
import type { SnapshotMetadata } from "../../raft/message.ts";
import { readCheckpoints, removeOrphans } from "./checkpoints.ts";
import { removeOwnFiles } from "./own_files.ts";

export const SNAPSHOT_DIRECTORY = "snapshot";
export const MANIFEST_PATH = `${SNAPSHOT_DIRECTORY}/manifest`;
const MANIFEST_VERSION = 1;

export interface StagedDatabase extends CheckpointMeta {
  /** The name that the database's files get when they are installed. */
  readonly name: string;
}

export interface Manifest {
  readonly metadata: SnapshotMetadata;
  readonly catalog: Catalog;
  /** The databases whose files are replaced. All others are already up to date. */
  readonly staged: readonly StagedDatabase[];
  /** Whether the log on disk is corrupt and must be discarded without being read. */
  readonly discardLog: boolean;
}

export function stagedFile(id: DatabaseId): string {
  return `${SNAPSHOT_DIRECTORY}/${id}.db`;
}

export function stagedSums(id: DatabaseId): string {
  return `${SNAPSHOT_DIRECTORY}/${id}.sum`;
}

export function encodeManifest(manifest: Manifest): Uint8Array {
  const { membership, ...place } = manifest.metadata;
  const metadata = { ...place, membership: [...membership] };
  return encodeCheckedJson({ version: MANIFEST_VERSION, ...manifest, metadata });
}

/** @throws DamageError, UnknownFormatError */
export function decodeManifest(bytes: Uint8Array): Manifest {
  const { version, metadata, ...rest } = readJson(bytes) as Omit<Manifest, "metadata"> & {
    version: number;
    metadata: Omit<SnapshotMetadata, "membership"> & { membership: number[] };
  };
  if (version !== MANIFEST_VERSION) {
    throw new UnknownFormatError(
      `Cannot read ${MANIFEST_PATH}: it has format version ${version}; start this node with the newer walraft that wrote it`,
    );
  }
  return { ...rest, metadata: { ...metadata, membership: Uint8Array.from(metadata.membership) } };
}

function readJson(bytes: Uint8Array): unknown {
  try {
    return decodeCheckedJson(bytes);
  } catch (error) {
    throw fileCorrupt(MANIFEST_PATH, messageOf(error));
  }
}

/** Commits the node to installing the snapshot. The staged files must already be synced. */
export async function writeManifest(disk: Disk, manifest: Manifest): Promise<void> {
  // The directory itself may be new.
  await disk.syncDirectory("");
  await disk.syncDirectory(SNAPSHOT_DIRECTORY);
  await replaceFile(disk, MANIFEST_PATH, encodeManifest(manifest));
}

/**
 * Moves the staged files into place and records the new log base. It is idempotent, so it can be rerun after
 * a crash. The caller then restarts the log and removes the manifest.
 * @returns the checkpoints of all `.db` files
 */
export async function placeSnapshot(
  disk: Disk,
  hardState: HardStateFile,
  manifest: Manifest,
): Promise<StoredCheckpoint[]> {
  const { catalog, staged, metadata } = manifest;
  await forEachConcurrently(staged, LIMITS.snapshotDatabasesAtOnceMax, (each) => placeFiles(disk, each));
  const checkpoints = [...readUnchanged(disk, manifest), ...staged];
  await removeOrphans(disk, checkpoints);
  await writeCatalog(disk, catalog);
  await hardState.saveBase(metadata);
  if (manifest.discardLog) {
    for (const path of listLogFiles(disk)) await disk.removeLarge(path);
    await disk.syncDirectory(LOG_DIRECTORY);
  }
  return checkpoints;
}

async function placeFiles(disk: Disk, { name, ...meta }: StagedDatabase): Promise<void> {
  const { databaseId } = meta;
  if (disk.exists(stagedSums(databaseId))) disk.rename(stagedSums(databaseId), sumFile(name));
  if (disk.exists(stagedFile(databaseId))) {
    // The rename would otherwise delete the old file on this thread.
    if (disk.exists(databaseFile(name))) await disk.removeLarge(databaseFile(name));
    disk.rename(stagedFile(databaseId), databaseFile(name));
  }
  // Writing the `.meta` file syncs the directory, which also makes the two renames durable. If the node
  // crashes before the sync, it repeats the renames and the write from the manifest.
  await writeCheckpointMeta(disk, name, meta);
}

/**
 * Returns the checkpoints that the snapshot leaves untouched. Dropped databases and older copies under other
 * names are excluded.
 */
function readUnchanged(disk: Disk, { catalog, staged }: Manifest): StoredCheckpoint[] {
  const unchanged = new Set(catalog.databases.map(({ id }) => id));
  for (const { databaseId } of staged) unchanged.delete(databaseId);
  if (unchanged.size === 0) return [];
  const placed = new Set(staged.map(({ name }) => name));
  return readCheckpoints(disk, placed).filter(({ databaseId }) => unchanged.has(databaseId));
}

/** Call once the snapshot is installed and the restarted log is durable. */
export async function removeManifest(disk: Disk): Promise<void> {
  disk.remove(MANIFEST_PATH);
  await disk.syncDirectory(SNAPSHOT_DIRECTORY);
}

/**
 * Finishes a snapshot install that a crash interrupted. Call before reading anything else in the data
 * directory.
 */
export async function finishSnapshot(disk: Disk, hardState: HardStateFile): Promise<void> {
  const bytes = readWholeFile(disk, MANIFEST_PATH);
  if (bytes !== undefined) await placeSnapshot(disk, hardState, decodeManifest(bytes));
}

/** Removes the staged files of databases that are no longer wanted. */
export async function removeStaged(disk: Disk, wanted: ReadonlySet<DatabaseId>): Promise<void> {
  const names = disk.list(SNAPSHOT_DIRECTORY).filter((name) =>
    /^\d+\./.test(name) && !wanted.has(parseInt(name))
  );
  await removeOwnFiles(disk, names.map((name) => `${SNAPSHOT_DIRECTORY}/${name}`));
}
