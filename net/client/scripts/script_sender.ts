import { LIMITS } from "../../../core/base/limits.ts";
import { DEFER_FOREIGN_KEYS } from "../../../core/sql_text/foreign_keys_switch.ts";
import type { Database } from "../database.ts";
import { isWalraftError } from "../walraft_error.ts";
import { LastWrite, READ_TOTAL } from "./last_write.ts";
import { MergedInserts } from "./merged_inserts.ts";
import type { Entry, Request } from "./pending_statements.ts";
import {
  type CommitFacts,
  failedIndexOf,
  type OpenTransaction,
  type ScriptResponse,
  type ScriptResult,
  type ScriptView,
  sendAlone,
  sendBatch,
  type SendOptions,
} from "./script_requests.ts";
import { ScriptFailure, type ScriptStatement } from "./script_statement.ts";
import { NoStreams, ServerTransaction } from "./server_transaction.ts";

export interface Commit<Statement> extends CommitFacts {
  /** The number of the script's statements that were not rolled back, and of the rows that they changed. */
  readonly count: number;
  readonly changes: number;
  readonly last: Statement | undefined;
  /** Whether a single statement ran outside a transaction. */
  readonly isAlone: boolean;
}

/** @param rewrite changes the SQL of a statement that is sent alone */
export type Attempt = (checks: SendOptions, rewrite?: (sql: string) => string) => Promise<ScriptResponse>;

/** A command's part in running a script. */
export interface ScriptHooks<Statement> {
  /** Called in the script's order, possibly long after the runner took the statement. */
  readonly onResult?: (statement: Statement, result: ScriptResult, isRolledBack?: boolean) => void;
  readonly onCommit?: (commit: Commit<Statement>) => void;
  /** Controls how a complete transaction is sent, for example after a dry run and a confirmation. */
  readonly send?: (
    attempt: Attempt,
    statements: readonly Statement[],
    isAlone: boolean,
  ) => Promise<ScriptResponse>;
  /** May supply a faster way than a stream to run a transaction that does not fit in one request. */
  readonly openLarge?: (options: SendOptions) => Promise<OpenTransaction | undefined>;
}

/** Statements that are sent together. */
export interface Unit<Statement> {
  readonly database: Database;
  readonly entries: readonly Entry<Statement>[];
  readonly lastWrite: LastWrite;
  readonly delivery: "alone" | "batch" | "stream";
  readonly checksOrphans: boolean;
  /** Whether child rows may precede their parents, as they do in dumps. */
  readonly defersForeignKeys: boolean;
  /** Whether a batch reads its `total_changes()` for later requests. */
  readonly carriesTotal: boolean;
  readonly options: SendOptions;
  readonly view: ScriptView;
}

/** Sends the runner's statements, and passes each result or error back to its statement. */
export class ScriptSender<Statement extends ScriptStatement> {
  readonly #hooks: ScriptHooks<Statement>;
  readonly #merged = new MergedInserts();
  /** The statements that have run in the current transaction. */
  #done: { count: number; changes: number; last: Statement | undefined } = nothingDone();

  constructor(hooks: ScriptHooks<Statement>) {
    this.#hooks = hooks;
  }

