import { keywordOf } from "../../sql_text/statements.ts";
import type { Database } from "../../pages/database.ts";
import { statementSize } from "../../sql/statement_size.ts";
import { copiedParameters } from "../../sql/parameters.ts";
import type { InlineStatements } from "./inline_statements.ts";
import {
  beginsTransaction,
  type ReplayedStep,
  type TransactionResults,
  type TransactionStep,
} from "../messages.ts";
import { summarize } from "../packed_results.ts";

/** The memory of a journal entry, apart from its SQL and parameters. */
const STEP_BYTES = 1024;
/** Limits a replay to about a hundred statements. */
const JOURNAL_BYTES_MAX = 128 * STEP_BYTES;
/**
 * A session moves to the main thread after this many consecutive transactions that could have run there. The
 * number is quadrupled after each stay of fewer than `WORTHWHILE_COUNT` transactions.
 */
const STREAK = { min: 32, max: 8_192 };
/** About this many inline transactions save the cost of opening two sessions and refilling their caches. */
const WORTHWHILE_COUNT = 64;
/** These statements need no approval, which they would never get with the unique names that ORMs generate. */
const SAVEPOINT_STATEMENT = /^\s*(?:SAVEPOINT|RELEASE|ROLLBACK)\s.{1,200}$/is;

interface State {
  /** The schema version of the latest approved statement. */
  schemaCookie: number | undefined;
  /** The number of consecutive transactions that qualified, since the session last moved. */
  streak: number;
  streakNeeded: number;
  /** The journal size that the current transaction needs, or Infinity if it does not qualify. */
  neededBytes: number;
  /** Set while the current transaction is open on the main thread. */
  journal: { readonly steps: ReplayedStep[]; bytes: number } | undefined;
}

/**
 * Decides which steps of interactive transactions run on the main thread, and records them in a journal. An
 * executor takes a transaction over by replaying its journal.
 */
export class InlineTransactions {
  readonly #statements: InlineStatements;
  readonly #states = new WeakMap<Database, State>();
  readonly #streak: typeof STREAK;
  #freeBytes: number;

  /**
   * @param bytesMax the memory for all journals
   * @param isEager see `InlineWorkOptions`
   */
  constructor(statements: InlineStatements, bytesMax: number, isEager = false) {
    this.#statements = statements;
    this.#freeBytes = bytesMax;
    this.#streak = isEager ? { min: 1, max: 1 } : STREAK;
  }

  /**
   * Must be called once for each step. A transaction never returns from an executor.
   * @param sessionCookie the session's schema version, if the session is on the main thread
   * @returns the schema version under which the step may run inline, if there is one
   */
  admit(database: Database, step: TransactionStep, sessionCookie: number | undefined): number | undefined {
    const state = this.#stateOf(database);
    const begins = beginsTransaction(step);
    if (begins) state.neededBytes = 0;
    if (state.neededBytes > JOURNAL_BYTES_MAX) return undefined;
    const bytes = this.#isApproved(database, step, sessionCookie) ? bytesOf(step) : Infinity;
    state.neededBytes += bytes;
    if (state.neededBytes > JOURNAL_BYTES_MAX || bytes > Math.max(0, this.#freeBytes)) return undefined;
    return sessionCookie ?? (begins && state.streak >= state.streakNeeded ? state.schemaCookie : undefined);
  }

  #isApproved(database: Database, step: TransactionStep, sessionCookie: number | undefined): boolean {
    if (step.kind !== "run") return step.kind !== "part";
    const { sql, recorded } = step.statement;
    // A new session is stricter about reserved rowids, so it might not be able to repeat such a step.
    if (recorded !== undefined) return false;
    if (SAVEPOINT_STATEMENT.test(sql)) return true;
    const cookie = this.#statements.schemaCookie(database.id, step.statement);
    if (cookie === undefined) return false;
    this.#stateOf(database).schemaCookie = cookie;
    return cookie === (sessionCookie ?? cookie);
  }

  /** Records a step that finished on the main thread and left its transaction open. */
  record(database: Database, step: TransactionStep, { responses, wallMs }: TransactionResults): void {
    const bytes = bytesOf(step);
    if (bytes === 0) return;
    const journal = this.#stateOf(database).journal ??= { steps: [], bytes: 0 };
    journal.steps.push({ step: detached(step), wallMs, summary: summarize(responses) });
    journal.bytes += bytes;
    this.#freeBytes -= bytes;
  }

  /** Removes and returns the journal of the database's transaction, if it has one. */
  takeJournal(database: Database): readonly ReplayedStep[] | undefined {
    const state = this.#states.get(database);
    if (state?.journal === undefined) return undefined;
    const { steps, bytes } = state.journal;
    state.journal = undefined;
    this.#freeBytes += bytes;
    return steps;
  }

  /** Records the end of a transaction, wherever it ran. */
  ended(database: Database): void {
    const state = this.#stateOf(database);
    state.streak = state.neededBytes > JOURNAL_BYTES_MAX ? 0 : state.streak + 1;
  }

  /** Records that the session moved to the main thread, or that a batch needed an executor. */
  resetStreak(database: Database): void {
    const state = this.#states.get(database);
    if (state !== undefined) state.streak = 0;
  }

  /** Records that the session had to leave the main thread. */
  left(database: Database): void {
    const state = this.#states.get(database);
    if (state === undefined) return;
    const { min, max } = this.#streak;
    state.streakNeeded = state.streak < WORTHWHILE_COUNT ? Math.min(state.streakNeeded * 4, max) : min;
    state.streak = 0;
  }

  #stateOf(database: Database): State {
    let state = this.#states.get(database);
    if (state !== undefined) return state;
    state = {
      schemaCookie: undefined,
      streak: 0,
      streakNeeded: this.#streak.min,
      neededBytes: 0,
      journal: undefined,
    };
    this.#states.set(database, state);
    return state;
  }
}

/** Returns a step's size in the journal. It is 0 for a query or a failed commit, which need no replay. */
function bytesOf(step: TransactionStep): number {
  if (step.kind !== "run") return step.kind === "begin" ? STEP_BYTES : 0;
  if (step.begin === undefined && keywordOf(step.statement.sql) === "SELECT") return 0;
  return STEP_BYTES + statementSize(step.statement);
}

function detached(step: TransactionStep): TransactionStep {
  if (step.kind !== "run") return step;
  const { sql, options, parameters, rowids } = step.statement;
  return { ...step, statement: { sql, options, parameters: copiedParameters(parameters), rowids } };
}
