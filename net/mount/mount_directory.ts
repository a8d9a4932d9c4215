import { diskFailure } from "./disk_failure.ts";
import { detachStopped } from "./fuse/mount_point.ts";
import { Descriptor } from "./system/descriptor.ts";
import { Errno, errno, hasErrno, libc, Open, toRaw } from "./system/libc.ts";

const LOCK_EXCLUSIVE_NOW = 2 | 4;

/** The local directory that the mount covers. */
export interface MountDirectory {
  /** Its real path. */
  readonly path: string;
  readonly descriptor: Descriptor;
}

/** Creates the directory if necessary, removes a dead mount from it, and locks it until this process exits. */
export function claimDirectory(given: string): MountDirectory {
  const path = explained(given, () => realPath(given));
  detachStopped(path);
  const descriptor = explained(given, () => Descriptor.open(toRaw(path), Open.RDONLY | Open.DIRECTORY));
  if (libc.flock(descriptor.number, LOCK_EXCLUSIVE_NOW) < 0 && errno() === Errno.AGAIN) {
    throw new Error(`Cannot mount ${path}: another walraft mount is using it; stop that one first`);
  }
  return { path, descriptor };
}

/** Unlike `realpath`, this also works for a dead mount. */
function realPath(given: string): string {
  try {
    Descriptor.open(toRaw(given), Open.PATH).close();
  } catch (error) {
    if (hasErrno(error, Errno.NOENT)) Deno.mkdirSync(given, { recursive: true });
  }
  using directory = Descriptor.open(toRaw(given), Open.PATH);
  return directory.readLink(directory.path).toString();
}

function explained<T>(given: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    const fix = "name the directory that holds the database, which this user must be able to write";
    throw new Error(`Cannot mount ${given}: ${diskFailure(cause, fix)}`, { cause });
  }
}
