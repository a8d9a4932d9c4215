/** Runs a transaction that is typed on a terminal as an interactive transaction, over libSQL's pipeline protocol. */
import { LIMITS } from "../../../core/base/limits.ts";
import type { Json } from "../../client/calls/attempt.ts";
import { Database, type SqlStatement, type WalraftError } from "../../client/mod.ts";
import type { QueryTarget } from "../../client/query_calls.ts";
import { type HranaResult, toHranaStatement } from "../../client/transactions/hrana_values.ts";
import { type BatchResult, timeoutRequest, toError } from "../../client/transactions/transaction_stream.ts";
import { callsOneOf, statementsOf } from "../../common/sql_text.ts";

/** `ended` means that the transaction is over on the server, but the user has not typed ROLLBACK yet. */
export type TransactionState = "open" | "locked" | "ended";

interface RequestOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

interface PipelineResult {
  readonly response?: { readonly result?: BatchResult; readonly is_autocommit?: boolean };
  readonly error?: { readonly error: object };
}

const KEEP_ALIVE_MS = LIMITS.hranaStreamIdleMsMax / 3;
/** The time allowed for a round trip, in addition to the time for any SQL. */
const ROUND_TRIP_MS = 5_000;
const GET_AUTOCOMMIT = { type: "get_autocommit" };
/** The server may keep the transaction after these errors, but it would then lack a valid statement. */
const ENDING_CODES = /^(?:timeout|cancelled|view_expired|transaction_conflict)$/;
const callsRandom = callsOneOf("random", "randomblob");

export class ServerTransaction {
  /** Whether the current line was entered before an error was shown, as happens in pasted text. */
  hasUnseenError = false;
  readonly #target: QueryTarget;
  #state: TransactionState = "open";
  #isReadOnly = false;
  #mayHaveCommitted = false;
  #baton: string | undefined;
  #timeoutMs: number = LIMITS.requestMsDefault;
  /** Each request waits for the previous one, whose response has the next baton. */
  #previous: Promise<unknown> = Promise.resolve();
  #stopKeepAlive = (): void => {};

  constructor(database: Database) {
    this.#target = Database.targetOf(database);
  }

  get state(): TransactionState {
    return this.#state;
  }

  /** Describes the transaction after it has ended. */
  get outcome(): string {
    return this.#mayHaveCommitted
      ? "The transaction may or may not have committed"
      : "The transaction was rolled back";
  }

  requireOpen(): void {
    if (this.#state === "ended") {
      throw new Error(`${this.outcome}; statements are rejected until you run ROLLBACK`);
    }
  }

  /** @param statements any connection settings, followed by BEGIN */
  async begin(statements: readonly string[], options: RequestOptions): Promise<void> {
    const steps = statements.map((sql, i) => ({
      stmt: { sql },
      condition: i === 0 ? undefined : { type: "ok", step: i - 1 },
    }));
    await this.#batch(steps, options, false);
    const [begin] = statementsOf(statements.at(-1)!);
    this.#isReadOnly = begin?.kind === "begin_read_only";
    if (begin?.kind === "begin_immediate") this.#state = "locked";
  }

  async run(statement: SqlStatement, options: RequestOptions): Promise<HranaResult> {
    this.requireOpen();
    const stmt = toHranaStatement(statement, "params");
    const before = this.#state;
    // A permitted write takes the lock even if it then fails.
    if (!this.#isReadOnly && takesLock(statement.sql)) this.#state = "locked";
    return await this.#batch(
      [{ stmt, condition: { type: "not", cond: { type: "is_autocommit" } } }],
      options,
      false,
    ).catch((error) => {
      if (this.#state !== "ended" && error.code === "forbidden") this.#state = before;
      throw error;
    });
  }

  /** As in SQLite, a deferred foreign key violation leaves the transaction open. */
  async commit(options: RequestOptions): Promise<void> {
    this.requireOpen();
    if (this.hasUnseenError) {
      throw new Error(
        "Cannot COMMIT: an earlier pasted statement failed; run ROLLBACK, or COMMIT again to keep the others",
      );
    }
    await this.#batch([{ stmt: { sql: "COMMIT" } }], options, true);
    await this.end();
  }

  /** Rolls back any uncommitted changes. Never rejects, because an unreachable transaction times out. */
  async end(): Promise<void> {
    this.#state = "ended";
    this.#stopKeepAlive();
    await this.#previous;
    if (this.#baton !== undefined) await this.#send([{ type: "close" }]).catch(() => {});
    this.#baton = undefined;
  }

  async #batch(steps: readonly Json[], options: RequestOptions, isCommit: boolean): Promise<HranaResult> {
    const settings = options.timeoutMs === this.#timeoutMs ? [] : [timeoutRequest(options.timeoutMs)];
    this.#timeoutMs = options.timeoutMs;
    this.#stopKeepAlive();
    let isOpen = false;
    try {
      const requests = [...settings, { type: "batch", batch: { steps } }, GET_AUTOCOMMIT];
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
      else if (code === "read_only") [this.#isReadOnly, this.#state] = [true, "open"];
      throw error;
    } finally {
      this.#keepAlive(LIMITS.transactionAloneMsMax);
    }
  }

  /**
   * Keeps the stream from expiring while the user thinks. These requests run no SQL, so the transaction remains
   * idle and still loses its lock to waiting writers. The next statement reports any failure.
   */
  #keepAlive(remainingMs: number): void {
    this.#stopKeepAlive();
    if (this.#state === "ended" || remainingMs <= 0) return;
    this.#stopKeepAlive = this.#target.runner.runtime.startTimer(KEEP_ALIVE_MS, () => {
      this.#send([GET_AUTOCOMMIT]).catch(() => {});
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
      return response.results as PipelineResult[];
    });
    this.#previous = results.catch(() => {});
    return results;
  }
}

/** The protocol does not report the write lock, so this follows the rule of the server's `Session`. */
function takesLock(sql: string): boolean {
  const [statement] = statementsOf(sql);
  return statement?.kind !== "read" || statement.keyword === "PRAGMA" || callsRandom(sql);
}
