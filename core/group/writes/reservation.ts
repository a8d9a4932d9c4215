import type { Milliseconds } from "../../base/ids.ts";
import type { ActiveStatement } from "../../executor/monitoring/active_statement.ts";
import { describePending, type PendingReservation } from "./pending_write.ts";
import type { HeldWriter, WriteLockHolder } from "./write_lock_holder.ts";

export type ReservationOptions = Pick<PendingReservation, "holdMs" | "deadlineMs" | "activityId" | "tokenId">;

/** A database's writer as seen by a reservation. */
interface ReservedWriter extends Pick<HeldWriter, "deps" | "leave"> {
  /** Removes the request from the queue, if it is still there. */
  remove(pending: PendingReservation): void;
}

/**
 * Holds the write lock for a deferred transaction that has not written yet, so that the data it reads cannot
 * change. The transaction's first write takes the lock over.
 *
 * A reservation only affects scheduling. If it is denied or revoked, the transaction keeps reading its view
 * and is revalidated as usual. It can therefore give way wherever a real lock would deadlock or time out.
 */
export class Reservation implements WriteLockHolder {
  /** Neither a shutdown nor a leadership transfer waits for a reservation. */
  readonly requestCount = 0;
  readonly needsLeader = false;
  readonly pending: PendingReservation;
  /** Resolves to true when the reservation gets the lock, and to false if it leaves the queue without it. */
  readonly isGranted: Promise<boolean>;
  readonly #writer: ReservedWriter;
  /** When the reservation got the lock. Undefined while it does not hold the lock. */
  #sinceMs: Milliseconds | undefined;

  constructor(writer: ReservedWriter, options: ReservationOptions) {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const queuedMs = writer.deps.clock.nowMs();
    this.#writer = writer;
    this.isGranted = promise;
    this.pending = { ...options, queuedMs, reservation: this, resolve, reject: () => resolve(false) };
  }

  begin(): void {
    this.#sinceMs = this.#writer.deps.clock.nowMs();
    this.pending.resolve(true);
  }

  /** Releases the lock or stops waiting for it. Does nothing if the reservation has already ended. */
  release(): void {
    if (this.#sinceMs === undefined) {
      this.#writer.remove(this.pending);
      this.pending.resolve(false);
    } else {
      this.lose();
      this.#writer.leave(this);
    }
  }

  lose(): void {
    this.#sinceMs = undefined;
  }

  expire(nowMs: Milliseconds, isAlone: boolean): void {
    if (!isAlone && nowMs - (this.#sinceMs ?? nowMs) >= this.pending.holdMs) this.release();
  }

  active(): ActiveStatement[] {
    return [describePending(this.pending, { state: "idle", stateSinceMs: this.#sinceMs }, () => {
      this.release();
      return "cancelled";
    })];
  }
}
