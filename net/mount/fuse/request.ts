/** Requests in the Linux FUSE protocol, version 7.31. The layouts are in the kernel's `linux/fuse.h`. */
import { Buffer } from "node:buffer";
import type { RangeLock } from "../../../core/mount/range_locks.ts";
import type { RawText } from "../system/libc.ts";

export const Op = {
  lookup: 1,
  forget: 2,
  getattr: 3,
  setattr: 4,
  readlink: 5,
  symlink: 6,
  mknod: 8,
  mkdir: 9,
  unlink: 10,
  rmdir: 11,
  rename: 12,
  link: 13,
  open: 14,
  read: 15,
  write: 16,
  statfs: 17,
  release: 18,
  fsync: 20,
  flush: 25,
  init: 26,
  opendir: 27,
  readdir: 28,
  releasedir: 29,
  fsyncdir: 30,
  getlk: 31,
  setlk: 32,
  setlkw: 33,
  create: 35,
  interrupt: 36,
  notifyReply: 41,
  batchForget: 42,
  fallocate: 43,
  rename2: 45,
} as const;

/** The largest read or write, which holds two of SQLite's largest pages. */
export const TRANSFER_BYTES_MAX = 128 * 1024;
/** The size of a buffer that holds any request or reply. */
export const MESSAGE_BYTES_MAX: number = TRANSFER_BYTES_MAX + 4_096;
export const LOCK_TYPES = ["read", "write", "unlock"] as const;

const HEADER_BYTES = 40;
const Valid = {
  MODE: 1,
  UID: 2,
  GID: 4,
  SIZE: 8,
  ATIME: 16,
  MTIME: 32,
  FH: 64,
  ATIME_NOW: 128,
  MTIME_NOW: 256,
} as const;
const WRITE_CACHE = 1;
const WRITE_LOCKOWNER = 2;
const UTIME_NOW = (1n << 30n) - 1n;
const UTIME_OMIT = (1n << 30n) - 2n;

/** The changes that `setattr` requests. An undefined attribute stays as it is. */
export interface AttributeChanges {
  readonly handle: number | undefined;
  readonly size: number | undefined;
  readonly mode: number | undefined;
  readonly uid: number | undefined;
  readonly gid: number | undefined;
  /** The access and modification times, as `utimensat` takes them. */
  readonly times: BigInt64Array<ArrayBuffer> | undefined;
}

export interface Caller {
  readonly uid: number;
  readonly gid: number;
}

/** The current request. The next one overwrites it, so a handler must read its fields before it waits. */
export class Request {
  readonly buffer: Uint8Array<ArrayBuffer> = new Uint8Array(MESSAGE_BYTES_MAX);
  readonly #words = new Uint32Array(this.buffer.buffer);
  readonly #bytes = Buffer.from(this.buffer.buffer);

  get op(): number {
    return this.#words[1]!;
  }

  get id(): number {
    return this.u64(8 - HEADER_BYTES);
  }

  get inode(): number {
    return this.u64(16 - HEADER_BYTES);
  }

  get caller(): Caller {
    return { uid: this.#words[6]!, gid: this.#words[7]! };
  }

  /** The calling thread's ID, or 0 if it is outside this process's PID namespace. */
  get thread(): number {
    return this.#words[8]!;
  }

  /** Whether a write comes from a page that was changed through a shared mapping. */
  get isWriteback(): boolean {
    return (this.u32(20) & WRITE_CACHE) !== 0;
  }

  /** A write has a lock owner only if it bypasses the kernel's cache. */
  get writeOwner(): string | undefined {
    return (this.u32(20) & WRITE_LOCKOWNER) === 0 ? undefined : this.lockOwner(24);
  }

  /** @param at the offset after the header, as in the following methods */
  u32(at: number): number {
    return this.#words[(HEADER_BYTES + at) / 4]!;
  }

  u64(at: number): number {
    return this.u32(at) + this.u32(at + 4) * 2 ** 32;
  }

  bytes(at: number, length: number): Uint8Array {
    return this.buffer.subarray(HEADER_BYTES + at, HEADER_BYTES + at + length);
  }

  name(at: number): RawText {
    return this.#bytes.toString("latin1", HEADER_BYTES + at, this.buffer.indexOf(0, HEADER_BYTES + at));
  }

  twoNames(at: number): [RawText, RawText] {
    const first = this.name(at);
    return [first, this.name(at + first.length + 1)];
  }

  lockOwner(at: number): string {
    return `${this.u32(at) | 0}:${this.u32(at + 4) | 0}`;
  }

  lock(): RangeLock {
    const last = this.u64(24);
    return {
      handle: this.u64(0),
      owner: this.lockOwner(8),
      first: this.u64(16),
      last: Number.isSafeInteger(last) ? last : Infinity,
      type: LOCK_TYPES[this.u32(32)]!,
      pid: this.u32(36),
    };
  }

  changes(): AttributeChanges {
    const has = (flags: number): boolean => (this.u32(0) & flags) !== 0;
    const time = (given: number, now: number, secondsAt: number, nanosecondsAt: number): bigint[] => [
      this.#bytes.readBigInt64LE(HEADER_BYTES + secondsAt),
      has(now) ? UTIME_NOW : has(given) ? BigInt(this.u32(nanosecondsAt)) : UTIME_OMIT,
    ];
    const times = [
      ...time(Valid.ATIME, Valid.ATIME_NOW, 32, 56),
      ...time(Valid.MTIME, Valid.MTIME_NOW, 40, 60),
    ];
    return {
      handle: has(Valid.FH) ? this.u64(8) : undefined,
      size: has(Valid.SIZE) ? this.u64(16) : undefined,
      mode: has(Valid.MODE) ? this.u32(68) : undefined,
      uid: has(Valid.UID) ? this.u32(76) : undefined,
      gid: has(Valid.GID) ? this.u32(80) : undefined,
      times: has(Valid.ATIME | Valid.MTIME) ? BigInt64Array.from(times) : undefined,
    };
  }
}
