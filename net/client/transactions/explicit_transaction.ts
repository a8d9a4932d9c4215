import { invalidArgument, WalraftError } from "../walraft_error.ts";
import type { TransactionTarget } from "./commit_outcome.ts";
import { Transaction, type TransactionOptions } from "./transaction.ts";
import { BEGIN_READ, TransactionStream } from "./transaction_stream.ts";

export interface BeginOptions extends TransactionOptions {
  /**
   * - `immediate` (the default) takes the write lock at the first statement, and never conflicts.
   * - `deferred` takes it at the first write, which fails if data that the transaction read has changed.
   * - `read` rejects writes.
   */
  readonly mode?: "immediate" | "deferred" | "read" | undefined;
}

export const BEGIN = { immediate: "BEGIN IMMEDIATE", deferred: "BEGIN", read: BEGIN_READ };

/**
 * A transaction that ends with `commit` or `rollback`. An error whose `retry` is `safe` means that the
 * transaction is lost without having committed, so it may be run again.
 */
export class ExplicitTransaction extends Transaction {
  readonly #stream: TransactionStream;
  #hasEnded = false;

  /** Do not call this directly. Use `Database.begin`. */
  constructor(target: TransactionTarget, mode: BeginOptions["mode"] = "immediate") {
    if (!Object.hasOwn(BEGIN, mode)) {
      throw invalidArgument(`Cannot begin a transaction in mode "${mode}": use immediate, deferred or read`);
    }
    const stream = new TransactionStream({ ...target, begin: BEGIN[mode] });
    super(stream, target);
    this.#stream = stream;
  }

  /**
   * Ends the transaction, even if the commit fails. If the response is lost, the client looks up the outcome.
   * @throws WalraftError, with `mayHaveCommitted` set if that lookup failed
   */
  async commit(): Promise<void> {
    if (this.#hasEnded) throw invalidArgument("Cannot commit: the transaction has ended; begin a new one");
    this.#hasEnded = true;
    await this.end();
    try {
      await this.#stream.commit();
    } catch (error) {
      void this.#stream.rollback();
      throw error;
    }
  }

  /**
   * Rolls back, unless the transaction has ended. It is therefore safe to call in a `finally` block.
   * @throws WalraftError if the row counts and row IDs that the transaction returned could not be confirmed
   */
  async rollback(): Promise<void> {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    await this.end();
    const stream = this.#stream;
    // The loss was already reported, and the transaction's node may be down.
    if (stream.isLost) return void stream.rollback();
    await stream.rollback();
    if (!stream.isLost) return;
    throw new WalraftError({
      code: "transaction_conflict",
      message:
        "The transaction was rolled back, but the row counts and row IDs that it returned could not be " +
        "confirmed and may be wrong; run it again if you need them",
      retry: "safe",
      mayHaveCommitted: false,
    });
  }
}
