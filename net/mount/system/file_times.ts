import { At, checked, cString, libc, type RawText } from "./libc.ts";

export const NS_PER_SECOND = 1_000_000_000n;
const UTIME_OMIT = (1n << 30n) - 2n;

/** Sets a file's modification time exactly, without following a symbolic link. */
export function setModifiedTime(directory: number, path: RawText, modifiedNs: bigint): void {
  const nanoseconds = (modifiedNs % NS_PER_SECOND + NS_PER_SECOND) % NS_PER_SECOND;
  const times = BigInt64Array.of(0n, UTIME_OMIT, (modifiedNs - nanoseconds) / NS_PER_SECOND, nanoseconds);
  checked(() => libc.utimensat(directory, cString(path), times, At.SYMLINK_NOFOLLOW));
}
