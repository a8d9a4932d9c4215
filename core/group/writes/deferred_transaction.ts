import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { CancelSignal, Clock } from "../../base/ports.ts";
import { digestOf } from "../../codec/page_digest.ts";
import type { SqlPool } from "../../executor/pool.ts";
import type { InlineQuery, PoolQuery } from "../../executor/job.ts";
import type { QueryTask } from "../../executor/messages.ts";
import type { Transaction, TransactionOptions, TransactionRunOptions } from "../../service/sql.ts";
import type { Database, View } from "../../pages/database.ts";
import type { EncodedFields, Statement } from "../../sql/values.ts";
import { explainingMissingData, type ReadPath } from "../reads/read_path.ts";
import { asNotLogged } from "./pending_write.ts";
import type { Reservation } from "./reservation.ts";
import { statementSize } from "../../sql/statement_size.ts";
import type { WritePath } from "./write_path.ts";

interface DeferredTransactionDeps {
  readonly reads: ReadPath;
  readonly pool: SqlPool;
  readonly writes: WritePath;
  readonly clock: Clock;
}

type DeferredOptions = Omit<TransactionOptions, "timeoutMs" | "signal">;

/** A reservation waits in a moving queue for at most this many times as long as it may block other writers. */
const RESERVATION_WAIT_FACTOR = 10;

/** The database state that a transaction reads. */
interface PointInTime {
  readonly database: Database;
  readonly index: LogIndex;
  /**
   * The value that the transaction's queries see as the current time. Because the value is fixed, rerunning a
   * query on the same rows gives the same results.
   */
  readonly wallMs: Milliseconds;
}

/**
 * A transaction that began with a plain BEGIN and has not written yet. It blocks no writer and can run on any
 * node. Its queries see the database as of the first query, and committing it involves no other node.
 *
 * Its first write waits for the write lock. If the database has changed by then, the earlier queries are
 * rerun on the new state. If all results are unchanged, the transaction might as well have started now, so it
 * continues as a write transaction.
 *
 * If its first query has `reserveMs`, it reserves the write lock before it opens its view. That reservation
 * does block other writers, for a limited time.
 */
export class DeferredTransaction implements Transaction {
  readonly #name: string;
  readonly #options: DeferredOptions;
  readonly #deps: DeferredTransactionDeps;
  readonly #seen = new SeenResults();
  #pointInTime: PointInTime | undefined;
  /** The view of the state at `#pointInTime`. It stays open as long as it is needed. */
  #view: View | undefined;
  #isViewWanted = true;
  #cancelLimit = (): void => {};
  #reservation: Reservation | undefined;
  #writer: Transaction | undefined;
  #isBusy = false;
  #isOver = false;

  constructor(name: string, options: DeferredOptions, deps: DeferredTransactionDeps) {
    this.#name = name;
    this.#options = options;
    this.#deps = deps;
  }

  get isOpen(): boolean {
    return this.#writer?.isOpen ?? !this.#isOver;
  }

  get shownIndex(): LogIndex | undefined {
    return this.#writer === undefined ? this.#pointInTime?.index : undefined;
  }

  get isReadOnly(): boolean {
    return this.#options.access === "read";
  }

  get isProvisional(): boolean {
    return this.#writer?.isProvisional === true;
  }

