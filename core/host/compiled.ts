/**
 * What differs in a binary from `deno compile`. Such a binary has no Deno subcommands, its permissions are
 * fixed at build time, and other processes cannot see the files that are embedded in it.
 */
import { basename } from "node:path";
import { SYSTEM_PERMISSIONS } from "./system_permissions.ts";
import { createTempDirectory } from "./temp_directory.ts";

export const IS_COMPILED: boolean = Deno.build.standalone;

const REVOKED = ["net", "env", "run", "write"] as const;

/**
 * Revokes the permissions that a child process inherits from the binary but does not need. Deno cannot narrow a
 * permission to one directory at run time, so file access is either kept or revoked as a whole.
 */
export function revokePermissions(kept: "write" | "net"): void {
  for (const name of REVOKED) if (name !== kept) Deno.permissions.revokeSync({ name });
  // A process that writes files checks the free disk space first.
  for (const kind of Object.keys(SYSTEM_PERMISSIONS) as (keyof typeof SYSTEM_PERMISSIONS)[]) {
    if (kind !== "statfs" || kept !== "write") Deno.permissions.revokeSync({ name: "sys", kind });
  }
}

let copies: string | undefined;

/**
 * Returns a path at which other processes can read or execute one of the program's files. A compiled binary
 * copies the file into a temporary directory, which is removed on exit.
 */
export function onDisk(path: string): string {
  if (!IS_COMPILED) return path;
  if (copies === undefined) {
    const directory = copies = createTempDirectory("walraft-files-");
    addEventListener("unload", () => Deno.removeSync(directory, { recursive: true }));
  }
  const copy = `${copies}/${basename(path)}`;
  try {
    Deno.writeFileSync(copy, Deno.readFileSync(path), { createNew: true, mode: 0o700 });
  } catch (error) {
    if (!(error instanceof Deno.errors.AlreadyExists)) throw error;
  }
  return copy;
}
