import { assert } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { andThen, type MaybePromise } from "../../base/async/maybe_promise.ts";
import type { Clock } from "../../base/ports.ts";
import type { SqlPool } from "../../executor/pool/pool.ts";
import type { View } from "../../pages/database.ts";
import type { TransactionOptions, TransactionRunOptions } from "../../service/sql.ts";
import { isDeferredCall } from "../../sql/deferred_call.ts";
import { withoutQueryDefinitions } from "../../sql/definition_digest.ts";
import type { JournalEntry } from "../../sql/journal/journal_entry.ts";
import type { Counters } from "../../sql/journal/recorded.ts";
import { type LockReason, lockReasonOf } from "../../sql/journal/lock_reason.ts";
import { REQUEST_COST } from "../../sql/journal/statement_cost.ts";
import type { EncodedFields, Statement } from "../../sql/values.ts";
import { hashRequest } from "../../sql/writer/request_hash.ts";
import { type Control, parseControl } from "../../sql_text/control.ts";
import { insertOf } from "../../sql_text/insert_statement.ts";
import { SavepointStack } from "../../sql_text/savepoint_stack.ts";
import { COUNTS_CHANGES, keywordOf } from "../../sql_text/statements.ts";
import { type Journal, outcomeOf, withoutFootprint } from "./journal.ts";
import type { RowTurns } from "./row_turns.ts";
import type { RowidReservations } from "./rowid_reservations.ts";

interface RehearsalsDeps extends Pick<TransactionOptions, "client" | "tokenId"> {
  readonly pool: SqlPool;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly rowids: RowidReservations;
  readonly turns: RowTurns;
  /**
   * Returns the transaction's view, after moving it to the latest state if asked to.
   * @throws NodeError if the transaction has ended
   */
  readonly view: (needsLatest: boolean) => View;
}

export interface RehearsalOptions extends TransactionRunOptions {
  readonly deadlineMs: Milliseconds;
  /** Whether the statement must see the latest rows, and take turns for them. With `noWait`, it needs the lock. */
  readonly isLockingRead?: boolean | undefined;
}

/** A statement is rehearsed again if another transaction had its rows or rowids. After this many tries, it may conflict. */
const TRIES_MAX = 4;
/**
 * Repeating earlier statements may cost this share of the work that the transaction would need under the lock. With the
 * rehearsal and the replay, the transaction then stays below three times that work.
 */
const REPEATED_SHARE = 0.75;

/** A statement's result, or the reason why the statement needs the write lock. */
export type Rehearsed = EncodedFields | LockReason;

/** One try of a statement. */
interface Attempt {
  readonly statement: Statement;
  readonly isWrite: boolean;
  readonly needsLatest: boolean;
  /** Starts at 1. */
  readonly count: number;
}

interface Tried {
  readonly fields: EncodedFields;
  readonly view: View;
  readonly wallMs: Milliseconds;
}

/** Runs the statements of one concurrent transaction on its view, and records them in its journal. */
export class Rehearsals {
  readonly #deps: RehearsalsDeps;
  /** The writes that no ROLLBACK TO has undone. */
  readonly #writes: JournalEntry[] = [];
  /** Each savepoint keeps the length that `#writes` had. */
  readonly #savepoints = new SavepointStack<number>();
  #counters: Counters;
  #writeCount = 0;
  #repeatedCost = 0;
  /** The view on which all results in the journal are known to hold. */
  #checkedView: View | undefined;

  /** @param view the view of the transaction's earlier queries, if any */
  constructor(deps: RehearsalsDeps, view: View | undefined) {
    const { changes = 0, lastInsertRowid = 0, totalChanges } = deps.client ?? {};
    this.#deps = deps;
    this.#checkedView = view;
    this.#counters = { changes, lastInsertRowid, totalChanges };
    this.#savepoints.note({ kind: "begin" }, 0);
  }

  /** Whether the journal must be replayed in the writer in order to commit. */
  get hasWritten(): boolean {
    return this.#writeCount > 0;
  }

  /**
   * The journal must have space for the statement.
   * @throws NodeError transaction_conflict on a new view, or an error that running under the lock would not avoid
   */
  run(statement: Statement, options: RehearsalOptions): MaybePromise<Rehearsed> {
    const control = parseControl(statement.sql);
    return control === undefined
      ? this.#start(statement, options)
      : this.#savepoint(statement, control, options);
  }

