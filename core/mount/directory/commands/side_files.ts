/** Keeps an upload from storing a database with the journal or WAL of the database that it replaces. */
import { Buffer } from "node:buffer";
import { shellWord } from "../../../base/mounts/mount_options_text.ts";
import { HEADER_BYTES, pageCountOf } from "../../../pages/database_header.ts";
import { bytesAt } from "../../sqlite_format/file_bytes.ts";
import { JOURNAL_HEADER_BYTES, journalHeaderOf } from "../../sqlite_format/journal_format.ts";
import { validFrames, WAL_HEADER_BYTES, type WalFrame, WalLayout } from "../../sqlite_format/wal_format.ts";
import { ChunkHashes } from "../chunk_hashes.ts";
import { ContentCheck } from "../differences/content_check.ts";
import { stampOf } from "../entry.ts";
import { DirectoryError } from "../errors.ts";
import type { DirectoryState } from "../life_cycle/directory_state.ts";
import type { LocalFile } from "../ports.ts";
import { type Listing, StoredTree } from "../standby/stored_tree.ts";
import { type FileRow, type Path, START, textOfPath, typeOf } from "../stored_format.ts";
import type { Turns } from "../turns.ts";
import { databaseOf } from "../unnamed/sqlite_files.ts";

/**
 * Throws if a database has changed here, but has an unchanged side file that SQLite would apply to it. It compares
 * content, because `cp` and `chmod` change everything else.
 * @param kind a replacement may follow a crash, so a side file with the stored one's header counts as unchanged too
 * @param only the databases to check; the default is all of them
 */
export async function requireOwnSideFiles(
  state: DirectoryState,
  kind: "upload" | "replacement",
  only?: readonly Path[],
): Promise<void> {
  const { copy, record, ports, turns } = state;
  // The working copy's position must stay, and it may not be in the cluster's history.
  const tree = new StoredTree(record.database, ports.queries, { position: START }, turns);
  const { rows } = await tree.listAll();
  const sides = new Set([rows, copy.byPath].flatMap((paths) => paths.keys().filter(isSideFile).toArray()));
  for (const side of [...sides].sort()) {
    const database = databaseOf(side);
    await turns.step();
    if (only?.includes(database) === false || ![side, database].every((path) => hasData(state, path))) {
      continue;
    }
    if (await isUnchanged(state, tree, rows, database)) continue;
    const isFormer = await isUnchanged(state, tree, rows, side) ||
      kind === "replacement" && await hasStoredHeader(state, tree, side, rows.get(side));
    if (isFormer && await wouldApply(state, side)) throw foreignSideFile(state, side, kind);
  }
}

function isSideFile(path: Path): boolean {
  return path.endsWith("-wal") || path.endsWith("-journal");
}

/** SQLite discards the side files of an empty database. */
function hasData({ copy }: DirectoryState, path: Path): boolean {
  const status = copy.disk.status(path);
  return typeOf(status) === "file" && status!.size > 0;
}

/** Whether a file has the content that the manifest records, or that the cluster has. */
async function isUnchanged(
  { copy, turns }: DirectoryState,
  tree: StoredTree,
  rows: Listing["rows"],
  path: Path,
): Promise<boolean> {
  const [entry, row, status] = [copy.byPath.get(path), rows.get(path), copy.disk.status(path)!];
  if (entry?.stamp === stampOf(status)) return true;
  if (entry?.hashes !== undefined) {
    using file = copy.disk.open(path, "read");
    if (entry.hashes.equals(await ChunkHashes.ofFile(file, turns))) return true;
  }
  if (typeOf(row) !== "file" || row?.size !== status.size) return false;
  const claims = [{ path, row, known: undefined }];
  const [verdict] = await Array.fromAsync(
    new ContentCheck(copy.disk, tree, turns).verdicts(claims, "any difference"),
  );
  return verdict!.differing.size === 0;
}

/** Each journal, and each generation of a WAL, has random bytes in its header. */
async function hasStoredHeader(
  { copy }: DirectoryState,
  tree: StoredTree,
  path: Path,
  row: FileRow | undefined,
): Promise<boolean> {
  if (row === undefined) return false;
  const pages = await Array.fromAsync(tree.chunks([{ inode: row.inode, after: 0, run: [0, 1] }], "content"));
  const stored = pages.flat()[0]?.data ?? new Uint8Array(0);
  const length = path.endsWith("-wal") ? WAL_HEADER_BYTES : JOURNAL_HEADER_BYTES;
  using file = copy.disk.open(path, "read");
  return Buffer.compare(bytesAt(file, 0, length), stored.subarray(0, length)) === 0;
}

async function wouldApply({ copy, turns }: DirectoryState, path: Path): Promise<boolean> {
  using side = copy.disk.open(path, "read");
  if (path.endsWith("-journal")) return journalHeaderOf(side) !== undefined;
  using database = copy.disk.open(databaseOf(path), "read");
  return await changesDatabase(side, database, turns);
}

/** A database that a checkpoint has brought up to date already has the WAL's last version of each page. */
async function changesDatabase(wal: LocalFile, database: LocalFile, turns: Turns): Promise<boolean> {
  const committed = new Map<number, number>();
  const pending: WalFrame[] = [];
  let pageCount = 0;
  for (const frame of validFrames(wal)) {
    await turns.step();
    pending.push(frame);
    if (frame.pageCount === 0) continue;
    pageCount = frame.pageCount;
    for (const { page, pageAt } of pending.splice(0)) committed.set(page, pageAt);
  }
  if (pageCount === 0) return false;
  const { pageSize } = WalLayout.of(bytesAt(wal, 0, WAL_HEADER_BYTES))!;
  // The file's size is no guide, because SQLite may allocate it in larger steps.
  const header = bytesAt(database, 0, HEADER_BYTES);
  if (pageCountOf(header, Math.ceil(database.status().size / pageSize)) !== pageCount) return true;
  for (const [page, at] of committed) {
    await turns.step();
    if (page > pageCount) continue;
    if (
      Buffer.compare(bytesAt(wal, at, pageSize), bytesAt(database, (page - 1) * pageSize, pageSize)) !== 0
    ) return true;
  }
  return false;
}

function foreignSideFile(
  { copy }: DirectoryState,
  side: Path,
  kind: "upload" | "replacement",
): DirectoryError {
  const [name, database] = [textOfPath(side), textOfPath(databaseOf(side))];
  const fullPath = shellWord(`${textOfPath(copy.disk.path)}/${database}`);
  return new DirectoryError(
    `${database} has changed, but ${name} still belongs to the former database, and SQLite would corrupt the new ` +
      `one with it. Delete ${name}, and run the command again${kind === "upload" ? " with --delete" : ""}. ` +
      `If the two files do belong together, merge them instead: sqlite3 ${fullPath} 'PRAGMA wal_checkpoint'`,
  );
}
