import { assertDefined } from "../../base/assert.ts";
import { fromErrorRecord, NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Progress } from "../../executor/monitoring/active_statement.ts";
import { unpackResponses } from "../../executor/packed_results.ts";
import type { PartsSummary } from "../../executor/process/transaction_parts.ts";
import type { EntryAt } from "./commit_queue.ts";
import type { HeldWriter, PartOptions } from "./write_lock_holder.ts";
import { ExecutorLost } from "../../executor/pool/job.ts";

/** The interval between checks of the other nodes' free space. Their disk reserve must hold this many parts. */
export const PARTS_PER_CHECK = 8;

/**
 * Moves a spilled transaction from its executor to the Raft log, a few parts at a time. It stops before the last
 * part, which the lock holder proposes like any other commit. Until then, a failure changes nothing.
 */
export class PartSender {
  readonly #writer: HeldWriter;
  readonly #parts: PartsSummary;
  readonly #options: PartOptions;
  readonly #inFlight: EntryAt[] = [];
  #sentCount = 0;
  #failure: NodeError | undefined;
  #interrupt: ((error: NodeError) => void) | undefined;

  constructor(writer: HeldWriter, parts: PartsSummary, options: PartOptions) {
    this.#writer = writer;
    this.#parts = parts;
    this.#options = options;
  }

  get #sentBytes(): number {
    return Math.floor(this.#parts.bytes * this.#sentCount / this.#parts.count);
  }

  get progress(): Progress {
    return { writtenBytes: this.#parts.bytes, replicatedBytes: this.#sentBytes };
  }

  get remainingBytes(): number {
    return this.#parts.bytes - this.#sentBytes;
  }

  /**
   * @returns the body of the last part
   * @throws NodeError, ExecutorLost
   */
  async send(): Promise<Uint8Array> {
    const { database, deps: { log, largeCommits, events } } = this.#writer;
    const { count, bytes, pageCount } = this.#parts;
    const addedPages = pageCount - database.tipPageCount;
    const addedBytes = Math.max(0, addedPages) * database.pageSize;
    try {
      await this.#unlessStopped(largeCommits.enter(this));
      events.event("large_commit_begun", { database: database.name, bytes, parts: count });
      for (;; this.#sentCount++) {
        log.requireSpaceFor(this.remainingBytes, addedPages * database.pageSize);
        if (this.#sentCount % PARTS_PER_CHECK === 0) await this.#checkOthers(addedBytes);
        const body = await this.#fetch(this.#sentCount);
        if (this.#inFlight.length === LIMITS.transactionPartsInFlightMax) {
          await this.#commit(this.#inFlight.shift()!);
        }
        if (!log.hasSpace) await this.#commit(log.tip());
        this.#requireRunning();
        if (this.#sentCount === count - 1) return body;
        this.#inFlight.push(log.proposePart(body, addedPages <= this.#options.sparePages));
      }
    } catch (error) {
      throw error instanceof NodeError || error instanceof ExecutorLost
        ? error
        : new NodeError("internal", String(error));
    } finally {
      largeCommits.leave(this);
    }
  }

  /** Stops the transaction if another node lacks space. Only the first part waits for the responses. */
  async #checkOthers(addedBytes: number): Promise<void> {
    // Like any small write, such a transaction needs only a majority.
    if (this.#parts.fitsInMemory) return;
    const checked = this.#writer.deps.largeCommits.requireSpaceOnOthers(this.remainingBytes + addedBytes);
    checked.catch((error) => this.stop(error));
    if (this.#sentCount === 0) await this.#unlessStopped(checked);
  }

  async #fetch(part: number): Promise<Uint8Array> {
    this.#requireRunning();
    const { database, deps: { pool } } = this.#writer;
    const step = { kind: "part", part, runMsMax: LIMITS.requestMsMax } as const;
    const work = { ...this.#writer.sessionWork(), step, onLost: () => {} };
    const { results } = pool.transaction(database, { kind: "transaction", ...work });
    const { responses, bodies } = await this.#unlessStopped(results);
    const [outcome] = unpackResponses(responses);
    if (outcome?.ok === false) throw fromErrorRecord(outcome.error);
    return assertDefined(bodies[0], "the requested part");
  }

  async #commit(at: EntryAt): Promise<void> {
    const committed = this.#writer.deps.log.committed(at, Infinity).catch((error: NodeError) => {
      // The part's outcome is unknown, but the transaction cannot commit without its last part.
      throw error.mayHaveCommitted ? this.#timeout("no majority of the nodes responds; try again") : error;
    });
    await this.#unlessStopped(committed);
  }

  #unlessStopped<T>(work: T | Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#interrupt = reject;
      Promise.resolve(work).then(resolve, reject);
      if (this.#failure !== undefined) reject(this.#failure);
    });
  }

  #requireRunning(): void {
    const failure = this.#failure ?? this.#options.stopped();
    if (failure !== undefined) throw failure;
  }

  stop(error: NodeError): void {
    this.#failure ??= error;
    this.#interrupt?.(this.#failure);
  }

  /** Call on every tick. */
  expire(nowMs: Milliseconds): void {
    const isLate = nowMs >= this.#options.deadlineMs;
    const error = isLate
      ? this.#timeout("it exceeded its time limit; raise the timeout", "statement_timeout")
      : this.#options.stopped();
    if (error !== undefined) this.stop(error);
  }

  #timeout(reason: string, code: "timeout" | "statement_timeout" = "timeout"): NodeError {
    const progress = `${this.#sentBytes} of ${this.#parts.bytes} bytes`;
    return new NodeError(code, `The transaction was rolled back after replicating ${progress}: ${reason}`);
  }
}
