/** Runs a transaction that cannot be one batch as a stream, over libSQL's pipeline protocol. */
import { fixedLimits } from "../calls/call_limits.ts";
import { CHECK_ORPHANS, modeStatement } from "../../../core/sql_text/foreign_keys_switch.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Json } from "../calls/attempt.ts";
import type { ClusterLink } from "../calls/cluster_link.ts";
import type { Database } from "../database.ts";
import { FREE_HOPS } from "../fleet/router.ts";
import { isWalraftError, type WalraftError, withMessage } from "../walraft_error.ts";
import { QUERY_TARGET, type QueryTarget } from "../query_calls.ts";
import {
  type HranaResult,
  type HranaStatement,
  toHranaStatement,
  toStatementResult,
} from "../transactions/hrana_values.ts";
import { type BatchResult, timeoutRequest, toError } from "../transactions/transaction_stream.ts";
import type { SqlRowArray } from "../values/row_types.ts";
import { BATCH_BYTES_MAX, type Request } from "./pending_statements.ts";
import {
  atStatement,
  type CommitFacts,
  EXACT_ROWS,
  failedIndexOf,
  type OpenTransaction,
  type ScriptResult,
  type SendOptions,
} from "./script_requests.ts";
import { requestBytesOf, toScriptStatement } from "./script_statement.ts";

/** `ended` means that the transaction is over on the server, but the user has not typed ROLLBACK yet. */
export type TransactionState = "open" | "locked" | "ended";

