import { assert } from "../../base/assert.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import { insertOf } from "../../sql_text/insert_statement.ts";
import { foldCase } from "../../sql_text/sql_tokens.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { isDeferredCall } from "../deferred_call.ts";
import { bindParameters } from "../parameters.ts";
import { rowsOf } from "../query_rows.ts";
import { type ResponseTarget, writeRows } from "../results/result_encoder.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import type { EncodedFields, Statement } from "../values.ts";
import { dependsOnData, type JournalEntry, replay } from "./journal_entry.ts";
import type { Counters, Footprint, Recorded } from "./recorded.ts";
import { needsLock } from "./lock_reason.ts";
import { ReservedRowids } from "./reserved_rowids.ts";
import { RowKeys } from "./row_keys.ts";
import { withCost } from "./statement_cost.ts";
import { TouchedTables } from "./touched_tables.ts";

/** Makes a query job run on top of a transaction's earlier writes, and lets it write. */
export interface Rehearsal extends Pick<Statement, "rowids"> {
  /** Whether the transaction will record the statement as a write. */
  readonly isWrite: boolean;
  readonly counters: Counters;
  readonly foreignKeys: boolean;
  /** The writes that are in effect, or the whole journal if `isNewView` is set. */
  readonly earlier: readonly JournalEntry[];
  /** Whether the transaction has moved to a newer view, on which all of its results must still hold. */
  readonly isNewView: boolean;
  /** Whether the statement is a locking read, which has keys as a write does. */
  readonly isLockingRead?: boolean | undefined;
  /** The most work that repeating `earlier` may cost. The default is no limit. */
  readonly repeatedCostMax?: number | undefined;
}

interface Measured extends Footprint {
  readonly fields: EncodedFields;
  readonly usesTime: boolean;
}

/** A rehearsal keeps its changed pages in memory, so it is stopped when the session has grown by this much. */
const GROWTH_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Runs a statement on a view as if a transaction's earlier writes had happened, and then undoes everything. Its
 * connection is writable, but no change ever leaves SQLite's cache.
 */
export class Rehearser {
  readonly #session: SqlSession;
  readonly #targetOf: (recorded: Recorded) => ResponseTarget;
  readonly #tables: TouchedTables;
  readonly #rowids: ReservedRowids;
  readonly #keys: RowKeys;
  readonly #clock: Clock;
  #isSetUp = false;
  #hasForeignKeys = true;
  #memoryBytesMax = Infinity;
  #untilMs: Milliseconds = Infinity;
  #wasTooMuch = false;

  constructor(session: SqlSession, clock: Clock, targetOf: (recorded: Recorded) => ResponseTarget) {
    this.#clock = clock;
    this.#keys = new RowKeys(session);
    this.#session = session;
    this.#targetOf = targetOf;
    this.#tables = new TouchedTables(session);
    this.#rowids = new ReservedRowids(session, "view");
  }

  /** Whether the running rehearsal must stop. */
  isTooMuch(nowMs: Milliseconds): boolean {
    return this.#wasTooMuch = nowMs > this.#untilMs ||
      this.#session.connection.memoryBytes > this.#memoryBytesMax;
  }

  forgetSchema(): void {
    this.#tables.forget();
    this.#rowids.forgetSchema();
    this.#keys.forgetSchema();
  }

