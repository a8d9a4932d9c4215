/**
 * Through a bind mount of the database file alone, SQLite commits to a WAL next to that mount. Until its checkpoint,
 * a writer makes the same calls on the database as a reader, so the mount allows both, and watches that WAL.
 */
import { Buffer } from "node:buffer";
import { readProcFile } from "../system/descriptor.ts";
import type { RawText } from "../system/libc.ts";
import { ForeignWal } from "./foreign_wal.ts";
import type { ReplicatedName } from "./replicated_inode.ts";

const FIX = "give the application the mount's whole directory";

const CHECK_EVERY_MS = 1_000;
/** Each watched WAL needs a descriptor. Further connections usually share a WAL that is already watched. */
const WATCHED_MAX = 64;

/** Ends the lease if a process commits through a single-file volume while it has the database open. */
export class VolumeWatch {
  /** The function that ends each watch, by the handle of the open database. */
  readonly #watches = new Map<number, () => void>();

  /** Call before the reply to an open for writing. */
  opened(handle: number, name: ReplicatedName, thread: number): void {
    const mounts = mountsOf(thread);
    const volumes = volumesIn(mounts, name.text);
    if (volumes.length === 0) return;
    name.warnOnce(() =>
      `a process can reach ${name.text} through the single-file volume ${
        volumes[0]
      }. Commits through that path are ` +
      `not replicated, and reads can miss recent commits; ${FIX}`
    );
    if (this.#watches.size === WATCHED_MAX) return;
    // This thread would wait for itself if it touched a path inside the mount.
    const points = ownMountsIn(mounts).map(([, point]) => `${point}/`.replace("//", "/"));
    const wals = volumes.map((volume) => `${volume}-wal`)
      .filter((path) => !points.some((point) => `${path}/`.startsWith(point)))
      .slice(0, WATCHED_MAX)
      .flatMap((path) => ForeignWal.open(thread, path) ?? []);
    const { lease } = name.replica.database.remote;
    const check = (): void => {
      const wal = wals.find((each) => each.hasNewCommit());
      if (wal !== undefined) lease.end(committedOutside(name.text, wal.path));
    };
    const timer = setInterval(check, CHECK_EVERY_MS);
    Deno.unrefTimer(timer);
    this.#watches.set(handle, () => {
      clearInterval(timer);
      check();
      for (const wal of wals) wal.close();
    });
  }

  closed(handle: number): void {
    this.#watches.get(handle)?.();
    this.#watches.delete(handle);
  }
}

/** An unnamed database's checkpoints are replicated like any other write, so the mount keeps running. */
export function unnamedVolumeWarning(pid: number, name: string): string | undefined {
  const [volume] = volumesIn(mountsOf(pid), name);
  return volume &&
    `Warning: a process can reach ${name} through the single-file volume ${volume}. Its journal or ` +
      `WAL is then outside the mount, so a takeover can lose commits or corrupt the database; ${FIX}`;
}

export function foreignWalError(thread: number, name: string): Error {
  return committedOutside(
    name,
    volumesIn(mountsOf(thread), name).map((volume) => `${volume}-wal`).join(" or "),
  );
}

function committedOutside(name: string, files: string): Error {
  return new Error(
    `A connection committed to ${name} through a WAL outside the mount, so the cluster lacks those commits, and ` +
      `the mount stops. They are in ${files || "the -wal file next to the path that it opened"}, in the ` +
      "application's own file system. If no other connection has written since, recover them by opening a backup " +
      `next to a copy of that file. Then delete the file, and ${FIX}`,
  );
}

/**
 * Returns where a replicated file is mounted without its WAL.
 * @param mounts the content of /proc/PID/mountinfo
 */
export function volumesIn(mounts: RawText, name: string): string[] {
  const own = ownMountsIn(mounts);
  const pointsOf = (file: string): string[] =>
    own.filter(([root]) => root === `/${file}`).map(([, point]) => point!);
  return pointsOf(name).filter((point) => !pointsOf(`${name}-wal`).includes(`${point}-wal`));
}

/** Returns the root and the mount point of each of walraft's entries. */
function ownMountsIn(mounts: RawText): string[][] {
  return mounts.split("\n").filter((line) => line.includes(" - fuse.walraft "))
    .map((line) => line.split(" ").slice(3, 5).map(unescaped));
}

function unescaped(field: RawText): string {
  const raw = field.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(parseInt(octal, 8)));
  return Buffer.from(raw, "latin1").toString();
}

/** A thread in another PID namespace has the number 0, which /proc lacks. */
function mountsOf(thread: number): RawText {
  try {
    return readProcFile(`/proc/${thread}/mountinfo`);
  } catch {
    return "";
  }
}
