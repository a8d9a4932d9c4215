/** In MySQL, the read lock of FLUSH commits, and rejects some statements. Here it does neither, so these warn. */
import { MysqlFailure } from "../failure.ts";
import type { Warning } from "../values/assignment.ts";

export const FLUSH_IGNORED: Warning = {
  code: 1192,
  message:
    "FLUSH took no read lock, because this connection has changes or locks; run COMMIT and UNLOCK TABLES first",
};
export const FLUSH_IN_TRANSACTION: Warning = {
  code: 1235,
  message: "FLUSH left the transaction open; run COMMIT to read the state from when the lock was taken",
};
export const FLUSH_LOCK_RELEASED: Warning = {
  code: 1223,
  message: "This statement released the read lock of FLUSH; to keep the lock, write on another connection",
};

/** Thrown before a write has any effect. `ClientSession` then releases the lock, and runs the write again. */
export class FlushLockHeld extends MysqlFailure {
  constructor() {
    super(
      1223,
      "HY000",
      "Can't execute the query because you have a conflicting read lock; run UNLOCK TABLES first",
    );
  }
}
