/** Takes record locks and leases on the local disk, and finds the processes that hold locks. */
import { constants } from "node:os";
import { Descriptor, readProcFile } from "./descriptor.ts";
import { checked, Errno, libc, Open, SystemError, tryCall } from "./libc.ts";

const Fcntl = {
  SETSIG: 10,
  OFD_GETLK: 36,
  OFD_SETLK: 37,
  SETLEASE: 1024,
  GETLEASE: 1025,
  WRLCK: 1,
  UNLCK: 2,
} as const;
/** A line of `/proc/locks`, or of an `fdinfo` file. A lock that is only requested has an arrow before its class. */
const LOCK_LINE = /\d: (?:POSIX|OFDLCK) +\w+ +(\w+) (-?\d+) \w+:\w+:(\d+) (\d+) (\w+)$/gm;

export interface HeldLock {
  /** It is -1 for an open file description lock, and 0 for a process in another PID namespace. */
  readonly pid: number;
  /** Some file systems list another device than `stat` does, so only this number identifies the file. */
  readonly inode: bigint;
  readonly first: number;
  readonly isWrite: boolean;
}

/** Fails with `EAGAIN` if another process has the file open. SQLite's own locks would not reveal an idle connection. */
export function takeLease(file: Descriptor): void {
  // Another open sends this signal. The default, SIGIO, would end the process.
  checked(() => libc.fcntl(file.number, Fcntl.SETSIG, constants.signals.SIGURG));
  checked(() => libc.fcntl(file.number, Fcntl.SETLEASE, Fcntl.WRLCK));
}

/** Whether no other process has opened the file since `takeLease`. */
export function hasLease(file: Descriptor): boolean {
  return libc.fcntl(file.number, Fcntl.GETLEASE, 0) === Fcntl.WRLCK;
}

/** Returns false if another lock is in the way. The lock lasts until the file is closed. */
export function lockByte(file: Descriptor, at: number): boolean {
  const result = tryCall(() => libc.fcntlLock(file.number, Fcntl.OFD_SETLK, flockOf(Fcntl.WRLCK, at)));
  if (result === -Errno.AGAIN || result === -Errno.ACCES) return false;
  if (result < 0) throw new SystemError(-result);
  return true;
}

export function unlockByte(file: Descriptor, at: number): void {
  checked(() => libc.fcntlLock(file.number, Fcntl.OFD_SETLK, flockOf(Fcntl.UNLCK, at)));
}

/** Returns one of the other locks on a byte, if there is any. */
export function lockOn(file: Descriptor, at: number): HeldLock | undefined {
  const lock = flockOf(Fcntl.WRLCK, at);
  checked(() => libc.fcntlLock(file.number, Fcntl.OFD_GETLK, lock));
  const type = Number(lock[0]! & 0xffffn);
  if (type === Fcntl.UNLCK) return undefined;
  const pid = Number(BigInt.asIntN(32, lock[3]!));
  return { pid, inode: file.status().inode, first: Number(lock[1]), isWrite: type === Fcntl.WRLCK };
}

/** Returns the record locks of all processes in this PID namespace. */
export function allLocks(): HeldLock[] {
  return locksIn("/proc/locks");
}

/** Returns a process's locks, including its open file description locks, or none if this user may not inspect it. */
export function locksOf(process: number): HeldLock[] {
  const directory = `/proc/${process}/fdinfo`;
  return numbersIn(directory).flatMap((number) => locksIn(`${directory}/${number}`));
}

export function processIds(): number[] {
  return numbersIn("/proc");
}

function flockOf(type: number, at: number): BigInt64Array<ArrayBuffer> {
  return BigInt64Array.of(BigInt(type), BigInt(at), 1n, 0n);
}

function locksIn(path: string): HeldLock[] {
  return unlessGone(() =>
    [...readProcFile(path).matchAll(LOCK_LINE)].map(([, type, pid, inode, first]) => ({
      pid: Number(pid),
      inode: BigInt(inode!),
      first: Number(first),
      isWrite: type === "WRITE",
    }))
  );
}

function numbersIn(path: string): number[] {
  return unlessGone(() => {
    using directory = Descriptor.open(path, Open.PATH | Open.DIRECTORY);
    return directory.list().map(({ name }) => Number(name)).filter(Number.isInteger);
  });
}

function unlessGone<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof SystemError)) throw error;
    return [];
  }
}
