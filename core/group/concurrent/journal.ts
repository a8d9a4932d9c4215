import type { ByteBudget } from "../../base/buffer_limits.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { hexDigestOf } from "../../codec/page_digest.ts";
import {
  type Expected,
  isExpected,
  type JournalEntry,
  type Recorded,
} from "../../sql/journal/journal_entry.ts";
import type { LockReason } from "../../sql/journal/lock_reason.ts";
import { copiedParameters } from "../../sql/parameters.ts";
import { statementSize } from "../../sql/statement_size.ts";
import type { EncodedFields, Statement } from "../../sql/values.ts";

export interface JournalBudgets {
  /** See `LIMITS.transactionResultsBytesMax`. */
  readonly results: ByteBudget;
  /** See `LIMITS.journalsBytesMax`. */
  readonly statements: ByteBudget;
}

/** Limits the results that one transaction keeps, so that a few transactions cannot use the whole budget. */
const KEPT_BYTES_MAX = 64 * 1024;
/** Memory overhead of a kept result. */
const BUFFER_BYTES = 256;
/** Memory overhead of an entry, in addition to its SQL and parameters. */
const ENTRY_BYTES = 128;
const UTF8 = new TextEncoder();

/**
 * Records a deferred transaction's statements and their results, to check later whether the statements still return the
 * same results. Most are never compared, so a result is hashed only if there is no memory to keep it.
 */
export class Journal {
  readonly #budgets: JournalBudgets;
  /** Undefined once the entries have been discarded. */
  #entries: JournalEntry[] | undefined = [];
  #hasFailure = false;
  #statementBytes = 0;
  #responseBytes = 0;
  /** This journal's parts of the two budgets. */
  readonly #charged = { results: 0, statements: 0 };

  constructor(budgets: JournalBudgets) {
    this.#budgets = budgets;
  }

  /** @throws Error if the entries were discarded, which `makeSpace` rules out */
  get entries(): readonly JournalEntry[] {
    if (this.#entries === undefined) throw new Error("The journal was discarded");
    return this.#entries;
  }

  /**
   * Whether there are too many queries or results to record. The limits restrict both memory use and the time
   * for which a rerun can block other writes.
   */
  get isTooMuch(): boolean {
    return this.#statementBytes > LIMITS.transactionReadsBytesMax ||
      this.#responseBytes > LIMITS.transactionAnswersBytesMax;
  }

  /** Makes space for a statement of a concurrent transaction, or returns the reason why it needs the write lock. */
  makeSpace(statement: Statement, resultBytes: number): LockReason | undefined {
    if (this.#hasFailure) return "error";
    const statementBytes = this.#statementBytes + ENTRY_BYTES + statementSize(statement);
    if (statementBytes + this.#responseBytes + resultBytes > LIMITS.journalBytesMax) return "size";
    return this.#charge("statements", statementBytes - this.#charged.statements) ? undefined : "memory";
  }

  /**
   * @param outcome undefined for a savepoint statement
   * @returns undefined if the outcome reveals nothing about the database, or if the journal is too large
   */
  add(
    { sql, parameters, caller, rowids }: Statement,
    { format, rowShape, wallMs, counters }: Recorded,
    outcome: EncodedFields | NodeError | undefined,
  ): JournalEntry | undefined {
    const result = outcome && resultOf(outcome);
    if ((outcome !== undefined && result === undefined) || this.#entries === undefined) return undefined;
    this.#hasFailure ||= outcome instanceof NodeError;
    this.#statementBytes += ENTRY_BYTES + statementSize({ sql, parameters, caller });
    this.#responseBytes += result?.bytes.length ?? 0;
    if (this.isTooMuch) return void this.close();
    const expected: Expected | undefined = result && {
      size: result.bytes.length,
      bytes: this.#keep(result.bytes) ?? hexDigestOf(result.bytes),
      counters: counters && result.outcome,
    };
    const recorded = { format, rowShape, wallMs, counters, expected };
    const entry = { sql, parameters: copiedParameters(parameters), caller, rowids, recorded };
    this.#entries.push(entry);
    return entry;
  }

  #keep(bytes: Uint8Array): Uint8Array | undefined {
    // The result may be part of a larger message, all of which would stay in memory.
    const size = bytes.buffer.byteLength + BUFFER_BYTES;
    return this.#charged.results + size <= KEPT_BYTES_MAX && this.#charge("results", size)
      ? bytes
      : undefined;
  }

  #charge(name: keyof JournalBudgets, bytes: number): boolean {
    const budget = this.#budgets[name];
    if (budget.bytes + bytes > budget.bytesMax) return false;
    this.#charged[name] += bytes;
    budget.bytes += bytes;
    return true;
  }

  /** Reruns a journal of queries in order, and stops at the first result that differs. */
  async areSame(run: (entry: JournalEntry) => Promise<EncodedFields>): Promise<boolean> {
    if (this.#entries === undefined) return false;
    for (const entry of this.#entries) {
      const result = resultOf(await outcomeOf(run(entry)));
      if (result === undefined || !isExpected(entry.recorded.expected!, result)) return false;
    }
    return true;
  }

  /** Discards the entries and releases their memory. */
  close(): void {
    this.#entries = undefined;
    for (const name of ["results", "statements"] as const) {
      this.#budgets[name].bytes -= this.#charged[name];
      this.#charged[name] = 0;
    }
  }
}

/**
 * Returns the result that represents an outcome. Some errors count as results: "no such table" reveals the database's
 * state, and a client may act on it. Returns undefined for an error that reveals nothing about the database.
 */
function resultOf(outcome: EncodedFields | NodeError): Pick<EncodedFields, "bytes" | "outcome"> | undefined {
  if (!(outcome instanceof NodeError)) return outcome;
  return outcome.code === "sql_error" ? { bytes: UTF8.encode(outcome.message) } : undefined;
}

export async function outcomeOf(response: Promise<EncodedFields>): Promise<EncodedFields | NodeError> {
  try {
    return await response;
  } catch (error) {
    if (error instanceof NodeError) return error;
    throw error;
  }
}
