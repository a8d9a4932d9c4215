import type { MaybePromise } from "../base/async/maybe_promise.ts";
import type { LogIndex, Milliseconds } from "../base/ids.ts";
import type { EncodedFields, Statement } from "../sql/values.ts";
import type { Committed, Transaction, TransactionRunOptions } from "./sql.ts";

/** The properties of a transaction that is a savepoint in another one, which alone has the key, snapshot and lock. */
export const NESTED_PROPERTIES = {
  shownIndex: undefined,
  spooledMs: undefined,
  hasWriter: undefined,
  isConcurrent: false,
  isKeyed: false,
  isProvisional: false,
} as const satisfies Partial<Transaction>;

/** Passes everything on to another transaction. A subclass adds one job, and `net/README.md` lists them in order. */
export abstract class TransactionWrapper implements Transaction {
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

  get isReadOnly(): boolean {
    return this.inner.isReadOnly;
  }

  get hasWriter(): boolean | undefined {
    return this.inner.hasWriter;
  }

  get isConcurrent(): boolean {
    return this.inner.isConcurrent;
  }

  get isKeyed(): boolean {
    return this.inner.isKeyed;
  }

  get isProvisional(): boolean {
    return this.inner.isProvisional;
  }
}
