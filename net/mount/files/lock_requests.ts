import { attempt, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import type { RangeLock } from "../../../core/mount/range_locks.ts";
import { lockReply, type Reply } from "../fuse/replies.ts";
import { Errno } from "../system/libc.ts";
import type { Inode } from "./inode.ts";

interface Waiter {
  readonly inode: Inode;
  readonly lock: RangeLock;
  readonly reply: PromiseWithResolvers<Reply>;
}

/**
 * Serves `fcntl` locks. The kernel could do so faster, but then a connection could start a transaction on its
 * cached pages without a check of the lease.
 */
export class LockRequests {
  /** The blocked requests by ID. Each occupies a thread of the application, which limits their number. */
  readonly #waiters = new Map<number, Waiter>();

  test(inode: Inode, lock: RangeLock): Reply {
    return lockReply(inode.locks.conflict(lock) ?? { ...lock, type: "unlock" });
  }

  set(inode: Inode, lock: RangeLock): Reply {
    if (lock.type !== "unlock") inode.locking?.();
    if (!inode.locks.set(lock)) return Errno.AGAIN;
    this.#wake(inode);
  }

  setOrWait(inode: Inode, lock: RangeLock, requestId: number): MaybePromise<Reply> {
    if (this.set(inode, lock) !== Errno.AGAIN) return;
    const reply = Promise.withResolvers<Reply>();
    this.#waiters.set(requestId, { inode, lock, reply });
    return reply.promise;
  }

  /** A signal ends only the wait for a lock. A commit must run until its outcome is known. */
  interrupt(requestId: number): null {
    this.#waiters.get(requestId)?.reply.resolve(Errno.INTR);
    this.#waiters.delete(requestId);
    return null;
  }

  close(inode: Inode, isRemoved: (lock: RangeLock) => boolean): MaybePromise<void> {
    const remove = (): void => {
      inode.locks.remove(isRemoved);
      this.#wake(inode);
    };
    return attempt(() => inode.closing?.(isRemoved), remove, remove);
  }

  #wake(changed: Inode): void {
    for (const [id, { inode, lock, reply }] of this.#waiters) {
      if (inode !== changed || inode.locks.conflict(lock) !== undefined) continue;
      this.#waiters.delete(id);
      reply.resolve(Promise.try(() => this.set(inode, lock)));
    }
  }
}
