import type { DatabaseId, LogIndex } from "../base/ids.ts";
import type { Disk } from "../base/ports.ts";
import { messageOf } from "../base/thrown.ts";
import { decodeCheckedJson, encodeCheckedJson } from "../codec/checked_json.ts";
import { readWholeFile, replaceFile } from "../log/replace_file.ts";
import type { FleetChange } from "./placements.ts";

/**
 * The databases that exist at a log index. The catalog preserves this information after compaction removes
 * the entries that created the databases.
 */
export interface Catalog {
  readonly index: LogIndex;
  readonly databases: readonly CatalogDatabase[];
  /** Set if the cluster belongs to a fleet. */
  readonly fleet?: FleetChange | undefined;
}

export interface CatalogDatabase {
  readonly id: DatabaseId;
  readonly name: string;
  readonly pageSize: number;
  /**
   * The index at which the database became visible, or undefined while it is staged, as in an incomplete
   * upload.
   */
  readonly visibleFrom: LogIndex | undefined;
  /** The database's name history, oldest first. Set only if a rollback renamed the database, or if it was paused. */
  readonly names?: readonly Naming[] | undefined;
}

/** A database name and the index at which it took effect. */
export interface Naming {
  readonly name: string;
  readonly from: LogIndex;
  /** Whether a rollback replaced this database with another. */
  readonly isUndone?: true;
  /** Whether the database got this name as a paused copy. */
  readonly isPaused?: true;
  /** The index of the entry that ended either state. */
  readonly resumedAt?: LogIndex;
}

/** An `undone` database is paused too. */
export type DatabaseState = "live" | "paused" | "undone";

/** Returns the state after the entries through `index`, which must not precede the naming. */
export function stateOf(naming: Naming | undefined, index: LogIndex): DatabaseState {
  if (naming === undefined || (naming.resumedAt !== undefined && naming.resumedAt <= index)) return "live";
  return naming.isUndone ? "undone" : naming.isPaused ? "paused" : "live";
}

/** Returns a name history as it was after the entries through `index`. */
export function namesAt(names: readonly Naming[], index: LogIndex): Naming[] {
  return names.filter(({ from }) => from <= index).map((naming) => {
    const { resumedAt = 0, ...paused } = naming;
    return resumedAt > index ? paused : naming;
  });
}

/** Copies only the catalog's fields from a database. */
export function toCatalog({ id, name, pageSize, visibleFrom, names }: CatalogDatabase): CatalogDatabase {
  return { id, name, pageSize, visibleFrom, ...names && { names } };
}

/** The file format version. See core/pages/README.md. */
const CATALOG_VERSION = 1;
/** The version of a catalog with `fleet`. An older release would ignore that field, and serve moved databases. */
const FLEET_CATALOG_VERSION = 2;
export const CATALOG_PATH = "db/catalog";

export function encodeCatalog({ index, databases, fleet }: Catalog): Uint8Array {
  const version = fleet === undefined ? CATALOG_VERSION : FLEET_CATALOG_VERSION;
  return encodeCheckedJson({ version, index, databases, fleet });
}

/** @throws Error if the catalog is corrupt or from a newer version */
export function decodeCatalog(bytes: Uint8Array): Catalog {
  const { version, index, databases, fleet } = decodeCheckedJson(bytes) as Catalog & { version: number };
  if (version !== CATALOG_VERSION && version !== FLEET_CATALOG_VERSION) {
    throw new Error(`version ${version} is not known to this program, which knows ${FLEET_CATALOG_VERSION}`);
  }
  return { index, databases: databases.map(toCatalog), ...fleet && { fleet } };
}

/** Reads the catalog, which does not exist until the log is first compacted. */
export function readCatalog(disk: Disk): Catalog | undefined {
  try {
    const bytes = readWholeFile(disk, CATALOG_PATH);
    return bytes === undefined ? undefined : decodeCatalog(bytes);
  } catch (error) {
    throw new Error(`Cannot read ${CATALOG_PATH}: ${messageOf(error)}; remove this node and add it again`);
  }
}

/** Writes the catalog, and resolves when it is durable. */
export async function writeCatalog(disk: Disk, catalog: Catalog): Promise<void> {
  await replaceFile(disk, CATALOG_PATH, encodeCatalog(catalog));
}