  /** Runs and commits a complete transaction. */
  async commit(unit: Unit<Statement>): Promise<void> {
    const { send = (attempt) => attempt({}) } = this.#hooks;
    const isAlone = unit.delivery === "alone";
    const mayMerge = unit.delivery === "batch" && unit.defersForeignKeys &&
      this.#hooks.onResult === undefined;
    const response = await this.#exchange(unit, (requests, options) => {
      const attempt: Attempt = (checks, rewrite) => {
        const sendAll = (all: readonly Request[]) => sendWhole(unit, all, { ...options, ...checks }, rewrite);
        return mayMerge ? this.#merged.send(requests, sendAll) : sendAll(requests);
      };
      return send(attempt, statementsOf(unit.entries), isAlone);
    });
    this.noteCommit(response, isAlone);
  }

  /** Runs a transaction that the script rolls back, for the sake of its results, errors and counters. */
  async rollBack(unit: Unit<Statement>): Promise<void> {
    await this.#exchange(unit, async (requests, options) => {
      const attempt = (delivery: "batch" | "stream"): Promise<ScriptResponse> =>
        sendWhole({ ...unit, delivery, checksOrphans: false }, requests, { ...options, dryRun: true });
      if (unit.delivery === "stream") return await attempt("stream");
      try {
        return await attempt("batch");
      } catch (error) {
        // A dry run also makes the checks of a commit, and needs an existing database and a recent node.
        if (failedIndexOf(error) !== undefined || !isWalraftError(error) || error.retry !== "never") {
          throw error;
        }
      }
      return await attempt("stream").catch((error) => {
        if (error instanceof NoStreams) return { results: [] };
        throw error;
      });
    });
  }

  /** Runs statements in a transaction that stays open. */
  async runIn(open: OpenTransaction, unit: Unit<Statement>): Promise<void> {
    await this.#exchange(
      unit,
      async (requests, options) => ({ results: await open.runAll(requests, options) }),
    );
  }

  noteCommit(facts: CommitFacts, isAlone = false): void {
    this.#hooks.onCommit?.({ ...facts, ...this.#done, isAlone });
    this.#done = nothingDone();
  }

  noteRollback(): void {
    this.#done = nothingDone();
  }

  /** @throws ScriptFailure */
  async #exchange(
    unit: Unit<Statement>,
    send: (requests: readonly Request[], options: SendOptions) => Promise<ScriptResponse>,
  ): Promise<ScriptResponse> {
    const { lastWrite } = unit;
    const first = unit.entries.find(({ request }) => request !== undefined)?.request;
    const entries: readonly Entry<Statement>[] = unit.defersForeignKeys && first?.foreignKeys === "on"
      ? [{ request: { sql: DEFER_FOREIGN_KEYS, foreignKeys: "on" } }, ...unit.entries]
      : unit.entries;
    const sent = entries.filter(({ request }) => request !== undefined);
    const requests = sent.map(({ request }) => request!);
    // A script may restore the default timeout at its end, so the longest setting applies.
    const timeoutMs = requests.reduce((longest, each) => Math.max(longest, each.timeoutMs ?? 0), 0);
    const options = { ...unit.options, ...(timeoutMs > 0 && { timeoutMs }) };
    const readsTotal = unit.carriesTotal && unit.delivery === "batch" && first !== undefined &&
      entries.length < LIMITS.statementsPerBatchMax;
    const extra = readsTotal ? [{ sql: READ_TOTAL, foreignKeys: requests.at(-1)!.foreignKeys }] : [];
    const rewritten = (): Request[] => [
      ...lastWrite.rewrite(requests, this.#hooks.onResult === undefined),
      ...extra,
    ];
    const response = await Promise.resolve().then(() => send(rewritten(), options)).catch(
      (error) => {
        const failed = sent[sent.length === 1 ? 0 : failedIndexOf(error) ?? -1];
        const reached = failed === undefined ? 0 : entries.indexOf(failed);
        if (failed !== undefined) lastWrite.noteFailure(failed.request!, error);
        entries.forEach(({ callback }, at) => callback?.(at < reached));
        throw new ScriptFailure(error, failed?.statement, statementsOf(entries));
      },
    );
    const total = response.results[requests.length]?.rows[0]?.[0];
    lastWrite.note(
      requests,
      response.results.slice(0, requests.length),
      total === undefined ? total : Number(total),
    );
    const results = response.results.values();
    for (const { request, statement, callback, isRolledBack } of entries) {
      callback?.(true);
      const result = request && results.next().value;
      if (statement === undefined || result === undefined) continue;
      if (!isRolledBack) {
        this.#done.count += statement.continues ? 0 : 1;
        this.#done.changes += result.changes;
      }
      this.#done.last = statement;
      const columns = result.columns.map(LastWrite.columnOf);
      this.#hooks.onResult?.(statement, { ...result, columns }, isRolledBack);
    }
    return response;
  }
}

async function sendWhole(
  { database, delivery, checksOrphans, view }: Unit<unknown>,
  requests: readonly Request[],
  options: SendOptions,
  rewrite: (sql: string) => string = (sql) => sql,
): Promise<ScriptResponse> {
  const first = requests[0]!;
  if (delivery === "alone") {
    return await sendAlone(database, { ...first, sql: rewrite(first.sql) }, { ...options, ...view });
  }
  if (delivery === "batch") return await sendBatch(database, requests, checksOrphans, options);
  const stream = new ServerTransaction(database, checksOrphans);
  try {
    await stream.beginFor(requests, options);
    const results = await stream.runAll(requests, options);
    return { ...(!options.dryRun && await stream.commit(options)), results };
  } catch (error) {
    if (!(error instanceof NoStreams) || options.dryRun) throw error;
    // Behind a proxy without these routes, a script may still fit in one batch.
    return await sendBatch(database, requests, checksOrphans, options).catch((batchError) => {
      throw isWalraftError(batchError, "statement_refused") ? error : batchError;
    });
  } finally {
    await stream.end();
  }
}

function statementsOf<Statement>(entries: readonly Entry<Statement>[]): Statement[] {
  return entries.map(({ statement }) => statement).filter((statement) => statement !== undefined);
}

function nothingDone(): { count: number; changes: number; last: undefined } {
  return { count: 0, changes: 0, last: undefined };
}
