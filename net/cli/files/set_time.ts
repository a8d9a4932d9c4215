import { lutimesSync } from "node:fs";

/** Sets a file's modification time, without following a symbolic link. */
export type SetTime = (path: string, modifiedNs: bigint) => void;

/** The runtime's own calls lose everything below a millisecond. */
export function setRoundedTime(path: string, modifiedNs: bigint): void {
  const time = new Date(Number(modifiedNs / 1_000_000n));
  lutimesSync(path, time, time);
}

/** Keeps nanoseconds where the program can call libc. */
export async function loadSetTime(): Promise<SetTime> {
  const hasLibc = Deno.build.os === "linux" &&
    Deno.permissions.querySync({ name: "ffi" }).state === "granted";
  if (!hasLibc) return setRoundedTime;
  const { setModifiedTime } = await import("../../mount/system/file_times.ts");
  const { At, toRaw } = await import("../../mount/system/libc.ts");
  return (path, modifiedNs) => setModifiedTime(At.FDCWD, toRaw(path), modifiedNs);
}