  #savepoint(statement: Statement, control: Control, { format, rowShape }: RehearsalOptions): Rehearsed {
    if (control.kind !== "savepoint" || /^(?:sqlite_)?walraft/.test(control.name)) return "statement";
    if (this.#savepoints.problemWith(control) !== undefined) return "error";
    const length = this.#savepoints.note(control, this.#writes.length);
    if (control.action === "rollback") {
      assert(length !== undefined && length <= this.#writes.length, "A savepoint outlived its writes");
      this.#writes.length = length;
    }
    this.#deps.journal.add(
      statement,
      { format, rowShape, wallMs: undefined, counters: this.#counters },
      undefined,
    );
    return noResult(format, this.#counters);
  }

  #start(sent: Statement, options: RehearsalOptions): MaybePromise<Rehearsed> {
    const isWrite = options.needsWriter === true && COUNTS_CHANGES.test(keywordOf(sent.sql));
    if (isWrite && this.#writeCount >= LIMITS.rehearsedWritesMax) return "size";
    // Any other INSERT that generates a rowid takes the lock, and gets its reservation there.
    const statement = isWrite && insertOf(sent.sql)?.plain !== undefined
      ? this.#deps.rowids.reserve(sent)
      : sent;
    return this.#try({ statement, isWrite, needsLatest: options.isLockingRead === true, count: 1 }, options);
  }

  #try(attempt: Attempt, options: RehearsalOptions): MaybePromise<Rehearsed> {
    const { pool, clock, journal, client, tokenId } = this.#deps;
    const { deadlineMs, format, rowShape, signal, isLockingRead } = options;
    const { statement: { sql, parameters, rowids }, isWrite } = attempt;
    const view = this.#deps.view(attempt.needsLatest);
    const isNewView = view !== (this.#checkedView ??= view);
    const lockedCost = journal.cost + REQUEST_COST * (journal.entries.length + 1);
    const rehearsal = {
      earlier: isNewView ? journal.entries : this.#writes,
      isNewView,
      isWrite,
      isLockingRead,
      repeatedCostMax: lockedCost * REPEATED_SHARE - this.#repeatedCost,
      counters: this.#counters,
      rowids,
      foreignKeys: client?.foreignKeys !== false,
    };
    const wallMs = clock.wallMs();
    const query = {
      sql,
      options: attempt.statement.options,
      parameters,
      format,
      rowShape,
      wallMs,
      rehearsal,
      isRerun: attempt.count > 1,
    };
    const running = andThen(
      pool.readInTurn(view, query, signal),
      (fields): MaybePromise<EncodedFields | NodeError> =>
        fields ?? outcomeOf(pool.read(view, { ...query, deadlineMs, tokenId, signal, share: "transaction" })),
    );
    return andThen(running, (fields) => {
      if (fields instanceof NodeError) return reasonFor(fields, isNewView);
      this.#checkedView = view;
      this.#repeatedCost += fields.footprint?.repeatedCost ?? 0;
      return this.#takeTurns(attempt, options, { fields, view, wallMs });
    });
  }

  /** Waits for the transactions that have the statement's rows. If any of them commits, the statement runs again. */
  #takeTurns(attempt: Attempt, options: RehearsalOptions, tried: Tried): MaybePromise<Rehearsed> {
    const { rowids, turns } = this.#deps;
    const { statement, count } = attempt;
    const { isLockingRead = false, deadlineMs, timeoutMs, signal } = options;
    const used = rowids.noteResult(statement, tried.fields.outcome, this.#counters.lastInsertRowid);
    // The first inserts into a table race, because none of them knows yet where the table ends.
    if (used === "taken" && count < TRIES_MAX) {
      return this.#try({ ...attempt, statement: rowids.reserve(statement), count: count + 1 }, options);
    }
    const own = used === "taken" ? statement : { ...statement, rowids: used };
    const { keys: rows = [], lockReason } = tried.fields.footprint ?? {};
    // Identical locking reads take turns even if they find no row.
    const keys = isLockingRead ? [hashRequest("execute", [statement]).join(), ...rows] : rows;
    if (isLockingRead && options.noWait === true) {
      if (turns.areTaken(rows)) throw rowsTaken();
      return "statement";
    }
    const waiting = turns.take(keys, deadlineMs - timeoutMs / 2, signal);
    return andThen(waiting, () => {
      if (lockReason !== undefined) return lockReason;
      const isOutdated = (waiting !== undefined && (isLockingRead || signal?.aborted === true)) ||
        turns.haveChanged(keys, tried.view.index);
      return isOutdated && count < TRIES_MAX
        ? this.#try({ ...attempt, needsLatest: true, count: count + 1 }, options)
        : this.#record({ ...attempt, statement: own }, options, tried);
    });
  }

  #record(
    { statement, isWrite }: Attempt,
    { format, rowShape, isLockingRead }: RehearsalOptions,
    { fields, wallMs }: Tried,
  ): Rehearsed {
    const { journal, view } = this.#deps;
    // The transaction may have ended while the statement ran or waited.
    view(false);
    if (!isWrite && isLockingRead !== true) {
      statement = withoutQueryDefinitions(statement);
    }
    const problem = journal.makeSpace(statement, fields.bytes.length, fields.footprint?.cost);
    if (problem !== undefined) return problem;
    const entry = journal.add(statement, { format, rowShape, wallMs, counters: this.#counters }, fields);
    if (isWrite) this.#addWrite(entry, fields.outcome!);
    return withoutFootprint(fields);
  }

  #addWrite(entry: JournalEntry, { changes, lastInsertRowid, totalChanges }: Counters): void {
    this.#writes.push(entry);
    this.#writeCount++;
    this.#counters = { changes, lastInsertRowid, totalChanges };
  }
}

function rowsTaken(): NodeError {
  return new NodeError(
    "timeout",
    "Cannot lock the rows without waiting: another transaction has written or locked them",
  );
}

function reasonFor(error: NodeError, isNewView: boolean): LockReason {
  const isFinal = /^(?:cancelled|timeout|statement_timeout)$/.test(error.code) || isDeferredCall(error) ||
    (isNewView && error.code === "transaction_conflict");
  if (isFinal) throw error;
  return lockReasonOf(error);
}

/** Returns the result of a statement that was recorded without running. */
export function noResult(format: string, counters?: Counters): EncodedFields {
  const { lastInsertRowid = 0, totalChanges } = counters ?? {};
  const outcome = {
    rowCount: 0,
    changes: 0,
    lastInsertRowid,
    ...totalChanges !== undefined && { totalChanges },
  };
  return { format, count: 0, bytes: new Uint8Array(0), outcome };
}