  async run(statement: Statement, options: TransactionRunOptions): Promise<EncodedFields> {
    if (this.#writer !== undefined) return await this.#writer.run(statement, options);
    this.#requireIdle();
    this.#isBusy = true;
    try {
      if (options.needsWriter !== true) return await this.#read(statement, options);
    } finally {
      this.#becomeFree();
    }
    return await (await this.#takeWriter(options)).run(statement, options);
  }

  async commit(timeoutMs: Milliseconds): Promise<{ index: LogIndex }> {
    if (this.#writer !== undefined) return await this.#writer.commit(timeoutMs);
    this.#requireIdle();
    this.#end();
    return { index: this.#pointInTime?.index ?? 0 };
  }

  async rollback(timeoutMs?: Milliseconds): Promise<void> {
    this.#end();
    await this.#writer?.rollback(timeoutMs);
  }

  #end(): void {
    this.#isOver = true;
    this.#letViewGo();
  }

  #requireIdle(): void {
    if (this.#isOver) throw notOpen();
    if (!this.#isBusy) return;
    throw new NodeError(
      "bad_request",
      "Cannot run the statement: the previous statement has not finished yet",
    );
  }

  async #read(
    { sql, parameters, caller }: Statement,
    { timeoutMs, signal, format, rowShape, isDescribed, reserveMs }: TransactionRunOptions,
  ): Promise<EncodedFields> {
    const { pool, clock } = this.#deps;
    const deadlineMs = clock.nowMs() + timeoutMs;
    const { wallMs } = this.#pointInTime ??= await this.#pin(deadlineMs, reserveMs, signal);
    const view = this.#view;
    if (view === undefined) throw viewExpired();
    const query: SeenQuery = { sql, parameters, caller, format, rowShape, isDescribed, wallMs };
    const { tokenId } = this.#options;
    view.requireRetained();
    const mayRunInline = isDescribed !== true && signal?.aborted !== true;
    const outcome = (mayRunInline ? pool.readInline(view.database, query, view.index) : undefined) ??
      await outcomeOf(pool.read(view, { ...query, deadlineMs, tokenId, signal }));
    // A read-only transaction never revalidates its queries.
    if (isDescribed !== true && !this.isReadOnly) this.#seen.add(query, outcome);
    if (outcome instanceof NodeError) throw explainingMissingData(outcome, view, this.#name);
    return outcome;
  }

  async #pin(
    deadlineMs: Milliseconds,
    reserveMs: Milliseconds | undefined,
    signal: CancelSignal | undefined,
  ): Promise<PointInTime> {
    const { reads, clock } = this.#deps;
    await reads.reach("linearizable", undefined, undefined, deadlineMs);
    if (reserveMs !== undefined && !this.isReadOnly) await this.#reserve(reserveMs, deadlineMs, signal);
    await reads.copied(this.#name, deadlineMs);
    const { database, index } = this.#view = reads.openView(
      this.#name,
      undefined,
      this.#options.mayBeMissing,
    );
    this.#cancelLimit = clock.after(LIMITS.transactionAloneMsMax, () => this.#letViewGo());
    return { database, index, wallMs: clock.wallMs() };
  }

  /** Tries to reserve the write lock, and waits until the previous holder's changes are visible to views. */
  async #reserve(
    reserveMs: Milliseconds,
    deadlineMs: Milliseconds,
    signal: CancelSignal | undefined,
  ): Promise<void> {
    if (this.#isOver || signal?.aborted === true) return;
    const { writes, clock } = this.#deps;
    const { activityId, tokenId } = this.#options;
    const holdMs = Math.min(reserveMs, LIMITS.reservationMsMax);
    const nowMs = clock.nowMs();
    // Leave at least half of the time for the query.
    const untilMs = nowMs + Math.min(holdMs * RESERVATION_WAIT_FACTOR, (deadlineMs - nowMs) / 2);
    this.#reservation?.release();
    const options = { holdMs, deadlineMs: untilMs, activityId, tokenId };
    const reservation = this.#reservation = writes.reserve(this.#name, options);
    if (reservation === undefined) return;
    const release = (): void => reservation.release();
    signal?.addEventListener("abort", release);
    try {
      if (!await reservation.isGranted || writes.isPublished(this.#name)) return;
      await writes.barrier(clock.nowMs() + holdMs);
    } catch (error) {
      release();
      if (!(error instanceof NodeError)) throw error;
    } finally {
      signal?.removeEventListener("abort", release);
    }
  }

  #becomeFree(): void {
    this.#isBusy = false;
    if (!this.#isViewWanted) this.#letViewGo();
  }

  /** Closes the view now, or as soon as the running query ends. */
  #letViewGo(): void {
    this.#isViewWanted = false;
    this.#reservation?.release();
    if (this.#isBusy) return;
    this.#cancelLimit();
    this.#view?.close();
    this.#view = undefined;
  }

  /**
   * Upgrades to a write transaction. On failure the transaction is unchanged, so the client can retry or roll
   * back.
   */
  async #takeWriter({ timeoutMs, signal, noWait }: TransactionRunOptions): Promise<Transaction> {
    if (this.isReadOnly) throw mayNotWrite();
    const { writes, clock } = this.#deps;
    const deadlineMs = clock.nowMs() + timeoutMs;
    this.#requireIdle();
    this.#isBusy = true;
    try {
      const options = { ...this.#options, access: "write", signal, noWait } as const;
      const writer = await writes.beginTransaction(this.#name, options, deadlineMs, this.#reservation);
      try {
        if (this.#pointInTime !== undefined) await this.#revalidateReads(this.#pointInTime, deadlineMs);
        if (this.#isOver) throw notOpen();
      } catch (error) {
        await writer.rollback();
        throw error;
      }
      this.#letViewGo();
      return this.#writer = writer;
    } finally {
      this.#becomeFree();
    }
  }

  /**
   * Checks that the earlier reads are still valid. The caller holds the write lock, so the database cannot
   * change.
   */
  async #revalidateReads({ database, index }: PointInTime, deadlineMs: Milliseconds): Promise<void> {
    const { reads, pool, writes, clock } = this.#deps;
    // Wait until all of the database's logged writes are published. This transaction has written nothing, so
    // a failed wait must not be reported as `commit_unknown`.
    try {
      if (!writes.isPublished(this.#name)) await writes.barrier(deadlineMs);
    } catch (error) {
      throw asNotLogged(error);
    }
    const now = reads.openView(this.#name);
    try {
      if (now.database === database && now.index === index) return;
      const untilMs = clock.nowMs() + LIMITS.transactionRereadMsMax;
      const isSame = await this.#seen.areSame(async (query) =>
        pool.readInline(now.database, query, now.index) ??
          await pool.read(now, { ...query, deadlineMs: untilMs })
      );
      if (!isSame) throw conflict();
    } finally {
      now.close();
    }
  }
}

type SeenQuery = InlineQuery & Pick<PoolQuery, "caller"> & QueryTask;

/**
 * Records digests of a transaction's query results, to check later whether the queries still return the same
 * results.
 */
export class SeenResults {
  readonly #responses: { readonly query: SeenQuery; readonly size: number; readonly digest: string }[] = [];
  #queryBytes = 0;
  #responseBytes = 0;

  /**
   * Whether there are too many queries or results to record. The limits restrict both memory use and the time
   * for which a rerun can block other writes.
   */
  get isTooMuch(): boolean {
    return this.#queryBytes > LIMITS.transactionReadsBytesMax ||
      this.#responseBytes > LIMITS.transactionAnswersBytesMax;
  }

  add(query: SeenQuery, outcome: EncodedFields | NodeError): void {
    const bytes = bytesOf(outcome);
    if (bytes === undefined || this.isTooMuch) return;
    this.#queryBytes += QUERY_BYTES + statementSize(query);
    this.#responseBytes += bytes.length;
    if (this.isTooMuch) this.#responses.length = 0;
    else this.#responses.push({ query, size: bytes.length, digest: digestOf(bytes).toHex() });
  }

  /** Reruns the queries in order and stops at the first result that differs. */
  async areSame(run: (query: SeenQuery) => Promise<EncodedFields>): Promise<boolean> {
    if (this.isTooMuch) return false;
    for (const { query, size, digest } of this.#responses) {
      const bytes = bytesOf(await outcomeOf(run(query)));
      if (bytes?.length !== size || digestOf(bytes).toHex() !== digest) return false;
    }
    return true;
  }
}

/** Memory overhead of a recorded query, in addition to its SQL and parameters. */
const QUERY_BYTES = 128;
const UTF8 = new TextEncoder();

/**
 * Returns the bytes that represent a query's outcome. Some errors count as outcomes: "no such table" reveals
 * the database's state, and a client may act on it. Returns undefined for an error that reveals nothing about
 * the database.
 */
function bytesOf(outcome: EncodedFields | NodeError): Uint8Array | undefined {
  if (!(outcome instanceof NodeError)) return outcome.bytes;
  return outcome.code === "sql_error" ? UTF8.encode(outcome.message) : undefined;
}

async function outcomeOf(response: Promise<EncodedFields>): Promise<EncodedFields | NodeError> {
  try {
    return await response;
  } catch (error) {
    if (error instanceof NodeError) return error;
    throw error;
  }
}

const SQLITE_BUSY_SNAPSHOT = 517;

function conflict(): NodeError {
  return new NodeError(
    "transaction_conflict",
    "Cannot write in the transaction: another write changed data that it read, or it read too much to revalidate; " +
      "retry the whole transaction, or use BEGIN IMMEDIATE to take the write lock before reading",
    { sqlite_code: SQLITE_BUSY_SNAPSHOT },
  );
}

function viewExpired(): NodeError {
  const limit = { name: "transactionAloneMsMax", value: LIMITS.transactionAloneMsMax };
  return new NodeError(
    "view_expired",
    `Cannot continue reading in the transaction: its view expired after ${limit.value} ms; begin a new transaction`,
    { limit },
  );
}

function mayNotWrite(): NodeError {
  return new NodeError(
    "read_only",
    "Cannot run the statement: it needs the write lock, but the transaction is read-only; begin a write transaction",
  );
}

function notOpen(): NodeError {
  return new NodeError("sql_error", "Cannot continue: no transaction is open; begin a new one");
}
