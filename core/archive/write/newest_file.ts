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
  /** The highest file number in use, or 0 if there is none. */
  readonly number: number;
  /** Undefined if there is no file or it is corrupt. */
  readonly header: LtxHeader | undefined;
  /** Whether the file's state is restorable, as far as is known. */
  readonly isIntact: boolean;
  /** Whether the writer stopped before storing the file's accompanying snapshot. */
  readonly lacksSnapshot?: boolean;
  /** True if the database has no snapshot. Without a snapshot, no state can be restored. */
  readonly isLost?: boolean;
}

/** Finds a database's newest file, using two listings and one header read. */
export async function findNewest(store: ObjectStore, database: string): Promise<NewestFile> {
  const snapshot = await lastOfLevel(store, database, SNAPSHOT_LEVEL, 0);
  if (snapshot === undefined) return await findLeftovers(store, database);
  const newest = await lastOfLevel(store, database, 0, snapshot.last) ?? snapshot;
  const header = await readHeader(store, database, newest);
  const lacksSnapshot = newest !== snapshot && header?.stamp?.hasSnapshot === true;
  return { number: newest.last, header, isIntact: header !== undefined && !lacksSnapshot, lacksSnapshot };
}

/**
 * Finds files and drop notes that an interrupted deletion left behind, so that a new database does not
 * mistake them for its own. Usually there are none.
 */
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
