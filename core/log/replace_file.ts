import type { Disk } from "../base/ports.ts";

/**
 * Atomically replaces a small file, and resolves when the new contents are durable.
 *
 * @param path a file in an existing directory; `<path>.tmp` is used as a temporary file
 */
export async function replaceFile(disk: Disk, path: string, bytes: Uint8Array): Promise<void> {
  const temporary = `${path}.tmp`;
  const file = disk.openFile(temporary, "write");
  try {
    file.truncate(0);
    file.writeAt(bytes, 0);
    await file.sync();
  } finally {
    file.close();
  }
  disk.rename(temporary, path);
  await disk.syncDirectory(path.slice(0, Math.max(path.lastIndexOf("/"), 0)));
}

/** Returns a file's contents, or undefined if it does not exist. */
export function readWholeFile(disk: Disk, path: string): Uint8Array<ArrayBuffer> | undefined {
  if (!disk.exists(path)) return undefined;
  const file = disk.openFile(path, "read");
  try {
    const bytes = new Uint8Array(file.size());
    return bytes.subarray(0, file.readAt(bytes, 0));
  } finally {
    file.close();
  }
}
