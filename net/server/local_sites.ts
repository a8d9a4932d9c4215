import { createHash } from "node:crypto";
import { hostname } from "node:os";
import type { Site, Sites } from "../../core/archive/history/site.ts";
import { DataDirLock } from "../../core/host/data_dir_lock.ts";

/** Locates data directories on this host. The node's own directory must exist before any method is called. */
export class LocalSites implements Sites {
  readonly #dataDirectory: string;
  #own: Site | undefined;

  constructor(dataDirectory: string) {
    this.#dataDirectory = dataDirectory;
  }

  own(): Site {
    if (this.#own !== undefined) return this.#own;
    const host = unlessFailing(hostname) ?? "";
    return this.#own = {
      host,
      // Only Linux has these files. On other systems, the host name is used as the boot ID, and all processes
      // are assumed to share one mount namespace.
      machine: readId("/etc/machine-id"),
      boot: readId("/proc/sys/kernel/random/boot_id") ?? host,
      mounts: unlessFailing(() => Deno.readLinkSync("/proc/self/ns/mnt")) ?? "",
      path: Deno.realPathSync(this.#dataDirectory),
      ...identify(this.#dataDirectory),
    };
  }

  isInUse(other: Site): boolean | undefined {
    const own = this.own();
    if (other.boot !== own.boot) return undefined;
    const found = unlessFailing(() => identify(other.path));
    if (found?.directory === other.directory && found.device === other.device) {
      return unlessFailing(() => DataDirLock.isTaken(other.path));
    }
    // The directory was not found at its path, so it was probably removed or replaced. However, if the path
    // belongs to another container or is unreadable, this process cannot be sure. Return undefined in that
    // case.
    const isVisible = other.host === own.host && other.mounts === own.mounts;
    return isVisible && (found !== undefined || isMissing(other.path)) ? false : undefined;
  }
}

/** Returns a hash of the ID in the file, because the raw machine ID must not be exposed to other machines. */
function readId(path: string): string | undefined {
  const id = unlessFailing(() => Deno.readTextFileSync(path).trim());
  return id ? createHash("sha256").update(`walraft ${id}`).digest("hex").slice(0, 16) : undefined;
}

/**
 * Identifies a directory. The result includes the creation time, because a new directory may reuse an old
 * inode number.
 */
function identify(path: string): Pick<Site, "device" | "directory"> {
  const { dev, ino, birthtime } = Deno.statSync(path);
  return { device: String(dev), directory: `${ino}-${birthtime?.getTime() ?? 0}` };
}

function isMissing(path: string): boolean {
  try {
    Deno.statSync(path);
    return false;
  } catch (error) {
    return error instanceof Deno.errors.NotFound;
  }
}

function unlessFailing<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
