import type { Origin } from "../../../core/mount/origin.ts";
import type { Request } from "../fuse/request.ts";
import { Errno, errno, libc, Syscall } from "../system/libc.ts";

export function originOf({ thread }: Pick<Request, "thread">, handle?: number, owner?: string): Origin {
  return {
    thread,
    handle,
    owner,
    isProcess: (pid) => pid === 0 || pid === thread || isThreadOf(pid, thread),
  };
}

/** A request names its thread, and a lock names its process. Signal 0 only checks that they belong together. */
function isThreadOf(pid: number, thread: number): boolean {
  return thread !== 0 &&
    (libc.numericSyscall(Syscall.tgkill, pid, thread, 0) === 0 || errno() !== Errno.SRCH);
}
