/**
 * Through a bind mount of the database file alone, SQLite commits to a WAL next to that mount. Until its checkpoint,
 * a writer makes the same calls on the database as a reader, so the mount cannot fail one without the other.
 */
import { Buffer } from "node:buffer";
import { readProcFile } from "../system/descriptor.ts";
import type { RawText } from "../system/libc.ts";

const FIX = "give the application the mount's whole directory";

/** Returns a warning if the thread can reach the file through a single-file volume. */
export function volumeWarning(thread: number, name: string): string | undefined {
  const [volume] = volumesIn(mountsOf(thread), name);
  if (volume === undefined) return undefined;
  return `a process can reach ${name} through the single-file volume ${volume}. Commits through that path are ` +
    `not replicated, and reads can miss recent commits; ${FIX}`;
}

export function foreignWalError(thread: number, name: string): Error {
  const files = volumesIn(mountsOf(thread), name).map((volume) => `${volume}-wal`).join(" or ");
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
  const own = mounts.split("\n").filter((line) => line.includes(" - fuse.walraft "))
    .map((line) => line.split(" ").slice(3, 5).map(unescaped));
  const pointsOf = (file: string): string[] =>
    own.filter(([root]) => root === `/${file}`).map(([, point]) => point!);
  return pointsOf(name).filter((point) => !pointsOf(`${name}-wal`).includes(`${point}-wal`));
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
