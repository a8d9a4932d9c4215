import { parseDroppedName, parseFileName, SNAPSHOT_LEVEL } from "../names.ts";
import type { ObjectInfo, ObjectStore } from "../object_store.ts";
import type { ListedFile } from "./expired_files.ts";

/** The archive's objects for one database name. */
export interface Directory {
  readonly files: readonly ListedFile[];
  /** The drop notes, each with the number of the last file before the drop. */
  readonly drops: readonly (ObjectInfo & { readonly last: number })[];
}

export async function listDirectory(store: ObjectStore, name: string): Promise<Directory> {
  const directory = { files: [] as ListedFile[], drops: [] as Directory["drops"][number][] };
  for await (const object of store.list(`${name}/`)) {
    const [file, last] = [parseFileName(object.name), parseDroppedName(object.name)];
    if (file !== undefined) directory.files.push({ ...object, ...file });
    if (last !== undefined) directory.drops.push({ ...object, last });
  }
  return directory;
}

/**
 * Returns the objects in groups, with snapshots first and drop notes last. After an interruption, every remaining
 * snapshot then still has its later files, and the drop is still recorded.
 */
export function inDeletionOrder({ files, drops }: Directory): (readonly ObjectInfo[])[] {
  const snapshots = files.filter(({ level }) => level === SNAPSHOT_LEVEL).map((file) => [file]);
  return [...snapshots, files.filter(({ level }) => level !== SNAPSHOT_LEVEL), drops];
}
