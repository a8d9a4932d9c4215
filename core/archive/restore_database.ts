import { NodeError } from "../base/errors.ts";
import { LIMITS } from "../base/limits.ts";
import type { Disk } from "../base/ports.ts";
import type { AsOf } from "../service/sql.ts";
import type { IsForeign } from "./history/foreign_files.ts";
import { type LtxHeader, stateIdOf } from "./ltx/header.ts";
import { SNAPSHOT_LEVEL } from "./names.ts";
import type { ObjectStore } from "./object_store.ts";
import { type StoredFile, StoredFiles } from "./restore_files.ts";
import { StateSearch } from "./restore_state.ts";

interface RestoreDatabaseDeps {
  readonly store: ObjectStore;
  /** The disk that holds the restored database and the temporary copies of downloaded archive files. */
  readonly disk: Disk;
  /**
   * Applies an archive file to a `.db` file. Paths are relative to `disk`. A corrupt archive file must always
   * be reported as `archive_failed`.
   */
  readonly unpack: (files: { readonly ltx: string; readonly into: string }) => Promise<LtxHeader>;
}

export interface RestoreDatabaseOptions {
  readonly database: string;
  /** Restores the last state at or before this point. Defaults to the newest state. */
  readonly asOf?: AsOf | undefined;
  /** The cluster whose Raft log `asOf` refers to. Used only if `asOf` is a log index. */
  readonly clusterHash?: number | undefined;
  /** The local time, which helps to resolve `asOf` after a clock jump. */
  readonly nowMs?: number;
  /** Selects the files to skip. If omitted, files from every history in the archive are read. */
  readonly isForeign?: IsForeign | undefined;
  /** The path of the `.db` file. An existing file is replaced. */
  readonly into: string;
  /**
   * Resumes an earlier restore. The value is the number of the last archive file that was applied to `into`.
   * Only later files are applied.
   */
  readonly continues?: number;
  /** Called with the size of each downloaded chunk. */
  readonly onBytes?: (count: number) => void;
}

export interface RestoredDatabase extends LtxHeader {
  /** The names of corrupt or missing files, each with the reason. */
  readonly damaged: ReadonlyMap<string, string>;
  /**
   * Whether the restored state may be older than requested because of corrupt or missing files. False if
   * other files covered the same changes.
   */
  readonly isOlder: boolean;
}

/**
 * Maximum files prefetched while another is being applied. A restore reads a few dozen files, most of them
 * small.
 */
const FETCHED_AHEAD_MAX = 4;

/** Restores a state of a database from an archive to a plain `.db` file. The file is removed on failure. */
export async function restoreDatabase(
  deps: RestoreDatabaseDeps,
  options: RestoreDatabaseOptions,
): Promise<RestoredDatabase> {
  const { store, disk } = deps;
  const { database, into, asOf, clusterHash, isForeign } = options;
  const stored = new StoredFiles(store, database);
  const search = new StateSearch(stored, clusterHash, isForeign);
  try {
    for (let { continues = 0 } = options;; continues = 0) {
      const { files, header } = await search.find(asOf, options.nowMs);
      if (continues === 0 && disk.exists(into)) await disk.removeLarge(into);
      const later = files.filter(({ last }) => last > continues);
      requireFreeSpace(disk, header, later);
      const corruption = await unpackAll(deps, options, later);
      if (corruption === undefined) {
        return { ...header, damaged: stored.damaged, isOlder: search.isOlder(header, asOf) };
      }
      // Start over, because some of the bad file's pages may already have been applied.
      stored.passOver(corruption.name, corruption.reason);
    }
  } catch (error) {
    if (disk.exists(into)) await disk.removeLarge(into);
    throw error;
  }
}

interface Corruption {
  readonly name: string;
  readonly reason: string;
}

/**
 * @returns the first unusable file, or undefined if there is none. If a file is returned, the database is
 * incomplete.
 */
