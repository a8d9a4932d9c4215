import { keywordOf } from "../../sql_text/statements.ts";
import type { Database } from "../../pages/database.ts";
import { namesSequences } from "../../sql/journal/write_order.ts";
import { statementSize } from "../../sql/statement_size.ts";
import { copiedParameters } from "../../sql/parameters.ts";
import { isInlineCandidate } from "./inline_candidates.ts";
import {
  beginsTransaction,
  type ReplayedStep,
  type TransactionResults,
  type TransactionStep,
} from "../messages.ts";
import { summarize } from "../packed_results.ts";

/** The memory of a journal entry, apart from its SQL and parameters. */
const STEP_BYTES = 1024;
/** The memory of a recorded seed or UUID. */
const DRAW_BYTES = 256;
/** Limits a replay to about a hundred statements. */
const JOURNAL_BYTES_MAX = 128 * STEP_BYTES;

interface Journal {
  readonly steps: ReplayedStep[];
  bytes: number;
}

/**
 * Decides which steps of interactive transactions run on the main thread, and records them in a journal. An
 * executor takes a transaction over by replaying its journal.
 */
export class InlineTransactions {
  /** The journals of the transactions that are open on the main thread. */
  readonly #journals = new WeakMap<Database, Journal>();
  #freeBytes: number;

  /** @param bytesMax the memory for all journals */
  constructor(bytesMax: number) {
    this.#freeBytes = bytesMax;
  }

  /**
   * Returns whether the step may run inline. A transaction never returns from an executor.
   * @param isHere whether the session is on the main thread
   */
  admit(database: Database, step: TransactionStep, isHere: boolean): boolean {
    const begins = beginsTransaction(step);
    if ((!begins && !isHere) || !isCandidate(step)) return false;
    if (step.kind === "commit" || step.kind === "rollback") return true;
    // Queries that write and random bytes are counted afterward, so they can exceed the limits by one step.
    const bytes = isQuery(step) ? 0 : bytesOf(step);
    const usedBytes = this.#journals.get(database)?.bytes ?? 0;
    return usedBytes + bytes <= JOURNAL_BYTES_MAX && bytes <= this.#freeBytes;
  }

  /** Records a step that finished on the main thread and left its transaction open. */
  record(database: Database, step: TransactionStep, results: TransactionResults): void {
    const { responses, wallMs, draws = [], hasWritten } = results;
    // A failed commit that changed anything is handed over instead.
    if (step.kind === "commit" || (isQuery(step) && !hasWritten)) return;
    const summary = summarize(responses);
    const bytes = bytesOf(step) + draws.length * DRAW_BYTES + summary.length;
    const journal = this.#journals.getOrInsertComputed(database, () => ({ steps: [], bytes: 0 }));
    journal.steps.push({ step: detached(step), wallMs, draws, summary });
    journal.bytes += bytes;
    this.#freeBytes -= bytes;
  }

  /** Removes and returns the journal of the database's transaction, if it has one. */
  takeJournal(database: Database): readonly ReplayedStep[] | undefined {
    const journal = this.#journals.get(database);
    this.#journals.delete(database);
    this.#freeBytes += journal?.bytes ?? 0;
    return journal?.steps;
  }
}

function isCandidate(step: TransactionStep): boolean {
  if (step.kind !== "run") return step.kind !== "part";
  // A new session is stricter about reserved rowids, so it might not be able to repeat a recorded step.
  return step.statement.recorded === undefined && isInlineCandidate(step.statement);
}

/** Whether a replay can omit the step, unless it wrote. Reading a sequence changes which rowids later inserts get. */
function isQuery(step: TransactionStep): boolean {
  if (step.kind !== "run" || step.begin !== undefined) return false;
  return keywordOf(step.statement.sql) === "SELECT" && !namesSequences(step.statement.sql);
}

/** Returns a step's size in the journal. */
function bytesOf(step: TransactionStep): number {
  return STEP_BYTES + (step.kind === "run" ? statementSize(step.statement) : 0);
}

function detached(step: TransactionStep): TransactionStep {
  if (step.kind !== "run") return step;
  const { sql, options, parameters, rowids } = step.statement;
  return { ...step, statement: { sql, options, parameters: copiedParameters(parameters), rowids } };
}
