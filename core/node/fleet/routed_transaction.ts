import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { catching, type MaybePromise } from "../../base/async/maybe_promise.ts";
import { isFenced } from "../../base/failures/move_errors.ts";
import type { Committed, Transaction, TransactionRunOptions } from "../../service/sql.ts";
import { TransactionWrapper } from "../../service/transaction_wrapper.ts";
import type { EncodedFields, Statement } from "../../sql/values.ts";

interface Route {
  readonly database: string;
  begin(): Promise<Transaction>;
  /** Runs the call once the database is served here. Throws `database_moved` if it is not. */
  hold<T>(call: () => Promise<T>, timeoutMs: Milliseconds): Promise<T>;
  /** Resolves once the leader has no seal in progress for the database. */
  afterSeal(timeoutMs: Milliseconds): Promise<unknown>;
}

/**
 * A transaction reaches its database only with a statement, so the fence can stop it at any step. At the first
 * statement, it waits and begins again. Later, it has lost its work, and fails once the move has an outcome.
 */
export class RoutedTransaction extends TransactionWrapper {
  readonly #route: Route;
  #hasRun = false;
  #isEnded = false;

  constructor(inner: Transaction, route: Route) {
    super(inner);
    this.#route = route;
  }

  run(statement: Statement, options: TransactionRunOptions): MaybePromise<EncodedFields> {
    const isFirst = !this.#hasRun;
    // libSQL's native client describes each statement first, which leaves no work to lose.
    this.#hasRun ||= options.isDescribed !== true;
    return catching(() => this.inner.run(statement, options), (error) => {
      if (!isFenced(error) || !isFirst) return this.#fail(error, options.timeoutMs);
      return this.#runAgain(statement, options);
    });
  }

  async #runAgain(statement: Statement, options: TransactionRunOptions): Promise<EncodedFields> {
    await this.#abandon();
    return await this.#route.hold(async () => {
      this.inner = await this.#route.begin();
      try {
        if (this.#isEnded) throw new NodeError("cancelled", "The transaction was rolled back");
        return await this.inner.run(statement, options);
      } catch (error) {
        if (this.#isEnded || isFenced(error)) await this.#abandon();
        throw error;
      }
    }, options.timeoutMs);
  }

  commit(timeoutMs: Milliseconds): Promise<Committed> {
    return this.inner.commit(timeoutMs).catch((error) => this.#fail(error, timeoutMs));
  }

  override rollback(timeoutMs?: Milliseconds): Promise<void> {
    this.#isEnded = true;
    return this.inner.rollback(timeoutMs);
  }

  async #fail(error: unknown, timeoutMs: Milliseconds): Promise<never> {
    if (!isFenced(error)) throw error;
    await this.#abandon();
    // If the leader cannot be reached, `hold` reports that.
    await this.#route.afterSeal(timeoutMs).catch(() => {});
    await this.#route.hold(() => Promise.resolve(), timeoutMs);
    const message = `An attempt to move database ${this.#route.database} ended the transaction; run it again`;
    throw new NodeError("transaction_conflict", message);
  }

  async #abandon(): Promise<void> {
    if (this.inner.isOpen) await this.inner.rollback().catch(() => {});
  }
}
