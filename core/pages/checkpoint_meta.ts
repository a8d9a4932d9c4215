import { assert } from "../base/assert.ts";
import type { DatabaseId, LogIndex } from "../base/ids.ts";
import type { Disk } from "../base/ports.ts";
import { messageOf } from "../base/thrown.ts";
import { readWholeFile, replaceFile } from "../log/replace_file.ts";
import { decodeCheckedJson, encodeCheckedJson } from "../codec/checked_json.ts";

/**
 * The checkpoint record, which describes the state in a `.db` file. The record is written after the `.db`
 * file is durable.
 */
export interface CheckpointMeta {
  readonly databaseId: DatabaseId;
  readonly pageSize: number;
  readonly pageCount: number;
  readonly index: LogIndex;
  /** Whether the `.sum` file holds valid checksums for the `.db` file. */
  readonly hasSums?: boolean;
  /**
   * The target index of the most recently started copy. Defaults to `index`. The `.db` file may already
   * contain pages as new as this index, so views at older indexes are unavailable. Views at this index or
   * later read those pages from the log.
   */
  readonly copiedThrough?: LogIndex;
}

/** The record's format version. Version 1 has neither checksums nor `copiedThrough`. See core/pages/README.md. */
const CHECKPOINT_META_VERSION = 2;

export function databaseFile(name: string): string {
  return `db/${name}.db`;
}

/** @param databaseFile a path returned by `databaseFile` */
export function nameOfDatabaseFile(databaseFile: string): string {
  assert(
    databaseFile.startsWith("db/") && databaseFile.endsWith(".db"),
    () => `Not a database: ${databaseFile}`,
  );
  return databaseFile.slice("db/".length, -".db".length);
}

/** Extracts the database name from a file name of the form `NAME` or `NAME~ID`. */
export function nameInFile(fileName: string): string {
  return fileName.replace(/~.*/, "");
}

export function metaFile(name: string): string {
  return `db/${name}.meta`;
}

export function encodeCheckpointMeta(meta: CheckpointMeta): Uint8Array {
  return encodeCheckedJson({ version: CHECKPOINT_META_VERSION, ...complete(meta) });
}

/** @throws Error if the record is corrupt or from a newer version */
export function decodeCheckpointMeta(bytes: Uint8Array): Required<CheckpointMeta> {
  const { version, ...meta } = decodeCheckedJson(bytes) as CheckpointMeta & { version: number };
  if (version !== 1 && version !== CHECKPOINT_META_VERSION) {
    throw new Error(
      `version ${version} is not known to this program, which knows those up to ${CHECKPOINT_META_VERSION}`,
    );
  }
  return complete(meta);
}

function complete(meta: CheckpointMeta): Required<CheckpointMeta> {
  const { databaseId, pageSize, pageCount, index, hasSums = false, copiedThrough = index } = meta;
  return { databaseId, pageSize, pageCount, index, hasSums, copiedThrough };
}

export function readCheckpointMeta(disk: Disk, name: string): Required<CheckpointMeta> {
  const path = metaFile(name);
  try {
    const bytes = readWholeFile(disk, path);
    if (bytes === undefined) throw new Error("it is missing");
    return decodeCheckpointMeta(bytes);
  } catch (error) {
    const reason = messageOf(error);
    throw new Error(`Cannot read checkpoint record ${path}: ${reason}; remove this node and add it again`);
  }
}

export async function writeCheckpointMeta(disk: Disk, name: string, meta: CheckpointMeta): Promise<void> {
  await replaceFile(disk, metaFile(name), encodeCheckpointMeta(meta));
}