async function unpackAll(
  deps: RestoreDatabaseDeps,
  { into, onBytes = () => {} }: RestoreDatabaseOptions,
  files: readonly StoredFile[],
): Promise<Corruption | undefined> {
  const { disk } = deps;
  const fetches: Promise<boolean>[] = [];
  const pathOf = (at: number): string => `${into}.${at}.ltx`;
  const fetchNext = (): void => {
    const at = fetches.length;
    const file = files[at];
    if (file === undefined) return;
    const fetched = fetchFile(deps, file, pathOf(at), onBytes);
    // Prevent an unhandled rejection. The error surfaces when this file is awaited.
    fetched.catch(() => {});
    fetches.push(fetched);
  };
  for (let i = 0; i < FETCHED_AHEAD_MAX; i++) fetchNext();
  try {
    let before: Unpacked | undefined;
    for (const [at, file] of files.entries()) {
      if (!await fetches[at]) return { name: file.name, reason: "it is missing" };
      const header = await unpackOne(deps, file, pathOf(at), into);
      if (typeof header === "string") return { name: file.name, reason: header };
      if (before !== undefined && !isExtension(header, before)) {
        return {
          name: file.name,
          reason: `it is based on a different state than the one in ${before.file.name}`,
        };
      }
      before = { file, header };
      await disk.removeLarge(pathOf(at));
      fetchNext();
    }
  } finally {
    await Promise.allSettled(fetches);
    for (const at of fetches.keys()) if (disk.exists(pathOf(at))) await disk.removeLarge(pathOf(at));
  }
}

interface Unpacked {
  readonly file: StoredFile;
  readonly header: LtxHeader;
}

/**
 * Whether a file can be applied on top of the previous file. A file's stamp names the state that the file
 * expects. The result is false only if the previous file is known to produce a different state.
 */
function isExtension({ first, stamp }: LtxHeader, { file, header }: Unpacked): boolean {
  // Skip the comparison if a merged file overlaps the previous file. Also skip it if the previous file is a
  // snapshot without a stamp: older releases omit the stamp, which changes the state id.
  const isComparable = header.last === first - 1 &&
    (header.stamp !== undefined || file.level !== SNAPSHOT_LEVEL);
  return stamp === undefined || stamp.base === 0 || !isComparable || stamp.base === stateIdOf(header);
}

/** @returns the file's header, or a description of the problem */
async function unpackOne(
  { unpack }: RestoreDatabaseDeps,
  { first, last }: StoredFile,
  ltx: string,
  into: string,
): Promise<LtxHeader | string> {
  try {
    const header = await unpack({ ltx, into });
    if (header.first === first && header.last === last) return header;
    return `it covers the numbers ${header.first} to ${header.last}, which do not match its name`;
  } catch (error) {
    if (error instanceof NodeError && error.code === "archive_failed") return error.message;
    throw error;
  }
}

/** @returns false if the file no longer exists */
async function fetchFile(
  { store, disk }: RestoreDatabaseDeps,
  { name, bytes }: StoredFile,
  path: string,
  onBytes: (count: number) => void,
): Promise<boolean> {
  const file = disk.openFile(path, "write");
  try {
    file.truncate(0);
    for (let from = 0; from < bytes;) {
      const chunk = await store.get(name, { from, length: LIMITS.archivePieceBytesMax });
      if (chunk === undefined) return false;
      // The file is shorter than its listed size. Unpacking will reject it because its final checksum is
      // missing.
      if (chunk.length === 0) return true;
      file.writeAt(chunk, from);
      from += chunk.length;
      onBytes(chunk.length);
      // Free the piece now. Otherwise, over 200 MiB of them can pile up before V8 collects any.
      if (from < bytes) (chunk.buffer as ArrayBuffer).transfer(0);
    }
    return true;
  } finally {
    file.close();
  }
}

function requireFreeSpace(
  disk: Disk,
  { pageCount, pageSize }: LtxHeader,
  files: readonly StoredFile[],
): void {
  const fetched = files.slice(0, FETCHED_AHEAD_MAX).reduce((sum, { bytes }) => sum + bytes, 0);
  const bytes = pageCount * pageSize + fetched;
  const free = disk.freeBytes();
  if (free >= bytes) return;
  throw new NodeError(
    "disk_full",
    `Cannot restore: the database and its archive files need ${bytes} bytes, but the disk has only ${free} free`,
  );
}
