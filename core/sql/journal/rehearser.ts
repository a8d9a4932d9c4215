import { assert } from "../../base/assert.ts";
import { LIMITS } from "../../base/limits.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { bindParameters } from "../parameters.ts";
import { rowsOf } from "../query_rows.ts";
import { type ResponseTarget, writeRows } from "../results/result_encoder.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import type { EncodedFields, Statement } from "../values.ts";
import { dependsOnData, type JournalEntry, replay } from "./journal_entry.ts";
import type { Counters, Recorded } from "./recorded.ts";
import { needsLock } from "./lock_reason.ts";
import { ReservedRowids } from "./reserved_rowids.ts";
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
  #isSetUp = false;
  #hasForeignKeys = true;
  #memoryBytesMax = Infinity;

  constructor(session: SqlSession, targetOf: (recorded: Recorded) => ResponseTarget) {
    this.#session = session;
    this.#targetOf = targetOf;
    this.#tables = new TouchedTables(session);
    this.#rowids = new ReservedRowids(session, "view");
  }

  /** Whether the running rehearsal must stop. */
  get isTooLarge(): boolean {
    return this.#session.connection.memoryBytes > this.#memoryBytesMax;
  }

  forgetSchema(): void {
    this.#tables.forget();
    this.#rowids.forgetSchema();
  }

  /**
   * @throws NodeError transaction_conflict if an earlier result has changed, or `needsLock`
   * @throws SqliteError
   */
  run(entry: JournalEntry, { earlier, foreignKeys, isNewView, isWrite }: Rehearsal): EncodedFields {
    const session = this.#session;
    const { connection } = session;
    this.#setUp(foreignKeys);
    this.#memoryBytesMax = connection.memoryBytes + GROWTH_BYTES_MAX;
    let hasWritten = false;
    const run = (each: JournalEntry): EncodedFields =>
      this.#run(each, (compiled) => {
        assert(!connection.isAutocommit(), "A rehearsal runs outside a transaction, so it cannot be undone");
        hasWritten ||= !compiled.isReadOnly || compiled.facts.savepoint !== undefined;
        if (each === entry) this.#requireReplayable(compiled, isWrite);
      });
    const rehearse = (): EncodedFields => {
      const needed = isNewView ? earlier : this.#orLock(() => this.#tables.neededFor(entry.sql, earlier));
      if (connection.isAutocommit()) session.internal("BEGIN");
      for (const each of needed) session.policy.inTransaction(() => replay(each, () => run(each)));
      const runOwn = (): EncodedFields => this.#withinLimits(() => run(entry));
      return session.meter.measure(
        entry.sql,
        () => this.#orLock(isWrite ? () => this.#inAnyOrder(entry.sql, earlier, runOwn) : runOwn),
      );
    };
    return finishing(rehearse, () => {
      this.#memoryBytesMax = Infinity;
      if (hasWritten && connection.failure === undefined && !connection.isAutocommit()) {
        session.internal("ROLLBACK");
      }
    });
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
    this.#isSetUp = true;
  }

  /** A failed statement is run again under the lock, where SQLite decides what the failure leaves behind. */
  #orLock<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      if (this.#session.connection.failure !== undefined) throw error;
      if (this.#session.isStopped && this.isTooLarge) throw needsLock("size");
      throw dependsOnData(error) ? needsLock("error") : error;
    }
  }

  #requireReplayable(compiled: CompiledStatement, isWrite: boolean): void {
    const { isReadOnly, countsChanges, changesStatistics, facts } = compiled;
    if (facts.isPragma || changesStatistics || !(isWrite ? countsChanges : isReadOnly)) {
      throw needsLock("statement");
    }
    if (facts.volatileFunction !== undefined) throw needsLock("random");
    if (!isReadOnly && this.#tables.writesVirtualTable(compiled)) throw needsLock("virtual_table");
  }

  /**
   * A replay keeps a write's rowids and time, but finds the rows of transactions that got later ones. It would build
   * on those rows, and store the result as if it had come before them. A write that could do so needs the lock.
   */
  #inAnyOrder(sql: string, earlier: readonly JournalEntry[], run: () => EncodedFields): EncodedFields {
    this.#session.volatileInput = undefined;
    const fields = run();
    const usedTime = this.#session.volatileInput !== undefined;
    if (this.#tables.numbersScannedTable(sql, earlier) || (usedTime && this.#tables.scans(sql))) {
      throw needsLock("statement");
    }
    return fields;
  }

  #withinLimits(run: () => EncodedFields): EncodedFields {
    const { connection } = this.#session;
    // The authorizer does not report the functions in a column's default value.
    connection.resetRandom();
    const before = Number(connection.totalChanges());
    const fields = run();
    if (connection.resetRandom()) throw needsLock("random");
    if (Number(connection.totalChanges()) - before > LIMITS.rehearsedRowsMax) throw needsLock("size");
    return fields;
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
