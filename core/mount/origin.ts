import type { RangeLock } from "./range_locks.ts";

/** Where a system call comes from. */
export interface Origin {
  /** The calling thread's ID, or 0 if it is in a PID namespace that the mount cannot see. */
  readonly thread: number;
  /** The open file, unless the call names a path. A file that was opened later has a larger number. */
  readonly handle: number | undefined;
  /** The calling process as a lock owner. The kernel provides it for a close, and for a write that it does not cache. */
  readonly owner: string | undefined;
  /** Whether the thread belongs to this process. It is also true if the mount can see neither. */
  isProcess(pid: number): boolean;
}

export function holds(origin: Origin, lock: RangeLock | undefined): boolean {
  return lock !== undefined && (lock.handle === origin.handle || origin.isProcess(lock.pid));
}
