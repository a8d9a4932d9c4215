import { NodeError } from "../../base/errors.ts";
import { insertOf } from "../../sql_text/insert_statement.ts";
import { highestBoundOf, mayBoundNames } from "../../sql_text/row_order.ts";
import { keywordOf } from "../../sql_text/statements.ts";
import { ResultCode, SqliteError } from "../engine.ts";
import type { SqlSession } from "../sql_session.ts";
import type { SqlParameter, Statement } from "../values.ts";
import { type JournalEntry, SQLITE_BUSY_SNAPSHOT } from "./journal_entry.ts";
import type { ReservedRowids } from "./reserved_rowids.ts";
import type { RowidTable } from "./rowid_rewriter.ts";
import { TouchedTables } from "./touched_tables.ts";
import { namesSequences, type WriteOrder } from "./write_order.ts";

/**
 * Concurrent transactions commit rowids and times out of order. A write that reads rows by that order takes the write
 * lock, where this class makes sure that its own transaction's rows are the latest, and remain so.
 *
 * A replay compares the result of a query, but that does not reveal a row that a query with a later rowid has missed.
 * A query for the rows below some rowid, which may be its transaction's own, therefore conflicts if that one is late.
 */
export class OrderedWrites {
  readonly #rowids: ReservedRowids;
  readonly #tables: TouchedTables;
  /** The tables for which the transaction had reservations, by name. */
  readonly #numbered = new Map<string, RowidTable>();
  /** The tables in which another transaction has committed a later rowid than this one's, with its first such rowid. */
  readonly #lateRowids = new Map<string, number>();
  /** The columns that may have later times than this transaction stored. See `WriteOrder`. */
  readonly #lateTimes = new Set<string>();
  /** A table whose sequence is beyond this transaction's rowids, even if the later rows have been deleted. */
  #lateSequence: string | undefined;
  /** Whether the transaction may have computed its next rowids from `sqlite_sequence`, and so must skip none. */
  predictsRowids = false;

  constructor(session: SqlSession, rowids: ReservedRowids) {
    this.#rowids = rowids;
    this.#tables = new TouchedTables(session);
  }

  forgetSchema(): void {
    this.#tables.forget();
  }

  beginTransaction(): void {
    this.#lateSequence = undefined;
    this.predictsRowids = false;
    if (this.#numbered.size > 0) this.#numbered.clear();
    if (this.#lateRowids.size > 0) this.#lateRowids.clear();
    if (this.#lateTimes.size > 0) this.#lateTimes.clear();
  }

  /** Whether a commit must call `beforeReplay` for these entries. */
  needsChecks(entries: readonly JournalEntry[]): boolean {
    const first = entries.findIndex(({ rowids }) => rowids !== undefined);
    return first >= 0 && entries.some(({ sql }, at) => at > first && mayQueryBelow(sql));
  }

  /**
   * Must be called before an entry is replayed in a transaction that then continues under the lock.
   * @throws NodeError transaction_conflict, after which the transaction must be rolled back
   */
  beforeReplay(entry: JournalEntry): void {
    this.#checkQuery(entry);
    const table = this.#rowids.sourceOf(entry) === "reservation" ? this.#rowids.tableOf(entry) : undefined;
    let isLate = entry.recorded.isLate === true;
    if (table !== undefined && entry.rowids!.isExact) {
      this.#numbered.set(table.name, table);
      const next = entry.rowids!.first + insertOf(entry.sql)!.rowCount;
      if (this.#rowids.sequence(table) >= next) this.#lateSequence = table.name;
      // An insert gets its time together with its rowids, so these show whether a later time has committed.
      isLate = this.#rowids.largestRowid(table.name) >= next;
      if (isLate && !this.#lateRowids.has(table.name)) this.#lateRowids.set(table.name, entry.rowids!.first);
    }
    if (!isLate || entry.recorded.usesTime !== true) return;
    for (const name of this.#tables.orderOf(entry).assigned) this.#lateTimes.add(name);
  }

  /**
   * Must be called before any statement that was not rehearsed.
   * @throws NodeError transaction_conflict, after which the transaction must be rolled back
   */
  beforeStatement(statement: Statement): void {
    this.predictsRowids ||= namesSequences(statement.sql);
    const own = this.#rowids.tableOf(statement);
    if (own !== undefined) this.#numbered.set(own.name, own);
    if (this.#numbered.size === 0 && this.#lateTimes.size === 0) return;
    this.#checkQuery(statement);
    const order = this.#tables.mayOrder(statement.sql) ? this.#orderOf(statement) : undefined;
    const { columns = [], byRowid = [], readsSequences } = order ?? {};
    if (readsSequences && this.#lateSequence !== undefined) throw overtaken(this.#lateSequence);
    const late = byRowid.find((name) => this.#lateRowids.has(name)) ??
      columns.find((name) => this.#lateTimes.has(name))?.replace(/\.[^.]*$/, "");
    if (late !== undefined) throw overtaken(late);
    for (const table of byRowid.flatMap((name) => this.#numbered.get(name) ?? [])) {
      // A row that commits later with an earlier rowid would seem to have been skipped.
      this.#rowids.closeGaps(table, table === own ? statement : { ...statement, rowids: undefined });
    }
  }

  #checkQuery(statement: Statement): void {
    const { sql, parameters } = statement;
    if (this.#lateRowids.size === 0 || !mayQueryBelow(sql)) return;
    const bound = highestBoundOf(sql, Object.values(parameters).map(numberOf));
    // A query for the latest earlier row can stop one short of its own, as in `id <= 41`.
    const late = this.#orderOf(statement)?.belowRowid.find((name) =>
      bound + 1 >= (this.#lateRowids.get(name) ?? NaN)
    );
    if (late !== undefined) throw overtaken(late);
  }

  #orderOf(statement: Statement): WriteOrder | undefined {
    try {
      return this.#tables.orderOf(statement);
    } catch (error) {
      // The statement fails in the same way, with an error that refers to its own text.
      if (error instanceof SqliteError && error.primaryCode === ResultCode.error) {
        return undefined;
      }
      throw error;
    }
  }
}

function mayQueryBelow(sql: string): boolean {
  return mayBoundNames(sql) && /^(?:SELECT|WITH)$/.test(keywordOf(sql));
}

function numberOf(value: SqlParameter): number {
  if (value instanceof Uint8Array) return NaN;
  return Number(typeof value === "object" && value !== null ? value.real : value);
}

function overtaken(table: string): NodeError {
  return new NodeError(
    "transaction_conflict",
    `Transaction rolled back: the statement depends on the order of the rows in ${table}, and another transaction ` +
      "has committed later IDs or times; retry the whole transaction, or use BEGIN IMMEDIATE to take the write lock first",
    { sqlite_code: SQLITE_BUSY_SNAPSHOT },
  );
}
