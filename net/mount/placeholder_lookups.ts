import { basename } from "node:path";
import { placeholderRecordName } from "../../core/base/mounts/placeholder_record.ts";
import type { Namespace } from "./files/namespace.ts";
import { Op, type Request } from "./fuse/request.ts";
import type { ReplicatedFile } from "./mount_options.ts";
import { Open, SystemError, toRaw } from "./system/libc.ts";

/**
 * Explains why a program fails on a standby's placeholder, which its own error cannot do. The kernel rejects the
 * opening of a directory for writing, so the lookup is the only request that reaches the mount.
 */
export function placeholderNote(
  request: Request,
  names: Namespace,
  placeholders: readonly ReplicatedFile[],
): string | undefined {
  if (request.op !== Op.lookup) return undefined;
  const entry = request.name(0);
  const found = placeholders.find(({ name, database }) => {
    if (toRaw(basename(name)) !== entry) return false;
    try {
      names.localInode(request.inode).use((parent) => {
        using directory = parent.child(entry, Open.PATH | Open.DIRECTORY | Open.NOFOLLOW);
        directory.status(placeholderRecordName(database));
      });
      return true;
    } catch (error) {
      if (!(error instanceof SystemError)) throw error;
      return false;
    }
  });
  return found &&
    `A program looked up ${found.name}, which cannot be opened on a standby; run the application's commands on the owner`;
}