/** The server, or a proxy in front of it, has no libSQL routes. */
export class NoStreams extends Error {}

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
/** The maximum number of statements in one request. More would save few round trips. */
const STEPS_MAX = 1_000;
const GET_STATE = { type: "get_autocommit", want_lock: true };
const IN_TRANSACTION = { type: "not", cond: { type: "is_autocommit" } };
/** The HTTP statuses of a node or proxy that serves only the HTTP API. */
const NO_PIPELINE = [403, 404, 405];
/** The server may keep the transaction after these errors, but it would then lack a valid statement. */
const ENDING_CODES = /^(?:timeout|cancelled|view_expired|transaction_conflict|database_moved)$/;
/** Matches the queries whose result can depend on the foreign key setting. */
const USES_SETTING = /foreign_keys\b|\bcall\s*\(/i;

export class ServerTransaction implements OpenTransaction {
  readonly #target: QueryTarget;
  readonly #checksOrphans: boolean;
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
  /** The node that responded last. */
  #url: string | undefined;
  /** The cluster that issued the baton. */
  #cluster: ClusterLink | undefined;
  #timeoutMs: number = LIMITS.requestMsDefault;
  /** Each request waits for the previous one, whose response has the next baton. */
  #previous: Promise<unknown> = Promise.resolve();
  #stopKeepAlive = (): void => {};

  constructor(database: Database, checksOrphans: boolean) {
    this.#checksOrphans = checksOrphans;
    this.#target = database[QUERY_TARGET];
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
   * @param statements any connection settings, followed by BEGIN
   * @throws NoStreams
   */
  async begin(statements: readonly string[], options: SendOptions): Promise<void> {
    await this.#open(statements.map((sql) => ({ stmt: { sql } })), options).catch((error) => {
      if (!NO_PIPELINE.includes(error.status)) throw error;
    });
    if (this.#holdsLock !== undefined) return;
    await this.end();
    throw new NoStreams(
      "Cannot run a transaction that is partly rolled back or needs several requests: " +
        "that needs access to the node's libSQL routes",
    );
  }

  /** Sends the first request. If one of its statements meets a move, starts again in the new cluster. */
  async #open(steps: readonly Json[], options: SendOptions): Promise<unknown> {
    const { runner: { router }, defaults: { timeoutMs } } = this.#target;
    for (let hops = 0;; hops++) {
      try {
        return await this.#batch(steps, options);
      } catch (error) {
        const follows = this.#cluster !== undefined && !router.isPinned && hops < FREE_HOPS;
        if (!follows || !isWalraftError(error, "database_moved")) throw error;
        await router.follow(error, fixedLimits(timeoutMs, options.signal));
      }
      this.#hasEnded = false;
      this.#url = this.#cluster = this.#holdsLock = undefined;
      this.#timeoutMs = LIMITS.requestMsDefault;
    }
  }

  /** Takes the write lock first if the statements write, because a script cannot retry after a conflict. */
  beginFor(requests: readonly Request[], options: SendOptions): Promise<void> {
    const writes = requests.some((request) => toScriptStatement(request).kind === "write");
    return this.begin([writes ? "BEGIN IMMEDIATE" : "BEGIN"], options);
  }

  async runAll(requests: readonly Request[], options: SendOptions): Promise<ScriptResult[]> {
    const results: ScriptResult[] = [];
    while (results.length < requests.length) {
      const part = firstPart(requests.slice(results.length, results.length + STEPS_MAX));
      const statements = part.map((request) => toHranaStatement(request, "params"));
      const responses = await this.run(statements, part[0]!.foreignKeys, options).catch((error) => {
        const failed = part.length === 1 ? 0 : failedIndexOf(error);
        throw failed === undefined ? error : atStatement(error, results.length + failed);
      });
      for (const response of responses) results.push(toStatementResult<SqlRowArray>(response, EXACT_ROWS));
    }
    return results;
  }

  /** Runs statements in one request, up to the first error. */
  async run(
    statements: readonly HranaStatement[],
    foreignKeys: "on" | "off",
    options: SendOptions,
  ): Promise<HranaResult[]> {
    // Changing the setting takes the write lock, so it waits for a statement that depends on it.
    if (foreignKeys !== (this.#sentForeignKeys ?? "on") && statements.some(usesForeignKeys)) {
      if (this.#sentForeignKeys === undefined) await this.#checkOrphans(options);
      await this.#run([{ sql: modeStatement(foreignKeys) }], options);
      this.#sentForeignKeys = foreignKeys;
    }
    return await this.#run(statements, options);
  }

  /** As in SQLite, a foreign key violation leaves the transaction open. */
  async commit(options: SendOptions): Promise<CommitFacts> {
    if (this.#error !== undefined) {
      this.#error = "reported";
      throw new Error(
        "Cannot COMMIT: an earlier pasted statement failed; run ROLLBACK, or COMMIT again to keep the others",
      );
    }
    if (this.#sentForeignKeys !== undefined) await this.#checkOrphans(options);
    await this.#batch([{ stmt: { sql: "COMMIT" } }], options, true);
    await this.end();
    return {};
  }

  /** Rolls back any uncommitted changes. Never rejects, because an unreachable transaction times out. */
  async end(): Promise<void> {
    this.#hasEnded = true;
    this.#stopKeepAlive();
    await this.#previous;
    if (this.#baton !== undefined) await this.#send([{ type: "close" }]).catch(() => {});
    this.#baton = undefined;
  }

  async #checkOrphans(options: SendOptions): Promise<void> {
    if (!this.#checksOrphans) return;
    await this.#run([{ sql: CHECK_ORPHANS }], options).catch((error) => {
      // The server's messages name the internal PRAGMA, or give advice for batches.
      const message = error.code === "statement_refused"
        ? "Cannot run the statement with foreign keys off: the transaction or the token is read-only"
        : error.message.replace(/ the batch(:.*, or ).*/, "$1run ROLLBACK");
      throw withMessage(error, message);
    });
  }

  #run(statements: readonly HranaStatement[], options: SendOptions): Promise<HranaResult[]> {
    const conditionOf = (at: number): Json => at === 0 ? IN_TRANSACTION : { type: "ok", step: at - 1 };
    return this.#batch(statements.map((stmt, at) => ({ stmt, condition: conditionOf(at) })), options);
  }

  async #batch(steps: readonly Json[], options: SendOptions, isCommit = false): Promise<HranaResult[]> {
    this.requireOpen();
    const { timeoutMs = this.#target.defaults.timeoutMs } = options;
    const settings = timeoutMs === this.#timeoutMs ? [] : [timeoutRequest(timeoutMs)];
    this.#timeoutMs = timeoutMs;
    this.#stopKeepAlive();
    let isOpen = false;
    try {
      const requests = [...settings, { type: "batch", batch: { steps } }, GET_STATE];
      const [batch, status] = (await this.#send(requests, { ...options, timeoutMs }, isCommit)).slice(-2);
      isOpen = status?.response?.is_autocommit === false;
      const outcomes = batch?.response?.result;
      if (outcomes?.step_results.at(-1)) return outcomes.step_results as HranaResult[];
      const failed = outcomes?.step_errors.findIndex((error) => error !== null) ?? -1;
      const error = toError((batch?.error ?? outcomes?.step_errors[failed])?.error);
      throw failed >= 0 && steps.length > 1 ? atStatement(error, failed) : error;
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

  #send(requests: readonly Json[], options?: SendOptions, isWrite = false): Promise<PipelineResult[]> {
    const results = this.#previous.then(async () => {
      const baton = this.#baton;
      const response = await this.#target.runner.run({
        method: "POST",
        path: `${this.#target.path}/v3/pipeline`,
        body: () => JSON.stringify({ baton, requests }),
        isWrite,
        takesLock: true,
        repeat: baton === undefined ? "always" : "if_unsent",
        skipsQueue: baton !== undefined,
        purpose: "leader",
        preferred: this.#url,
        cluster: this.#cluster,
        onNode: (url, cluster) => [this.#url, this.#cluster] = [url, cluster],
        ...fixedLimits((options?.timeoutMs ?? 0) + ROUND_TRIP_MS, options?.signal),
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

function usesForeignKeys({ sql }: HranaStatement): boolean {
  return toScriptStatement(sql).kind !== "read" || USES_SETTING.test(sql);
}

/** Returns the leading statements that fit in one request and have the same settings. */
function firstPart(requests: readonly Request[]): readonly Request[] {
  let bytes = 0;
  const end = requests.findIndex((request, at) => {
    bytes += requestBytesOf(request);
    return at > 0 && (bytes > BATCH_BYTES_MAX || request.foreignKeys !== requests[0]!.foreignKeys);
  });
  return end < 0 ? requests : requests.slice(0, end);
}
