import { NodeError } from "../../base/errors.ts";
import { decodeHeader, HEADER_BYTES, type LtxHeader } from "../ltx/header.ts";
import { type ArchiveFile, fileName, levelPrefix, parseFileName, SNAPSHOT_LEVEL } from "../names.ts";
import type { ObjectStore } from "../object_store.ts";

export interface NewestFile {
  /** 0: there is no file. */
  readonly number: number;
  /** Undefined when there is no file, or a damaged one. */
  readonly header: LtxHeader | undefined;
  /** Nothing says that its state cannot be restored. */
  readonly isSound: boolean;
}

/** Where an archive of a database ends: two lists, and the first bytes of a file. */
export async function findNewest(store: ObjectStore, database: string): Promise<NewestFile> {
  const snapshot = await lastOfLevel(store, database, SNAPSHOT_LEVEL, 0);
  const newest = await lastOfLevel(store, database, 0, snapshot?.last ?? 0) ?? snapshot;
  if (newest === undefined) return { number: 0, header: undefined, isSound: false };
  const header = await readHeader(store, database, newest);
  return { number: newest.last, header, isSound: snapshot !== undefined && header !== undefined };
}

async function lastOfLevel(
  store: ObjectStore,
  database: string,
  level: number,
  after: number,
): Promise<ArchiveFile | undefined> {
  let newest: ArchiveFile | undefined;
  const begin = after === 0 ? undefined : fileName(database, { level, first: after, last: after });
  for await (const { name } of store.list(levelPrefix(database, level), begin)) {
    const file = parseFileName(name);
    if (file !== undefined && file.last > (newest?.last ?? 0)) newest = file;
  }
  return newest;
}

async function readHeader(
  store: ObjectStore,
  database: string,
  file: ArchiveFile,
): Promise<LtxHeader | undefined> {
  const bytes = await store.get(fileName(database, file), { from: 0, length: HEADER_BYTES });
  try {
    return bytes === undefined ? undefined : decodeHeader(bytes);
  } catch (error) {
    if (error instanceof NodeError) return undefined;
    throw error;
  }
}
