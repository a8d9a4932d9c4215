import type { Origin } from "../../../core/mount/origin.ts";
import type { Request } from "../fuse/request.ts";
import { readProcFile } from "../system/descriptor.ts";
import { Errno, libc, Syscall, SystemError, tryCall } from "../system/libc.ts";

export function originOf({ thread }: Pick<Request, "thread">, handle?: number, owner?: string): Origin {
  return {
    thread,
    handle,
    owner,
    isProcess: (pid) => pid === 0 || pid === thread || isThreadOf(pid, thread),
  };
}

/** Whether a thread may belong to a lock's process. Both are 0 outside this process's PID namespace. */
export function isCallOf(pid: number, thread: number): boolean {
  return pid === 0 ? thread === 0 : isThreadOf(pid, thread);
}

/** A request names its thread, and a lock names its process. Signal 0 only checks that they belong together. */
export function isThreadOf(pid: number, thread: number): boolean {
  return thread !== 0 &&
    tryCall(() => libc.numericSyscall(Syscall.tgkill, pid, thread, 0)) !== -Errno.SRCH;
}

/** Returns undefined if the thread has ended, or this process cannot see it. */
export function processOf(thread: number): number | undefined {
  try {
    return Number(/^Tgid:\s*(\d+)/m.exec(readProcFile(`/proc/${thread}/status`))?.[1]) || undefined;
  } catch (error) {
    if (!(error instanceof SystemError)) throw error;
  }
}

/** Returns false if the process has ended, or this process cannot see it. */
export function isNewerThanMount(pid: number): boolean {
  // The start time is the 20th field after the command's name, which may contain any character.
  const startOf = (process: number | "self"): number =>
    Number(readProcFile(`/proc/${process}/stat`).split(")").at(-1)!.split(" ")[20]);
  try {
    return startOf(pid) >= startOf("self");
  } catch (error) {
    if (!(error instanceof SystemError)) throw error;
    return false;
  }
}
