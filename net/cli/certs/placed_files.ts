import { open, rename, rm } from "node:fs/promises";
import { decodeFile, EncodingError } from "../../common/file_encoding.ts";

export const PUBLIC = 0o644;
export const PRIVATE = 0o600;

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

export function readIfExists(path: string): string | undefined {
  try {
    return decodeFile(Deno.readFileSync(path));
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    if (!(error instanceof EncodingError)) throw error;
    throw new Error(`Cannot read ${path}: ${error.message}`, { cause: error });
  }
}

/** Writes a file atomically, because a node may be using the old one. */
export async function place(
  path: string,
  content: string | Uint8Array,
  mode: number,
  owner?: Owner,
): Promise<void> {
  const siblingPath = `${path}.walraft-new`;
  await rm(siblingPath, { force: true });
  const file = await open(siblingPath, "wx", mode);
  try {
    await file.writeFile(content);
    // The umask may have removed permissions.
    await file.chmod(mode);
    if (owner !== undefined) await file.chown(owner.uid, owner.gid);
    await file.sync();
    await rename(siblingPath, path);
  } finally {
    await file.close();
    await rm(siblingPath, { force: true });
  }
}
