/** Runs a transaction that is typed on a terminal as an interactive transaction, over libSQL's pipeline protocol. */
import { CHECK_ORPHANS, modeStatement } from "../../../core/sql_text/foreign_keys_switch.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Json } from "../../client/calls/attempt.ts";
import { Database, type WalraftError } from "../../client/mod.ts";
import type { QueryTarget } from "../../client/query_calls.ts";
import { withMessage } from "../../client/tabular/rejected_row.ts";
import type { HranaResult, HranaStatement } from "../../client/transactions/hrana_values.ts";
import { type BatchResult, timeoutRequest, toError } from "../../client/transactions/transaction_stream.ts";
import { statementsOf } from "../../../core/sql_text/statements.ts";

/** `ended` means that the transaction is over on the server, but the user has not typed ROLLBACK yet. */
export type TransactionState = "open" | "locked" | "ended";

export interface RequestOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

interface PipelineResult {
  readonly response?: {
    readonly result?: BatchResult;
    readonly is_autocommit?: boolean;
    readonly holds_lock?: boolean;
  };
  readonly error?: { readonly error: object };
}

const KEEP_ALIVE_MS = LIMITS.hranaStreamIdleMsMax / 3;
/** The time allowed for a round trip, in addition to the time for any SQL. */
const ROUND_TRIP_MS = 5_000;
const GET_STATE = { type: "get_autocommit", want_lock: true };
const IN_TRANSACTION = { type: "not", cond: { type: "is_autocommit" } };
/** The HTTP statuses of a node or proxy that serves only the HTTP API. */
const NO_PIPELINE = [403, 404, 405];
/** The server may keep the transaction after these errors, but it would then lack a valid statement. */
const ENDING_CODES = /^(?:timeout|cancelled|view_expired|transaction_conflict)$/;
/** Matches the queries whose result can depend on the foreign key setting. */
const USES_SETTING = /foreign_keys\b|\bcall\s*\(/i;

export class ServerTransaction {
  readonly #target: QueryTarget;
  readonly #foreignKeys: () => "on" | "off";
  /** The setting that was last sent. Undefined if foreign keys have been on since BEGIN. */
  #sentForeignKeys: "on" | "off" | undefined;
  /**
   * An error that blocks COMMIT. A `new` error becomes `unseen` if more input follows it, as in pasted text, and
   * `reported` once a COMMIT was rejected.
   */
  #error: "new" | "unseen" | "reported" | undefined;
  #hasEnded = false;
  /** Undefined if the server does not report it. */
  #holdsLock: boolean | undefined;
  #hasLostLock = false;
  #mayHaveCommitted = false;
  #baton: string | undefined;
  #timeoutMs: number = LIMITS.requestMsDefault;
  /** Each request waits for the previous one, whose response has the next baton. */
  #previous: Promise<unknown> = Promise.resolve();
  #stopKeepAlive = (): void => {};

  constructor(database: Database, foreignKeys: () => "on" | "off") {
    this.#foreignKeys = foreignKeys;
    this.#target = Database.targetOf(database);
  }

  get state(): TransactionState {
    return this.#hasEnded || this.#hasLostLock ? "ended" : this.#holdsLock ? "locked" : "open";
  }

  /** Describes the transaction after it has ended. */
  get outcome(): string {
    return this.#mayHaveCommitted
      ? "The transaction may or may not have committed"
      : "The transaction was rolled back";
  }

  /** Updates `state`. This runs no SQL, so the transaction remains idle. The next statement reports any failure. */
  async refresh(): Promise<void> {
    if (!this.#hasEnded) await this.#send([GET_STATE]).catch(() => {});
  }

  /** The first statement after a lost lock is still sent, because the server's error gives the reason. */
  requireOpen(): void {
    if (this.#hasEnded) {
      throw new Error(`${this.outcome}; statements are rejected until you run ROLLBACK`);
    }
  }

  noteError(): void {
    this.#error ??= "new";
  }

  /** @param hasTypeAhead whether more input has already been entered */
  endLine(hasTypeAhead: boolean): void {
    if (hasTypeAhead && this.#error === "new") this.#error = "unseen";
    else if (!hasTypeAhead && this.#error !== "unseen") this.#error = undefined;
  }

  /**
   * Returns false if the server lacks what the shell needs. Nodes before 0.5 do not report the lock, and cannot
   * switch or check foreign keys inside a transaction.
   * @param statements any connection settings, followed by BEGIN
   */
  async begin(statements: readonly string[], options: RequestOptions): Promise<boolean> {
    await this.#batch(statements.map((sql) => ({ stmt: { sql } })), options).catch((error) => {
      if (!NO_PIPELINE.includes(error.status)) throw error;
    });
    if (this.#holdsLock === undefined) await this.end();
    return !this.#hasEnded;
  }

  async run(statement: HranaStatement, options: RequestOptions): Promise<HranaResult> {
    const setting = this.#foreignKeys();
    // Changing the setting takes the write lock, so it waits for a statement that depends on it.
    if (setting !== (this.#sentForeignKeys ?? "on") && usesForeignKeys(statement.sql)) {
      if (this.#sentForeignKeys === undefined) await this.#checkOrphans(options);
      await this.#run({ sql: modeStatement(setting) }, options);
      this.#sentForeignKeys = setting;
    }
    return await this.#run(statement, options);
  }

  /** As in SQLite, a foreign key violation leaves the transaction open. */
  async commit(options: RequestOptions): Promise<void> {
    if (this.#error !== undefined) {
      this.#error = "reported";
      throw new Error(
        "Cannot COMMIT: an earlier pasted statement failed; run ROLLBACK, or COMMIT again to keep the others",
      );
    }
    if (this.#sentForeignKeys !== undefined) await this.#checkOrphans(options);
    await this.#batch([{ stmt: { sql: "COMMIT" } }], options, true);
    await this.end();
  }

  /** Rolls back any uncommitted changes. Never rejects, because an unreachable transaction times out. */
  async end(): Promise<void> {
    this.#hasEnded = true;
    this.#stopKeepAlive();
    await this.#previous;
    if (this.#baton !== undefined) await this.#send([{ type: "close" }]).catch(() => {});
    this.#baton = undefined;
  }

  async #checkOrphans(options: RequestOptions): Promise<void> {
    await this.#run({ sql: CHECK_ORPHANS }, options).catch((error) => {
      // The server's messages name the internal PRAGMA, or give advice for batches.
      const message = error.code === "statement_refused"
        ? "Cannot run the statement with foreign keys off: the transaction or the token is read-only"
        : error.message.replace(/ the batch(:.*, or ).*/, "$1run ROLLBACK");
      throw withMessage(error, message);
    });
  }

  #run(stmt: HranaStatement, options: RequestOptions): Promise<HranaResult> {
    return this.#batch([{ stmt, condition: IN_TRANSACTION }], options);
  }

  async #batch(steps: readonly Json[], options: RequestOptions, isCommit = false): Promise<HranaResult> {
    this.requireOpen();
    const settings = options.timeoutMs === this.#timeoutMs ? [] : [timeoutRequest(options.timeoutMs)];
    this.#timeoutMs = options.timeoutMs;
    this.#stopKeepAlive();
    let isOpen = false;
    try {
      const requests = [...settings, { type: "batch", batch: { steps } }, GET_STATE];
      const [batch, status] = (await this.#send(requests, options, isCommit)).slice(-2);
      isOpen = status?.response?.is_autocommit === false;
      const outcomes = batch?.response?.result;
      const result = outcomes?.step_results.at(-1);
      if (result) return result;
      throw toError((batch?.error ?? outcomes?.step_errors.find((error) => error !== null))?.error);
    } catch (error) {
      const { code, retry, mayHaveCommitted, details } = error as WalraftError;
      // A baton is also rejected if a proxy delivers the request twice.
      this.#mayHaveCommitted ||= isCommit && (mayHaveCommitted || details.field === "baton");
      if (!isOpen || retry !== "never" || ENDING_CODES.test(code)) await this.end();
      if (code !== "network_error" || this.#holdsLock === undefined) throw error;
      throw withMessage(error as WalraftError, "Lost the connection to the transaction's node; run ROLLBACK");
    } finally {
      this.#keepAlive(LIMITS.transactionAloneMsMax);
    }
  }

  /** Keeps the stream from expiring while the user thinks. The transaction still loses its lock to waiting writers. */
  #keepAlive(remainingMs: number): void {
    this.#stopKeepAlive();
    if (this.#hasEnded || remainingMs <= 0) return;
    this.#stopKeepAlive = this.#target.runner.runtime.startTimer(KEEP_ALIVE_MS, () => {
      this.refresh();
      this.#keepAlive(remainingMs - KEEP_ALIVE_MS);
    });
  }

  #send(requests: readonly Json[], options?: RequestOptions, isWrite = false): Promise<PipelineResult[]> {
    const results = this.#previous.then(async () => {
      const baton = this.#baton;
      const response = await this.#target.runner.run({
        method: "POST",
        path: `${this.#target.path}/v3/pipeline`,
        body: () => JSON.stringify({ baton, requests }),
        isWrite,
        repeat: baton === undefined ? "always" : "never",
        purpose: "leader",
        timeoutMs: (options?.timeoutMs ?? 0) + ROUND_TRIP_MS,
        signal: options?.signal,
      });
      this.#baton = (response.baton ?? baton) as string | undefined;
      const list = response.results as PipelineResult[];
      const holdsLock = list.at(-1)?.response?.holds_lock;
      this.#hasLostLock ||= this.#holdsLock === true && holdsLock === false;
      this.#holdsLock = holdsLock ?? this.#holdsLock;
      return list;
    });
    this.#previous = results.catch(() => {});
    return results;
  }
}

function usesForeignKeys(sql: string): boolean {
  const [statement] = statementsOf(sql);
  return statement?.kind !== "read" || USES_SETTING.test(sql);
}
