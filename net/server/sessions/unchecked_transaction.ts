import { assert } from "../../../core/base/assert.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import type { MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import type {
  Sql,
  Transaction,
  TransactionOptions,
  TransactionRunOptions,
} from "../../../core/service/sql.ts";
import type { EncodedFields, Statement } from "../../../core/sql/values.ts";

/**
 * The isolation level determines what a transaction's queries see before the transaction takes the write
 * lock. With the lock held, queries always see the latest data.
 * - `serializable`: a snapshot. If the query results have changed since then, taking the lock fails.
 * - `repeatable_read`: a snapshot, which is never validated.
 * - `read_committed`: the latest committed data.
 */
export type Isolation = "serializable" | "repeatable_read" | "read_committed";

/** Whether a query may read a table. A query without FROM, such as `SELECT 1`, does not. */
export function readsTables(sql: string): boolean {
  return /\bFROM\b/i.test(sql);
}

/**
 * A transaction that takes the write lock without revalidating its earlier queries. It therefore never
 * conflicts. Its queries run on this node, and its first write begins a separate write transaction on the
 * leader.
 */
export class UncheckedTransaction implements Transaction {
  readonly isConcurrent = false;
  readonly hasWriter = undefined;
  readonly #node: Pick<Sql, "query" | "beginTransaction">;
  readonly #database: string;
  readonly #options: TransactionOptions;
  readonly #needsSnapshot: boolean;
  /** The read-only transaction that holds the snapshot, or later the write transaction. */
  #current: Transaction | undefined;
  #hasWriter = false;
  #isOver = false;

  constructor(
    node: Pick<Sql, "query" | "beginTransaction">,
    database: string,
    options: TransactionOptions,
    isolation: Exclude<Isolation, "serializable">,
  ) {
    this.#node = node;
    this.#database = database;
    this.#options = options;
    this.#needsSnapshot = isolation === "repeatable_read";
  }

  get isOpen(): boolean {
    return this.#current?.isOpen ?? !this.#isOver;
  }

  get isReadOnly(): boolean {
    return this.#options.access === "read";
  }

  get shownIndex(): LogIndex | undefined {
    return this.#current?.shownIndex;
  }

  get spooledMs(): Milliseconds | undefined {
    return this.#current?.spooledMs;
  }

  get isKeyed(): boolean {
    return this.#current?.isKeyed === true;
  }

  get isProvisional(): boolean {
    return this.#current?.isProvisional === true;
  }

  run(statement: Statement, options: TransactionRunOptions): MaybePromise<EncodedFields> {
    const current = this.#hasWriter || options.needsWriter !== true ? this.#current : undefined;
    return current?.run(statement, options) ?? this.#beginAndRun(statement, options);
  }

  /** Begins the transaction that the statement needs, if any, and runs the statement. */
  async #beginAndRun(statement: Statement, options: TransactionRunOptions): Promise<EncodedFields> {
    if (options.needsWriter === true) {
      // A read-only transaction rejects the statement with the usual error.
      if (!this.isReadOnly || this.#current === undefined) await this.#begin(!this.isReadOnly, options);
    } else if (this.#needsSnapshot) {
      // As in InnoDB, the snapshot starts at the first query that reads a table.
      if (options.isDescribed !== true && readsTables(statement.sql)) await this.#begin(false, options);
    }
    if (this.#current !== undefined) return await this.#current.run(statement, options);
    const { format, rowShape, timeoutMs, signal, isDescribed, spooling } = options;
    const place = { database: this.#database, mayBeMissing: this.#options.mayBeMissing };
    const request = {
      ...statement,
      ...place,
      format,
      rowShape,
      timeoutMs,
      signal,
      isDescribed,
      ...spooling && { spooling },
    };
    return (await this.#node.query({ ...request, level: "linearizable" })).fields;
  }

  async commit(timeoutMs: Milliseconds): Promise<{ index: LogIndex }> {
    this.#isOver = true;
    return await this.#current?.commit(timeoutMs) ?? { index: 0 };
  }

  async rollback(timeoutMs?: Milliseconds): Promise<void> {
    this.#isOver = true;
    await this.#current?.rollback(timeoutMs);
  }

  /** Replaces the current transaction. If the new one cannot begin, the snapshot remains usable. */
  async #begin(takesWriter: boolean, { timeoutMs, signal, noWait }: TransactionRunOptions): Promise<void> {
    assert(!this.#hasWriter, "A transaction would discard its writes");
    assert(!takesWriter || !this.isReadOnly, "A read-only transaction takes the write lock");
    const access = takesWriter ? "write" : "read";
    const options = { ...this.#options, access, timeoutMs, signal, noWait } as const;
    const next = await this.#node.beginTransaction(this.#database, options);
    if (this.#isOver) {
      await next.rollback();
      throw new NodeError("cancelled", "Statement not started: the transaction was rolled back");
    }
    const previous = this.#current;
    this.#current = next;
    this.#hasWriter = takesWriter;
    await previous?.rollback();
  }
}
