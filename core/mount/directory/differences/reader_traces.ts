/**
 * A program that only reads a stopped mount's database still changes files. It rebuilds the WAL index, rolls back a hot
 * journal, and makes a checkpoint when it closes. None of that is an edit.
 */
import { Buffer } from "node:buffer";
import { digestOf } from "../../../codec/page_digest.ts";
import { isZeros } from "../../sqlite_format/file_bytes.ts";
import { INDEX_HEADERS_BYTES, indexHeaderOf } from "../../sqlite_format/wal_index_format.ts";
import { chunkCountOf, ChunkHashes, hashOf, readChunk } from "../chunk_hashes.ts";
import type { DirectoryState } from "../life_cycle/directory_state.ts";
import type { LocalStatus } from "../ports.ts";
import { CommittedView } from "../standby/committed_view.ts";
import { CHUNK_BYTES, type Path, typeOf } from "../stored_format.ts";
import { Turns } from "../turns.ts";
import {
  databaseOf,
  hasBegun,
  isDatabase,
  isWal,
  journalStateOf,
  partsOf,
  startOf,
} from "../unnamed/sqlite_files.ts";
import type { WorkingCopy } from "../working_copy.ts";
import type { Comparison } from "./comparison.ts";

/** SQLite truncates an index to this size before it rebuilds it. */
const RESET_INDEX_BYTES = 3;

/** Returns a digest of each database that has a journal or a WAL, as it would be after SQLite has applied that. */
export async function committedDigests({ copy, ports }: DirectoryState): Promise<string[]> {
  // The signal that stops the mount must not interrupt this.
  const turns = new Turns(ports.clock);
  const databases = new Set<Path>();
  await turns.each(
    copy.byPath.keys(),
    (path) => /-(journal|wal)$/.test(path) && databases.add(databaseOf(path)),
  );
  const digests: string[] = [];
  for (const database of databases) {
    await turns.step();
    const hashes = await committedHashes(copy, database, turns);
    if (hashes !== undefined) digests.push(digestOfDatabase(database, ...hashes));
  }
  return digests;
}

/** Returns the changed paths that hold nothing of their own. The last stop must have been clean. */
export async function readerTraces(state: DirectoryState, comparison: Comparison): Promise<Set<Path>> {
  const edits = new Set(comparison.edits);
  const traces = new Set<Path>();
  for (const database of new Set(comparison.edits.map(databaseOf))) {
    await state.turns.step();
    for (const path of await tracesIn(state, database, edits)) {
      if (comparison.changes.has(path)) traces.add(path);
    }
  }
  return traces;
}

async function tracesIn(state: DirectoryState, database: Path, edits: ReadonlySet<Path>): Promise<Path[]> {
  const { copy: { byPath, disk }, manifest, turns } = state;
  const [sides, index] = [partsOf(database).slice(1), `${database}-shm`];
  const isFileOrGone = (path: Path): boolean => (typeOf(disk.status(path)) ?? "file") === "file";
  if (typeOf(disk.status(database)) !== "file" || !byPath.has(database)) return [];
  if (![...sides, index].every(isFileOrGone)) return [];
  // A reader writes no frame and no record.
  const hasEnded = (side: Path): boolean =>
    side.endsWith("-wal") ? !disk.status(side)?.size : !hasBegun(disk, side);
  if (sides.some((side) => edits.has(side) && !hasEnded(side))) return [];

  const headers = startOf(disk, index, INDEX_HEADERS_BYTES);
  const hasIndex = indexHeaderOf(headers) !== undefined;
  const indexes = hasIndex || isZeros(headers.subarray(RESET_INDEX_BYTES)) ? [index] : [];
  const hadNoData = (side: Path): boolean => byPath.get(side)?.hashes?.isZero ?? !byPath.has(side);
  const emptySides = sides.filter((side) => edits.has(side) && hadNoData(side));
  if (!partsOf(database).some((path) => edits.has(path) && !emptySides.includes(path))) {
    const isSqlite = hasIndex || isDatabase(disk, database) || byPath.has(`${database}-wal`);
    return isSqlite ? [...emptySides, ...indexes] : [];
  }
  if (manifest.committed.size === 0) return [];
  using file = disk.open(database, "read");
  const digest = digestOfDatabase(database, file.status(), await ChunkHashes.ofFile(file, turns));
  return manifest.committed.has(digest) ? [...partsOf(database), ...indexes] : [];
}

/** Hashes only the chunks that the side file changes. Returns undefined if it cannot tell their content. */
async function committedHashes(
  copy: WorkingCopy,
  database: Path,
  turns: Turns,
): Promise<[LocalStatus, ChunkHashes] | undefined> {
  const entry = copy.byPath.get(database);
  if (entry?.type !== "file" || entry.hashes === undefined) return undefined;
  // An ordinary file's name can also end like a side file's. A database is empty until its first commit.
  const { disk } = copy;
  const mayBeSqlite = isDatabase(disk, database) || disk.status(database)?.size === 0 ||
    isWal(disk, `${database}-wal`) || journalStateOf(disk, `${database}-journal`) === "hot";
  if (!mayBeSqlite) return undefined;
  const view = new CommittedView(database, copy, turns);
  await view.update();
  if (view.unreadable !== undefined) return undefined;
  using file = disk.open(database, "read");
  const [status, hashes, { overlay }] = [file.status(), entry.hashes.copy(), view];
  if (overlay === undefined) return [status, hashes];
  const { offsets, pageSize, pageCount } = overlay;
  const size = pageCount * pageSize;
  const changed = new Set([Math.floor(size / CHUNK_BYTES)]);
  for (const page of offsets.keys()) {
    // The largest page has two chunks.
    for (const at of [(page - 1) * pageSize, page * pageSize - 1]) changed.add(Math.floor(at / CHUNK_BYTES));
  }
  for (const number of changed) {
    await turns.step();
    const bytes = readChunk(file, number).subarray(0, Math.max(0, size - number * CHUNK_BYTES));
    view.amend(number * CHUNK_BYTES, bytes);
    hashes.set(number, hashOf(bytes));
  }
  hashes.cut(chunkCountOf(size));
  return [status, hashes];
}

/** A new mode or owner remains an edit. */
function digestOfDatabase(path: Path, { mode, uid, gid }: LocalStatus, hashes: ChunkHashes): string {
  const [, content] = hashes.encode().split(":");
  return digestOf(Buffer.from([path, mode, uid, gid, content].join("\0"))).toBase64();
}
