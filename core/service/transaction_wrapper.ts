import type { MaybePromise } from "../base/async/maybe_promise.ts";
import type { LogIndex, Milliseconds } from "../base/ids.ts";
import type { EncodedFields, Statement } from "../sql/values.ts";
import type { Committed, Transaction, TransactionRunOptions } from "./sql.ts";

/** Passes everything on to another transaction. A subclass adds one job, and `net/README.md` lists them in order. */
export abstract class TransactionWrapper implements Required<Transaction> {
  protected inner: Transaction;

  constructor(inner: Transaction) {
    this.inner = inner;
  }

  abstract run(statement: Statement, options: TransactionRunOptions): MaybePromise<EncodedFields>;

  abstract commit(timeoutMs: Milliseconds): Promise<Committed>;

  rollback(timeoutMs?: Milliseconds): Promise<void> {
    return this.inner.rollback(timeoutMs);
  }

  get isOpen(): boolean {
    return this.inner.isOpen;
  }

  get shownIndex(): LogIndex | undefined {
    return this.inner.shownIndex;
  }

  get spooledMs(): Milliseconds | undefined {
    return this.inner.spooledMs;
  }

  get isReadOnly(): boolean | undefined {
    return this.inner.isReadOnly;
  }

  get hasWriter(): boolean | undefined {
    return this.inner.hasWriter;
  }

  get isConcurrent(): boolean | undefined {
    return this.inner.isConcurrent;
  }

  get isKeyed(): boolean | undefined {
    return this.inner.isKeyed;
  }

  get isProvisional(): boolean | undefined {
    return this.inner.isProvisional;
  }
}
