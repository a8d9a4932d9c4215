import { attempt, type MaybePromise } from "../../base/async/maybe_promise.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Committed, Transaction, TransactionAccess, TransactionRunOptions } from "../../service/sql.ts";
import { TransactionWrapper } from "../../service/transaction_wrapper.ts";
import type { EncodedFields, Statement } from "../../sql/values.ts";
import { trustedStatement } from "../default_caller.ts";

/** Records one database's calls. */
export interface Counts {
  readonly nowMs: () => Milliseconds;
  readonly startRead: () => Milliseconds | undefined;
  readonly read: (startMs: Milliseconds | undefined) => void;
  readonly write: (startMs: Milliseconds) => void;
  /** Counts the error and rejects with it. */
  readonly fail: (sql: string, error: unknown) => Promise<never>;
}

/**
 * A transaction as a node returns it. Each query counts as a read, and the commit counts as one write if the
 * transaction wrote.
 */
export class CountedTransaction extends TransactionWrapper {
  readonly #counts: Counts;
  #hasWritten: boolean;

  constructor(inner: Transaction, access: TransactionAccess, counts: Counts) {
    super(inner);
    this.#counts = counts;
    this.#hasWritten = access === "write";
  }

  run(statement: Statement, options: TransactionRunOptions): MaybePromise<EncodedFields> {
    const counts = this.#counts;
    const startMs = counts.startRead();
    return attempt(() => this.inner.run(trustedStatement(statement), options), (fields) => {
      if (options.needsWriter === true) this.#hasWritten = true;
      else if (options.isDescribed !== true) counts.read(startMs);
      return fields;
    }, (error) => counts.fail(statement.sql, error));
  }

  async commit(timeoutMs: Milliseconds): Promise<Committed> {
    const counts = this.#counts;
    const startMs = counts.nowMs();
    const committed = await this.inner.commit(timeoutMs).catch((error) => counts.fail("COMMIT", error));
    if (this.#hasWritten) counts.write(startMs);
    return committed;
  }
}
