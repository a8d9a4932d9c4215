import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { EntryAt } from "./commit_queue.ts";
import { stoppedLeading } from "./leader_log.ts";
import { asNotLogged } from "./pending_write.ts";
import type { WriterDeps } from "./write_lock_holder.ts";

/**
 * The tip of the log when a transaction took the write lock. The state is confirmed once that entry is
 * committed and a quorum has confirmed this node's leadership. Until then, the transaction may be working on
 * data that is stale or will never commit.
 */
export class StartingState {
  readonly tip: EntryAt;
  readonly #deps: Pick<WriterDeps, "log" | "clock">;
  #attempt: { readonly deadlineMs: Milliseconds; readonly index: Promise<LogIndex> } | undefined;
  #isConfirmed = false;

  /** @throws NodeError `not_leader` */
  constructor(deps: Pick<WriterDeps, "log" | "clock">) {
    this.#deps = deps;
    this.tip = deps.log.tip();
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
    try {
      // A read round in a later term proves nothing. Another leader may have changed the database before the
      // transaction began.
      if (this.#deps.log.tip().term !== this.tip.term) throw stoppedLeading();
      const index = await this.#deps.log.confirmed(this.tip, deadlineMs);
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
