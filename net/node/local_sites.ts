import { createHash } from "node:crypto";
import type { Site, Sites } from "../../core/archive/history/site.ts";
import type { EventSink } from "../../core/base/ports.ts";
import { messageOf } from "../../core/base/thrown.ts";
import { DataDirLock } from "../../core/host/data_dir_lock.ts";

/**
 * Prints the host name, machine ID, boot ID and mount namespace, one per line. A line is empty if its value is
 * unavailable. A shell is needed because Deno cannot read /proc without `--allow-all`.
 */
const PRINT_HOST = `PATH=$PATH:/usr/bin:/bin
unset machine boot
read -r host </proc/sys/kernel/hostname || host=$(uname -n)
read -r machine </etc/machine-id
read -r boot </proc/sys/kernel/random/boot_id
printf '%s\\n' "$host" "$machine" "$boot" "$(readlink /proc/self/ns/mnt)"`;

/** Locates data directories on this host. The node's own directory must exist before any method is called. */
export class LocalSites implements Sites {
  readonly #dataDirectory: string;
  readonly #events: EventSink;
  #own: Site | undefined;

  constructor(dataDirectory: string, events: EventSink) {
    this.#dataDirectory = dataDirectory;
    this.#events = events;
  }

  own(): Site {
    return this.#own ??= {
      ...identifyHost(this.#events),
      path: Deno.realPathSync(this.#dataDirectory),
      ...identify(this.#dataDirectory),
    };
  }

  isInUse(other: Site): boolean | undefined {
    const own = this.own();
    if (other.boot !== own.boot) return undefined;
    try {
      const { device, directory } = identify(other.path);
      if (directory === other.directory && device === other.device) return DataDirLock.isTaken(other.path);
    } catch (error) {
      // An unreadable directory may be in use. The caller reports that, and watches the archive instead.
      if (!(error instanceof Deno.errors.NotFound)) return undefined;
    }
    // The directory was removed or replaced, unless its path belongs to another container.
    return other.host === own.host && other.mounts === own.mounts ? false : undefined;
  }
}

/** An ID that cannot be read is replaced with a random one, so that two unknown hosts are never equal. */
function identifyHost(events: EventSink): Pick<Site, "host" | "machine" | "boot" | "mounts"> {
  const { lines: [host = "", machineId, bootId, namespace], error } = printHost();
  // On other systems, the host name serves as the boot ID, and all processes share their mounts.
  const [boot, mounts] = Deno.build.os === "linux"
    ? [hashOf(bootId), namespace || undefined]
    : [host || undefined, ""];
  if (boot === undefined || mounts === undefined) {
    events.event("host_unidentified", { error, advice: "after a crash, archiving may resume a minute late" });
  }
  const unknown = crypto.randomUUID();
  return { host, machine: hashOf(machineId), boot: boot ?? unknown, mounts: mounts ?? unknown };
}

function printHost(): { readonly lines: readonly string[]; readonly error: string } {
  try {
    const { stdout, stderr } = new Deno.Command("/bin/sh", { args: ["-c", PRINT_HOST] }).outputSync();
    const decoder = new TextDecoder();
    return { lines: decoder.decode(stdout).split("\n"), error: decoder.decode(stderr).trim() };
  } catch (error) {
    return { lines: [], error: messageOf(error) };
  }
}

/** IDs are hashed because the raw machine ID must not be exposed to other machines. */
function hashOf(id: string | undefined): string | undefined {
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
