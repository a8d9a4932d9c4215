import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { EntryAt } from "./commit_queue.ts";
import { stoppedLeading } from "./leader_log.ts";
import { asNotLogged } from "./pending_write.ts";
import type { WriterDeps } from "./write_lock_holder.ts";

/**
 * The tip of the log when a transaction took the write lock. The state is confirmed once that entry is
 * committed and is known to follow every write that was acknowledged before the transaction's request. Until then,
 * the transaction may be working on data that is stale or will never commit.
 */
export class StartingState {
  readonly tip: EntryAt;
  readonly #deps: Pick<WriterDeps, "log" | "clock">;
  /** Whether the tip was proposed after the request, so that its commit replaces the read round. */
  readonly #followsRequest: boolean;
  #attempt: { readonly deadlineMs: Milliseconds; readonly index: Promise<LogIndex> } | undefined;
  #isConfirmed = false;

  /**
   * @param requestIndex see `PendingTransaction`
   * @throws NodeError `not_leader`
   */
  constructor(deps: Pick<WriterDeps, "log" | "clock">, requestIndex: LogIndex | undefined) {
    this.#deps = deps;
    this.tip = deps.log.tip();
    this.#followsRequest = requestIndex !== undefined && this.tip.index > requestIndex;
  }

  get isConfirmed(): boolean {
    return this.#isConfirmed;
  }

  /** Resolves with the tip's index once the state is confirmed. The first call starts the confirmation. */
  confirm(deadlineMs: Milliseconds): Promise<LogIndex> {
    const { index, ...attempt } = this.#attempt ??= { deadlineMs, index: this.#confirm(deadlineMs) };
    if (this.#isConfirmed || deadlineMs >= attempt.deadlineMs) return index;
    const { clock } = this.#deps;
    return new Promise((resolve, reject) => {
      const cancel = clock.after(deadlineMs - clock.nowMs(), () => reject(timedOut()));
      index.then(resolve, reject).finally(cancel);
    });
  }

  async #confirm(deadlineMs: Milliseconds): Promise<LogIndex> {
    const { log } = this.#deps;
    try {
      // A read round in a later term proves nothing. Another leader may have changed the database before the
      // transaction began.
      if (log.tip().term !== this.tip.term) throw stoppedLeading();
      const index = this.#followsRequest
        ? await log.committed(this.tip, deadlineMs)
        : await log.confirmed(this.tip, deadlineMs);
      this.#isConfirmed = true;
      return index;
    } catch (error) {
      throw asNotLogged(error);
    }
  }
}

function timedOut(): NodeError {
  return new NodeError(
    "timeout",
    "A majority did not confirm the transaction's data in time; nothing was logged; begin again",
  );
}
