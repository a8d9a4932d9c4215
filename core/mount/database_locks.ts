import { type RangeLock, RangeLocks } from "./range_locks.ts";

/** The offsets that SQLite locks in a database file: https://sqlite.org/lockingv3.html */
export const RESERVED_LOCK = 0x4000_0001;
export const SHARED_LOCK = 0x4000_0002;

/** The locks on a database file, in SQLite's terms. */
export class DatabaseLocks extends RangeLocks {
  get reserved(): RangeLock | undefined {
    return this.writerAt(RESERVED_LOCK);
  }

  get exclusive(): RangeLock | undefined {
    return this.writerAt(SHARED_LOCK);
  }
}
