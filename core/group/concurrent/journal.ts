import { assert, assertDefined } from "../../base/assert.ts";
import type { ByteBudget } from "../../base/resources/buffer_limits.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { hexDigestOf } from "../../codec/page_digest.ts";
import { isDeferredCall } from "../../sql/deferred_call.ts";
import { CHANGED_DEFINITION, withoutQueryDefinitions } from "../../sql/definition_digest.ts";
import { isExpected, type JournalEntry } from "../../sql/journal/journal_entry.ts";
import type { Expected, Recorded } from "../../sql/journal/recorded.ts";
import type { LockReason } from "../../sql/journal/lock_reason.ts";
import { JOURNAL_COST_MAX } from "../../sql/journal/statement_cost.ts";
import { copiedParameters } from "../../sql/parameters.ts";
import { statementSize } from "../../sql/statement_size.ts";
import type { EncodedFields, Statement } from "../../sql/values.ts";

export interface JournalBudgets {
  /** See `LIMITS.transactionResultsBytesMax`. */
  readonly results: ByteBudget;
  /** See `LIMITS.journalsBytesMax`. */
  readonly statements: ByteBudget;
}

type Result = Pick<EncodedFields, "bytes" | "outcome" | "footprint">;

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
  /** Set by a query that a replay could not repeat. */
  #lockReason: LockReason | undefined;
  /** The work of running every statement once. */
  cost = 0;
  #statementBytes = 0;
  #responseBytes = 0;
  /** This journal's parts of the two budgets. */
  readonly #charged = { results: 0, statements: 0 };

  constructor(budgets: JournalBudgets) {
    this.#budgets = budgets;
  }

  /** The entries of a concurrent transaction, which are never discarded while it is open. */
  get entries(): readonly JournalEntry[] {
    return assertDefined(this.#entries, "the journal's entries");
  }

  /** Makes space for a statement of a concurrent transaction, or returns the reason why it needs the write lock. */
  makeSpace(statement: Statement, resultBytes: number, cost = 0): LockReason | undefined {
    if (this.#entries === undefined) return "size";
    if (this.#lockReason !== undefined) return this.#lockReason;
    if (this.cost + cost > JOURNAL_COST_MAX) return "size";
    const statementBytes = this.#statementBytes + sizeOf(statement);
    if (statementBytes + this.#responseBytes + resultBytes > LIMITS.journalBytesMax) return "size";
    return this.#charge("statements", statementBytes - this.#charged.statements) ? undefined : "memory";
  }

  /**
   * Records a query of a transaction that has not written. If there is too much to record, the journal is discarded. The
   * limits restrict both memory use and the time for which a rerun can block other writes.
   */
  addQuery(query: Statement, recorded: Recorded, outcome: EncodedFields | NodeError): void {
    const result = resultOf(outcome);
    if (result === undefined || this.#entries === undefined || isForTranslation(query, outcome)) return;
    this.#lockReason ??= outcome instanceof NodeError ? "error" : outcome.footprint?.lockReason;
    if (!(outcome instanceof NodeError)) query = withoutQueryDefinitions(query);
    const isTooMuch = this.#statementBytes + sizeOf(query) > LIMITS.transactionReadsBytesMax ||
      this.#responseBytes + result.bytes.length > LIMITS.transactionAnswersBytesMax;
    if (isTooMuch) this.close();
    else this.add(query, recorded, result);
  }

  /**
   * Records a statement for which `makeSpace` has succeeded.
   * @param result undefined for a savepoint statement
   */
  add(
    { sql, options, parameters, caller, rowids }: Statement,
    { format, rowShape, wallMs, counters }: Recorded,
    result: Result | undefined,
  ): JournalEntry {
    const entries = assertDefined(this.#entries, "the journal's entries");
    assert(result === undefined || wallMs !== undefined, "A result is recorded without its time");
    const expected: Expected | undefined = result && {
      size: result.bytes.length,
      bytes: this.#keep(result.bytes) ?? hexDigestOf(result.bytes),
      counters: counters && result.outcome,
    };
    const { cost = 0, usesTime = false } = result?.footprint ?? {};
    const recorded = {
      format,
      rowShape,
      wallMs,
      counters,
      expected,
      ...result?.footprint && { cost, usesTime },
    };
    this.cost += cost;
    const entry = { sql, options, parameters: copiedParameters(parameters), caller, rowids, recorded };
    entries.push(entry);
    this.#statementBytes += sizeOf(entry);
    this.#responseBytes += expected?.size ?? 0;
    if (counters !== undefined) {
      assert(this.#lockReason === undefined, "A journal has a query that cannot be replayed");
      assert(this.#statementBytes <= this.#charged.statements, "A statement is recorded without space");
    }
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
      const expected = assertDefined(entry.recorded.expected, "a query's result");
      if (result === undefined || !isExpected(expected, result)) return false;
    }
    return true;
  }

  /** Discards the entries and releases their memory. */
  close(): void {
    this.#entries = undefined;
    for (const name of ["results", "statements"] as const) {
      this.#budgets[name].bytes -= this.#charged[name];
      this.#charged[name] = 0;
      assert(this.#budgets[name].bytes >= 0, "The journals released more memory than they charged");
    }
  }
}

/** Whether the outcome only makes the MySQL translator try again, so that the client never receives it. */
function isForTranslation({ options }: Statement, outcome: EncodedFields | NodeError): boolean {
  return outcome instanceof NodeError
    ? outcome.message.endsWith(CHANGED_DEFINITION) || isDeferredCall(outcome)
    : options?.readsDefinitions === true;
}

function sizeOf(statement: Statement): number {
  return ENTRY_BYTES + statementSize(statement);
}

/**
 * Returns the result that represents an outcome. Some errors count as results: "no such table" reveals the database's
 * state, and a client may act on it. Returns undefined for an error that reveals nothing about the database.
 */
function resultOf(outcome: EncodedFields | NodeError): Result | undefined {
  if (!(outcome instanceof NodeError)) return outcome;
  return outcome.code === "sql_error" ? { bytes: UTF8.encode(outcome.message) } : undefined;
}

/** Returns the result for the client. */
export function withoutFootprint(fields: EncodedFields): EncodedFields {
  if (fields.footprint === undefined) return fields;
  const { footprint: _, ...rest } = fields;
  return rest;
}

export async function outcomeOf(response: Promise<EncodedFields>): Promise<EncodedFields | NodeError> {
  try {
    return await response;
  } catch (error) {
    if (error instanceof NodeError) return error;
    throw error;
  }
}