  /**
   * @throws NodeError transaction_conflict if an earlier result has changed, or `needsLock`
   * @throws SqliteError
   */
  run(entry: JournalEntry, rehearsal: Rehearsal): EncodedFields {
    const { earlier, foreignKeys, isNewView, isWrite, repeatedCostMax = Infinity } = rehearsal;
    const session = this.#session;
    const { connection } = session;
    this.#setUp(foreignKeys);
    this.#memoryBytesMax = connection.memoryBytes + GROWTH_BYTES_MAX;
    this.#wasTooMuch = false;
    this.#rowids.beginTransaction();
    let hasWritten = false;
    const run = (each: JournalEntry): EncodedFields =>
      this.#run(each, (compiled) => {
        assert(!connection.isAutocommit(), "A rehearsal runs outside a transaction, so it cannot be undone");
        hasWritten ||= !compiled.isReadOnly || compiled.facts.savepoint !== undefined;
        if (each === entry) this.#requireReplayable(compiled, isWrite);
      });
    const rehearse = (): EncodedFields => {
      const needed = isNewView ? earlier : this.#orLock(() => this.#tables.neededFor(entry, earlier));
      const repeatedCost = needed.reduce((sum, { recorded }) => sum + (recorded.cost ?? 0), 0);
      if (repeatedCost > repeatedCostMax) throw needsLock("size");
      if (connection.isAutocommit()) session.internal("BEGIN");
      for (const each of needed) {
        session.policy.inTransaction(() => replay(each, () => this.#rowids.asReserved(run(each))));
      }
      const fields = this.#runOwn(entry, rehearsal, () => run(entry));
      return { ...fields, footprint: { ...fields.footprint, repeatedCost } };
    };
    return finishing(rehearse, () => {
      this.#memoryBytesMax = this.#untilMs = Infinity;
      if (hasWritten && connection.failure === undefined && !connection.isAutocommit()) {
        session.internal("ROLLBACK");
      }
    });
  }

  /** Runs the rehearsal's own statement, and finds out what it needed. */
  #runOwn(
    entry: JournalEntry,
    rehearsal: Rehearsal,
    run: () => EncodedFields,
  ): EncodedFields & { footprint: Footprint } {
    const [session, { sql }, keys] = [this.#session, entry, new Set<string>()];
    const { connection } = session;
    const measure = (): Measured => {
      this.#untilMs = this.#clock.nowMs() + LIMITS.journalMsMax;
      session.volatileInput = undefined;
      // The authorizer does not report the functions in a column's default value.
      connection.resetRandom();
      const before = Number(connection.totalChanges());
      const [fields, cost] = withCost(session, this.#clock, run);
      const isRandom = connection.resetRandom() || session.wasRandom;
      const isLarge = Number(connection.totalChanges()) - before > LIMITS.rehearsedRowsMax;
      const lockReason = isRandom ? "random" : isLarge ? "size" : undefined;
      return { fields, cost, usesTime: session.volatileInput !== undefined, lockReason };
    };
    if (rehearsal.isLockingRead === true && !rehearsal.isWrite) {
      this.#untilMs = this.#clock.nowMs() + LIMITS.journalMsMax;
      this.#orLock(() => this.#keys.ofQuery(entry, this.#tables.usedBy(entry), keys));
    }
    return session.meter.measure(sql, () => {
      const { fields, ...footprint } = this.#orLock(
        rehearsal.isWrite ? () => this.#write(entry, rehearsal.earlier, keys, measure) : measure,
      );
      return { ...fields, footprint: { ...footprint, keys: [...keys] } };
    });
  }

  /** A write that needs the lock still reports its keys, so that it does not overtake the transactions that have them. */
  #write(
    entry: JournalEntry,
    earlier: readonly JournalEntry[],
    keys: Set<string>,
    measure: () => Measured,
  ): Measured {
    const [source, written] = [this.#rowids.sourceOf(entry), this.#tables.writtenBy(entry)];
    const insert = insertOf(entry.sql);
    const target = insert && written.find((table) => foldCase(table) === insert.table);
    const measured = this.#keys.ofWrite(
      written,
      source === "reservation" ? undefined : target,
      keys,
      measure,
    );
    if (measured.lockReason !== undefined) return measured;
    const needsOrder = this.#tables.dependsOnOrder(entry, measured.usesTime, earlier) ||
      (source === undefined && this.#tookNextRowid(entry, target, measured.fields));
    return needsOrder ? { ...measured, lockReason: "statement" } : measured;
  }

  /** Every other transaction's insert would take the same rowid, so all but one of them would conflict. */
  #tookNextRowid(entry: Statement, table: string | undefined, { outcome }: EncodedFields): boolean {
    return table !== undefined && Number(outcome?.changes) > 0 && this.#tables.mayNumber(entry, table) &&
      Number(outcome?.lastInsertRowid) === this.#rowids.largestRowid(table);
  }

  #setUp(foreignKeys: boolean): void {
    const session = this.#session;
    if (foreignKeys !== this.#hasForeignKeys) {
      session.setForeignKeys(this.#hasForeignKeys = foreignKeys);
      session.forgetStatements();
      this.forgetSchema();
    }
    if (this.#isSetUp) return;
    if (!session.connection.isAutocommit()) session.internal("COMMIT");
    session.internal("PRAGMA journal_mode = MEMORY");
    session.internal("PRAGMA cache_spill = OFF");
    this.#keys.watch();
    this.#isSetUp = true;
  }

  /** A failed statement is run again under the lock, where SQLite decides what the failure leaves behind. */
  #orLock<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      if (this.#session.connection.failure !== undefined) throw error;
      if (this.#session.isStopped && this.#wasTooMuch) throw needsLock("size");
      throw dependsOnData(error) && !isDeferredCall(error) ? needsLock("error") : error;
    }
  }

  #requireReplayable(compiled: CompiledStatement, isWrite: boolean): void {
    const { isReadOnly, countsChanges, changesStatistics, facts } = compiled;
    if (facts.isPragma || changesStatistics || !(isWrite ? countsChanges : isReadOnly)) {
      throw needsLock("statement");
    }
    if (!isReadOnly && this.#tables.writesVirtualTable(compiled)) throw needsLock("virtual_table");
  }

  #run(entry: JournalEntry, check: (compiled: CompiledStatement) => void): EncodedFields {
    const { recorded } = entry;
    this.#session.wallMs = recorded.wallMs;
    return this.#session.use(this.#rowids.apply(entry), (compiled) => {
      check(compiled);
      bindParameters(compiled.engine, entry.parameters);
      const target = this.#targetOf(recorded);
      return recorded.counters === undefined
        ? rowsOf(compiled, target)
        : this.#step(compiled, recorded.counters, target);
    });
  }

  /** Returns the same result as the writer does in an interactive transaction. */
  #step(
    compiled: CompiledStatement,
    before: Counters,
    { writer, limits, format }: ResponseTarget,
  ): EncodedFields {
    const { connection } = this.#session;
    connection.setLastInsertRowid(before.lastInsertRowid);
    connection.setChanges(before.changes);
    connection.setTotalChanges(before.totalChanges ?? 0);
    const totalBefore = Number(connection.totalChanges());
    const { engine, returnsRows } = compiled;
    const hasRow = engine.step();
    const rowCount = returnsRows ? writeRows(writer, engine, hasRow, compiled.columns(), limits) : 0;
    const added = Number(connection.totalChanges()) - totalBefore;
    const [changes, lastInsertRowid] = [added > 0 ? connection.changes() : 0, connection.lastInsertRowid()];
    writer.outcome(changes, lastInsertRowid);
    const total = before.totalChanges !== undefined && { totalChanges: before.totalChanges + added };
    return { format, ...writer.take(), outcome: { rowCount, changes, lastInsertRowid, ...total } };
  }
}
