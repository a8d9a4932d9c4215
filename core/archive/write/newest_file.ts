import { NodeError } from "../../base/errors.ts";
import { decodeHeader, HEADER_BYTES, type LtxHeader } from "../ltx/header.ts";
import {
  type ArchiveFile,
  fileName,
  levelPrefix,
  parseDroppedName,
  parseFileName,
  SNAPSHOT_LEVEL,
} from "../names.ts";
import type { ObjectStore } from "../object_store.ts";

export interface NewestFile {
  /** The highest that is taken; 0: none is. */
  readonly number: number;
  /** Undefined when there is no file, or a damaged one. */
  readonly header: LtxHeader | undefined;
  /** Nothing says that its state cannot be restored. */
  readonly isIntact: boolean;
  /** Its writer stopped before the snapshot that belongs to it was stored. */
  readonly lacksSnapshot?: boolean;
  /** No snapshot exists, so no state can be restored. */
  readonly isLost?: boolean;
}

/** Where an archive of a database ends: two lists, and the first bytes of a file. */
export async function findNewest(store: ObjectStore, database: string): Promise<NewestFile> {
  const snapshot = await lastOfLevel(store, database, SNAPSHOT_LEVEL, 0);
  if (snapshot === undefined) return await findLeftovers(store, database);
  const newest = await lastOfLevel(store, database, 0, snapshot.last) ?? snapshot;
  const header = await readHeader(store, database, newest);
  const lacksSnapshot = newest !== snapshot && header?.stamp?.hasSnapshot === true;
  return { number: newest.last, header, isIntact: header !== undefined && !lacksSnapshot, lacksSnapshot };
}

/** Mostly there is nothing. A removal that was broken off leaves files and notes, which must not be taken for those of a new database. */
async function findLeftovers(store: ObjectStore, database: string): Promise<NewestFile> {
  let newest: ArchiveFile | undefined;
  let number = 0;
  for await (const { name } of store.list(`${database}/`)) {
    const file = parseFileName(name);
    if (file !== undefined && file.last > (newest?.last ?? 0)) newest = file;
    number = Math.max(number, file?.last ?? parseDroppedName(name) ?? 0);
  }
  return {
    number,
    header: newest && await readHeader(store, database, newest),
    isIntact: false,
    isLost: true,
  };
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

export async function readHeader(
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
