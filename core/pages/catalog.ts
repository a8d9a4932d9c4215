import type { DatabaseId, LogIndex } from "../base/ids.ts";
import type { Disk } from "../base/ports.ts";
import { decodeCheckedJson, encodeCheckedJson } from "../codec/checked_json.ts";
import { readWholeFile, replaceFile } from "../log/replace_file.ts";

/** Which databases there are at a log index. Stands for the entries that created them, once those are gone. */
export interface Catalog {
  readonly index: LogIndex;
  readonly databases: readonly CatalogDatabase[];
}

export interface CatalogDatabase {
  readonly id: DatabaseId;
  readonly name: string;
  readonly pageSize: number;
  /** Undefined: staged, an upload that is not complete. */
  readonly visibleFrom: LogIndex | undefined;
  /** Where a rollback has renamed it: the names that its history has, the present one last. */
  readonly names?: readonly Naming[] | undefined;
}

/** The name of a database from an index on. */
export interface Naming {
  readonly name: string;
  readonly from: LogIndex;
  /** A rollback has put another database in its place. */
  readonly isUndone?: true;
}

/** What the catalog says of a database, without further fields that the value may have. */
export function toCatalog({ id, name, pageSize, visibleFrom, names }: CatalogDatabase): CatalogDatabase {
  return { id, name, pageSize, visibleFrom, ...names && { names } };
}

/** Version of the file; see core/pages/README.md. */
export const CATALOG_VERSION = 1;
export const CATALOG_PATH = "db/catalog";

export function encodeCatalog({ index, databases }: Catalog): Uint8Array {
  return encodeCheckedJson({ version: CATALOG_VERSION, index, databases });
}

/** @throws Error when it is damaged or of a newer version */
export function decodeCatalog(bytes: Uint8Array): Catalog {
  const { version, index, databases } = decodeCheckedJson(bytes) as {
    version: number;
    index: LogIndex;
    databases: CatalogDatabase[];
  };
  if (version !== CATALOG_VERSION) {
    throw new Error(`version ${version} is not known to this program, which knows ${CATALOG_VERSION}`);
  }
  return { index, databases: databases.map(toCatalog) };
}

/** Undefined while the log still begins with entry 1. */
export function readCatalog(disk: Disk): Catalog | undefined {
  try {
    const bytes = readWholeFile(disk, CATALOG_PATH);
    return bytes === undefined ? undefined : decodeCatalog(bytes);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new Error(`Cannot read ${CATALOG_PATH}: ${reason}; remove this node and add it again`);
  }
}

/** Durable when it resolves. */
export async function writeCatalog(disk: Disk, catalog: Catalog): Promise<void> {
  await replaceFile(disk, CATALOG_PATH, encodeCatalog(catalog));
}
