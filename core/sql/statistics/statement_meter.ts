import { type ErrorRecord, NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { type EngineConnection, SqliteError } from "../engine.ts";
import type { EncodedFields, StatementOutcome } from "../values.ts";
import { type ErrorSummary, summarizeError } from "./error_summary.ts";
import { collect, isHousekeeping, keyOf, newTally, type Tally } from "./tally.ts";

interface MeteredSession {
  readonly connection: EngineConnection;
  readonly isDead: boolean;
  toNodeError(error: SqliteError): NodeError;
}

/** Housekeeping is counted only if it takes this long. */
const HOUSEKEEPING_MS = 100;
const CRASHED: ErrorRecord = { code: "engine_failed", message: "", details: {} };

/**
 * Measures one session's statements. The tallies travel with the request's result, and the node counts them when
 * it accepts that result. Work that is discarded and run again is therefore counted once.
 */
export class StatementMeter {
  readonly #session: MeteredSession;
  readonly #clock: Pick<Clock, "nowMs">;
  #tallies: Tally[] | undefined;
  /** Running totals. A statement's share is their growth while it runs, so a call includes its statements. */
  readonly #totals = { rows: 0, pagesRead: 0, fullScanRows: 0, autoIndexRows: 0 };
  #compiled: CompiledStatement | undefined;
  /** The running `module.procedure`, or "". */
  #procedure = "";
  /** The request's latest error. */
  #failure: { readonly message: string; readonly summary: ErrorSummary } | undefined;
  /** The error of the latest statement outside a procedure. */
  #error: ErrorRecord | undefined;
  #lastWriteKey: string | undefined;
  /**
   * Set for a session that runs only inline queries, where measuring must be cheap. Its owner fills in the times,
   * and it reads no pages between statements.
   */
  isInline = false;
  /** The number of virtual machine operations that all statements have run. */
  operations = 0;
  /** Whether the page counter still includes the reads of a failed inline query. */
  #hasFailedInline = false;

  constructor(session: MeteredSession, clock: Pick<Clock, "nowMs">) {
    this.#session = session;
    this.#clock = clock;
  }

  /** Measures `run`, which compiles and runs one statement of a client or procedure. */
  measure<T extends EncodedFields | StatementOutcome>(sql: string, run: () => T, callKey?: string): T {
    return this.isInline ? this.#measureInline(sql, run) : this.#measure(sql, run, callKey);
  }

  /** An inline query contains no other statements, and an executor reruns it if it fails. */
  #measureInline<T extends EncodedFields | StatementOutcome>(sql: string, run: () => T): T {
    const totals = this.#totals;
    totals.fullScanRows = totals.autoIndexRows = 0;
    if (this.#hasFailedInline) this.#countPages();
    this.#hasFailedInline = true;
    const result = run();
    this.#hasFailedInline = false;
    const pagesRead = this.#session.connection.takePagesRead();
    const compiled = this.#compiled!;
    const { key, isHousekeeping } = compiled.label ??= labelOf(statementKey(sql, compiled));
    if (isHousekeeping) return result;
    const tally = newTally(key, 1);
    tally.rows = rowsOf(result);
    tally.pagesRead = pagesRead;
    tally.fullScanRows = totals.fullScanRows;
    tally.autoIndexRows = totals.autoIndexRows;
    this.#tallies = [tally];
    return result;
  }

  #measure<T extends EncodedFields | StatementOutcome>(sql: string, run: () => T, callKey?: string): T {
    const totals = this.#totals;
    const procedure = this.#procedure;
    this.#procedure ||= callKey?.slice(" CALL ".length) ?? "";
    this.#compiled = undefined;
    this.#countPages();
    const { rows, pagesRead, fullScanRows, autoIndexRows } = totals;
    const beganMs = this.#clock.nowMs();
    let error: ErrorRecord | undefined;
    try {
      const result = run();
      if (callKey === undefined) totals.rows += rowsOf(result);
      return result;
    } catch (thrown) {
      if (thrown instanceof SqliteError) error = this.#session.toNodeError(thrown);
      else error = thrown instanceof NodeError ? thrown : CRASHED;
      throw thrown;
    } finally {
      this.#procedure = procedure;
      if (error !== CRASHED) this.#countPages();
      const tally = this.#newRun(sql, callKey, this.#clock.nowMs() - beganMs, error);
      if (tally !== undefined) {
        tally.rows = totals.rows - rows;
        tally.pagesRead = totals.pagesRead - pagesRead;
        tally.fullScanRows = totals.fullScanRows - fullScanRows;
        tally.autoIndexRows = totals.autoIndexRows - autoIndexRows;
        this.#add(tally);
      }
    }
  }

  /** Like `measure`, for a CALL statement. */
  measureCall<T extends EncodedFields | StatementOutcome>(sql: string, run: () => T): T {
    return this.measure(sql, run, keyOf(sql, "broken"));
  }

  /** Called after each use of a compiled statement, before it is finalized. */
  onUsed(compiled: CompiledStatement): void {
    this.#compiled = compiled;
    this.#totals.fullScanRows += compiled.engine.takeFullScanRows();
    this.#totals.autoIndexRows += compiled.engine.takeAutoIndexRows();
    this.operations += compiled.engine.takeOperations();
  }

  /**
   * Returns and clears the tallies of the latest request. A request that will be sent again has none: it lacked
   * module code or a spool, or it is a write that was first tried as a query.
   */
  take(isQuery = true): Tally[] | undefined {
    const isResent = this.#error?.details.module_code !== undefined ||
      this.#error?.details.limit?.name === "spoolPartBytes" ||
      (isQuery && this.#error?.code === "read_only" && this.#error.details.thrown === undefined);
    const tallies = isResent ? undefined : this.#tallies;
    this.#tallies = this.#failure = this.#error = undefined;
    return tallies;
  }

  /**
   * Like `take`, for a writer. A commit's pages and error count toward the transaction's last write statement.
   * @param error the request's error
   */
  takeWritten(error: ErrorRecord | undefined): Tally[] | undefined {
    const key = this.#lastWriteKey;
    if (!this.#isIntact) return this.take(false);
    const { connection } = this.#session;
    const pagesWritten = connection.takePagesWritten();
    const commitError = error === undefined || this.#error ? undefined : summarizeError(error);
    if (key !== undefined && (pagesWritten > 0 || commitError !== undefined)) {
      const commit = newTally(key, 0, 0, commitError);
      commit.pagesWritten = pagesWritten;
      this.#add(commit);
    }
    if (connection.isAutocommit()) this.#lastWriteKey = undefined;
    return this.take(false);
  }

  #add(tally: Tally): void {
    if (this.#tallies === undefined) this.#tallies = [tally];
    else collect(this.#tallies, tally);
  }

  get #isIntact(): boolean {
    return !this.#session.isDead && this.#session.connection.failure === undefined;
  }

  #countPages(): void {
    if (this.#isIntact) this.#totals.pagesRead += this.#session.connection.takePagesRead();
  }

  /** Returns undefined for housekeeping. */
  #newRun(
    sql: string,
    callKey: string | undefined,
    ms: Milliseconds,
    error?: ErrorRecord,
  ): Tally | undefined {
    const compiled = this.#compiled?.sql === sql ? this.#compiled : undefined;
    this.#compiled = undefined;
    const summary = error && this.#summarize(error, callKey !== undefined, compiled !== undefined);
    const label = compiled?.label ?? labelOf(callKey ?? statementKey(sql, compiled, summary));
    if (compiled !== undefined) compiled.label = label;
    if (this.#procedure === "") this.#error = error;
    if (label.isHousekeeping && ms < HOUSEKEEPING_MS) return undefined;
    if (this.#procedure === "" && !error && !compiled?.isReadOnly) this.#lastWriteKey = label.key;
    return newTally(this.#procedure === "" ? label.key : this.#procedure + label.key, 1, ms, summary);
  }

  #summarize(error: ErrorRecord, isProcedure: boolean, isCompiled: boolean): ErrorSummary {
    const inner = isProcedure ? this.#failure : undefined;
    const cause = inner && error.message.includes(inner.message) ? inner.summary : undefined;
    const summary = summarizeError(error, !isProcedure && !isCompiled, cause);
    this.#failure = { message: error.message, summary };
    return summary;
  }
}

function labelOf(key: string): NonNullable<CompiledStatement["label"]> {
  return { key, isHousekeeping: isHousekeeping(key) };
}

function rowsOf(result: EncodedFields | StatementOutcome): number {
  const outcome = "rowCount" in result ? result : result.outcome;
  return outcome === undefined ? 0 : Math.max(outcome.rowCount, Number(outcome.changes));
}

function statementKey(sql: string, compiled?: CompiledStatement, error?: ErrorSummary): string {
  if (compiled === undefined) {
    // SQLite resolves names only after it has parsed the statement, except in CREATE and ALTER.
    const isParsed = /^(?:no such|table|ambiguous) /.test(error?.message ?? "") &&
      !/\b(?:CREATE|ALTER)\b/i.test(sql);
    return keyOf(sql, isParsed ? "ambiguous" : "broken");
  }
  const isExact = !compiled.needsQuotedTexts && !compiled.facts.changesSchema && !compiled.facts.isPragma;
  return keyOf(sql, isExact ? "exact" : "ambiguous");
}
