import { assert } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { andThen, type MaybePromise } from "../../base/async/maybe_promise.ts";
import type { Clock } from "../../base/ports.ts";
import type { SqlPool } from "../../executor/pool/pool.ts";
import type { View } from "../../pages/database.ts";
import type { TransactionOptions, TransactionRunOptions } from "../../service/sql.ts";
import type { JournalEntry } from "../../sql/journal/journal_entry.ts";
import type { Counters } from "../../sql/journal/recorded.ts";
import { type LockReason, lockReasonOf } from "../../sql/journal/lock_reason.ts";
import type { EncodedFields, Statement } from "../../sql/values.ts";
import { type Control, parseControl } from "../../sql_text/control.ts";
import { SavepointStack } from "../../sql_text/savepoint_stack.ts";
import { COUNTS_CHANGES, keywordOf } from "../../sql_text/statements.ts";
import { type Journal, outcomeOf } from "./journal.ts";
import type { RowidReservations } from "./rowid_reservations.ts";

interface RehearsalsDeps extends Pick<TransactionOptions, "client" | "tokenId"> {
  readonly pool: SqlPool;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly rowids: RowidReservations;
}

export interface RehearsalOptions extends TransactionRunOptions {
  readonly view: View;
  readonly deadlineMs: Milliseconds;
}

/** A statement's result, or the reason why the statement needs the write lock. */
export type Rehearsed = EncodedFields | LockReason;

/** Runs the statements of one concurrent transaction on its view, and records them in its journal. */
export class Rehearsals {
  readonly #deps: RehearsalsDeps;
  /** The writes that no ROLLBACK TO has undone. */
  readonly #writes: JournalEntry[] = [];
  /** Each savepoint keeps the length that `#writes` had. */
  readonly #savepoints = new SavepointStack<number>();
  #counters: Counters;
  #writeCount = 0;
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
      ? this.#rehearse(statement, options, true)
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

  #rehearse(sent: Statement, options: RehearsalOptions, isFirstTry: boolean): MaybePromise<Rehearsed> {
    const { pool, clock, journal, rowids, client, tokenId } = this.#deps;
    const { view, deadlineMs, format, rowShape, signal } = options;
    const isNewView = view !== (this.#checkedView ??= view);
    const isWrite = options.needsWriter === true && COUNTS_CHANGES.test(keywordOf(sent.sql));
    if (isWrite && this.#writeCount >= LIMITS.rehearsedWritesMax) return "size";
    const statement = isWrite ? rowids.reserve(sent) : sent;
    const [counters, wallMs] = [this.#counters, clock.wallMs()];
    const rehearsal = {
      earlier: isNewView ? journal.entries : this.#writes,
      isNewView,
      isWrite,
      counters,
      rowids: statement.rowids,
      foreignKeys: client?.foreignKeys !== false,
    };
    const query = { sql: sent.sql, parameters: sent.parameters, format, rowShape, wallMs, rehearsal };
    const running =
      (signal?.aborted === true ? undefined : pool.readInline(view.database, query, view.index)) ??
        outcomeOf(pool.read(view, { ...query, deadlineMs, tokenId, signal }));
    return andThen(running, (fields) => {
      if (fields instanceof NodeError) return reasonFor(fields, isNewView);
      this.#checkedView = view;
      const { outcome } = fields;
      const used = rowids.noteResult(statement, outcome, counters.lastInsertRowid);
      // The first inserts into a table race, because none of them knows yet where the table ends.
      if (used === "taken" && isFirstTry) return this.#rehearse(sent, options, false);
      const problem = journal.makeSpace(sent, fields.bytes.length);
      if (problem !== undefined) return problem;
      const recorded = { format, rowShape, wallMs, counters };
      const entry = journal.add({ ...statement, ...used !== "taken" && { rowids: used } }, recorded, fields);
      if (isWrite) this.#addWrite(entry, outcome!);
      return fields;
    });
  }

  #addWrite(entry: JournalEntry, { changes, lastInsertRowid, totalChanges }: Counters): void {
    this.#writes.push(entry);
    this.#writeCount++;
    this.#counters = { changes, lastInsertRowid, totalChanges };
  }
}

function reasonFor(error: NodeError, isNewView: boolean): LockReason {
  const isFinal = /^(?:cancelled|timeout|statement_timeout)$/.test(error.code) ||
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
