import { insertOf } from "../../sql_text/insert_statement.ts";
import { foldCase } from "../../sql_text/sql_tokens.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import type { EncodedFields, SqlValue, Statement } from "../values.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import { replayConflict } from "./journal_entry.ts";
import { ROWID_FUNCTION, ROWID_NAME, RowidRewriter, type RowidTable } from "./rowid_rewriter.ts";

/** Above this, sums of rowids are no longer exact, so SQLite chooses them. */
export const RESERVED_ROWID_MAX = 2 ** 52;
/** Matches the conflict clause, but not the function. */
const REPLACE = /\bREPLACE\b(?!\s*\()/i;

/** The rowids of one table that a reservation from `series` can no longer get, even if no row has them. */
interface Unreserved extends Pick<RowidTable, "name" | "key" | "isAutoincrement"> {
  readonly series: number;
  /** All rowids up to this one. */
  largest: number;
  /** Whether a row may have taken a reserved rowid. After a deletion, only the table's sequence would show that. */
  hasUnreserved: boolean;
}

/** For any other table or series, every rowid up to an AUTOINCREMENT table's sequence is unavailable. */
export type UnreservedRowids = readonly Readonly<Unreserved>[];

/** The reservation of an INSERT that could not be rewritten. Raising the table's sequence makes it start at `first`. */
interface Skipping {
  readonly table: RowidTable;
  readonly first: number;
  readonly rowCount: number;
}

/** Gives an INSERT the rowids that the leader reserved (`Statement.rowids`). */
export class ReservedRowids {
  readonly #session: SqlSession;
  readonly #isWriter: boolean;
  readonly #rewriter: RowidRewriter;
  readonly #unreserved = new Map<string, Unreserved>();
  /** Whether a table or trigger has a REPLACE clause. */
  #schemaReplaces: boolean | undefined;
  /** The latest statement, if it got the rowids that were reserved for it. */
  #reservedSql: string | undefined;
  /** Set until the latest statement runs. */
  #skipping: Skipping | undefined;
  /** The last rowid that the latest reservation got in place of its own. */
  #substitute: { readonly used: number; readonly reserved: number } | undefined;
  #first: number | undefined;

  constructor(session: SqlSession, place: "writer" | "view") {
    this.#session = session;
    this.#isWriter = place === "writer";
    this.#rewriter = new RowidRewriter(session);
  }

  forgetSchema(): void {
    this.#rewriter.forgetSchema();
    this.#schemaReplaces = undefined;
  }

  beginTransaction(): void {
    this.#substitute = undefined;
  }

  /** Must be called after a change of tables that `note` has not seen. */
  forgetTables(): void {
    this.#unreserved.clear();
  }

  /** The leader passes this from one writer session to the next, so that moving a session causes no conflicts. */
  get unreserved(): UnreservedRowids | undefined {
    return this.#unreserved.size === 0
      ? undefined
      : Array.from(this.#unreserved.values(), (each) => ({ ...each }));
  }

  /** Must be called before a new session's first statement. */
  continueFrom(unreserved: UnreservedRowids): void {
    for (const table of unreserved) this.#unreserved.set(table.name, { ...table });
  }

  /** Returns the table that the statement has a reservation for. */
  tableOf({ sql, rowids }: Statement): RowidTable | undefined {
    // A temporary table may hide the permanent one.
    const insert = rowids === undefined || this.#session.policy.usesTemporary ? undefined : insertOf(sql);
    return insert && this.#rewriter.table(insert.table);
  }

  /** Returns how an INSERT gets its rowids. SQLite chooses them if this is undefined. */
  sourceOf(statement: Statement): "reservation" | "client" | undefined {
    if (statement.rowids !== undefined && this.#rewriter.rewrite(statement) !== undefined) {
      return "reservation";
    }
    return this.#rewriter.givesRowids(statement) ? "client" : undefined;
  }

  /**
   * Returns the statement to run in place of the given one. It must run before the next call.
   * @throws NodeError transaction_conflict if exact rowids are no longer available
   */
  apply(statement: Statement): Statement {
    const { sql, rowids } = statement;
    this.#reservedSql = this.#skipping = undefined;
    const table = this.tableOf(statement);
    if (table === undefined || rowids === undefined || rowids.first > RESERVED_ROWID_MAX) return statement;
    if (this.#isWriter) this.#track(table, rowids.series);
    const rewritten = this.#rewriter.rewrite(statement);
    if (rewritten === undefined) {
      const canSkip = this.#isWriter && statement.recorded === undefined && table.isAutoincrement;
      if (canSkip && !this.#rewriter.givesRowids(statement)) {
        this.#skipping = { table, first: rowids.first, rowCount: insertOf(sql)!.rowCount };
        this.#reservedSql = sql;
      }
      return statement;
    }
    const first = this.#firstFor(statement, table, rowids);
    if (first > RESERVED_ROWID_MAX) return statement;
    if (first === rowids.first) this.#reservedSql = rewritten;
    this.#startAt(first);
    return { ...statement, sql: rewritten };
  }

  #firstFor(
    { sql, options }: Statement,
    table: RowidTable,
    { first, isExact }: NonNullable<Statement["rowids"]>,
  ): number {
    const free = (): number => Math.max(this.largestRowid(table.name), this.sequence(table)) + 1;
    this.#substitute = undefined;
    if (!isExact) return Math.max(first, free());
    // A MySQL client receives no rowid unless the table has a column for it.
    const isHidden = table.key === undefined && options?.hasMysqlRules === true;
    const { rowCount } = insertOf(sql)!;
    if (!(this.#isWriter || isHidden) || this.#areAvailable(table, first, rowCount)) return first;
    if (!isHidden) throw replayConflict();
    const other = free();
    this.#substitute = { used: other + rowCount - 1, reserved: first + rowCount - 1 };
    return other;
  }

  /** Returns a replayed statement's result as if hidden rowids had not changed. */
  asReserved(fields: EncodedFields): EncodedFields {
    const [{ outcome }, substitute] = [fields, this.#substitute];
    if (substitute === undefined || outcome?.lastInsertRowid !== substitute.used) return fields;
    return { ...fields, outcome: { ...outcome, lastInsertRowid: substitute.reserved } };
  }

  /** Whether `step` may change the sequence before the latest statement runs. */
  get needsTransaction(): boolean {
    return this.#skipping !== undefined;
  }

  /** Runs a statement in the writer. An INSERT that could not be rewritten skips the rowids that others have reserved. */
  step<T>(compiled: CompiledStatement, run: () => T): T {
    const skipping = this.#skipping;
    if (skipping === undefined || compiled.sql !== this.#reservedSql) return run();
    const { table, first } = skipping;
    this.#skipping = undefined;
    const sequence = this.sequence(table);
    if (sequence >= first - 1) return this.#watching(compiled, skipping, run);
    this.#setSequence(table.name, first - 1);
    const result = this.#watching(compiled, skipping, run);
    if (this.sequence(table) < first) {
      this.#setSequence(table.name, Math.max(sequence, this.largestRowid(table.name)));
    }
    return result;
  }

  /** Notices if the statement gives a row any other rowid than the reserved ones. */
  #watching<T>({ sql, facts }: CompiledStatement, { table, first, rowCount }: Skipping, run: () => T): T {
    const { connection } = this.#session;
    let hasUnreserved = !connection.watchRows((change, name, _schema, { rowid }) => {
      hasUnreserved ||= change === "added" && name === table.name &&
        (rowid < first || rowid >= first + rowCount);
    });
    return finishing(run, () => {
      connection.watchRows(undefined);
      const known = hasUnreserved ? this.#unreserved.get(table.name) : undefined;
      if (known === undefined) return;
      known.hasUnreserved = true;
      // The statement or its triggers may already have deleted the row.
      if (facts.hasInner || this.#mayReplace(sql)) this.#unreserved.delete(table.name);
    });
  }

  #setSequence(table: string, sequence: number): void {
    const { connection } = this.#session;
    const [changes, lastInsertRowid] = [connection.clientChanges(), connection.lastInsertRowid()];
    this.#session.internal(
      "REPLACE INTO sqlite_sequence (rowid, name, seq) VALUES ((SELECT rowid FROM sqlite_sequence WHERE name = ?1), ?1, ?2)",
      [table, sequence],
    );
    connection.setLastInsertRowid(lastInsertRowid);
    connection.setChanges(changes);
  }

  /** Makes the rowids below the table's largest one unavailable, as well as those below the given reservation. */
  closeGaps(table: RowidTable, { rowids }: Statement): void {
    if (rowids !== undefined) this.#track(table, rowids.series);
    const known = this.#unreserved.get(table.name);
    if (known === undefined) return;
    known.largest = Math.max(known.largest, this.largestRowid(table.name), (rowids?.first ?? 0) - 1);
  }

  /** The writer must call this before each statement, so that it notices rowids that were used and deleted. */
  note({ sql, facts }: CompiledStatement): void {
    if (this.#unreserved.size === 0) return;
    if (facts.changesSchema) { for (const table of facts.changedTables) this.#unreserved.delete(table); }
    for (const { event, table, column, trigger } of facts.writes) {
      const known = this.#unreserved.get(table);
      if (known?.isAutoincrement !== true) continue;
      const movesRow = event === "UPDATE" &&
        (foldCase(column) === known.key || ROWID_NAME.test(foldCase(column)));
      const isReserved = trigger === "" && sql === this.#reservedSql;
      known.hasUnreserved ||= movesRow || (event === "INSERT" && !isReserved);
    }
    for (const { event, table } of facts.writes) {
      const known = this.#unreserved.get(table);
      if (known?.hasUnreserved !== true) continue;
      if (event === "DELETE" || this.#mayReplace(sql)) this.#unreserved.delete(table);
    }
  }

  #mayReplace(sql: string): boolean {
    this.#schemaReplaces ??= this.#session.examineCached(
      "SELECT sql FROM sqlite_schema WHERE sql LIKE '%REPLACE%'",
      [],
      (row) => REPLACE.test(new TextDecoder().decode(row.columnText(0))),
    ).includes(true);
    return this.#schemaReplaces || REPLACE.test(sql);
  }

  #track(table: RowidTable, series: number): void {
    const { name, key, isAutoincrement } = table;
    if (this.#unreserved.get(name)?.series === series) return;
    const largest = this.sequence(table);
    this.#unreserved.set(name, { name, key, isAutoincrement, series, largest, hasUnreserved: false });
  }

  #areAvailable(table: RowidTable, first: number, count: number): boolean {
    if (first <= (this.#unreserved.get(table.name)?.largest ?? -Infinity)) return false;
    // With a conflict clause, a rowid that is in use would skip the row or overwrite another one.
    const sql = `SELECT count(*) FROM main.${quoteName(table.name)} WHERE _rowid_ BETWEEN ? AND ?`;
    return this.#integer(sql, [first, first + count - 1]) === 0;
  }

  largestRowid(table: string): number {
    return this.#integer(`SELECT max(_rowid_) FROM main.${quoteName(table)}`, []);
  }

  sequence({ name, isAutoincrement }: RowidTable): number {
    return isAutoincrement ? this.#integer("SELECT max(seq) FROM sqlite_sequence WHERE name = ?", [name]) : 0;
  }

  #integer(sql: string, parameters: readonly (string | number)[]): number {
    return Number(this.#session.internal(sql, parameters, (row) => row.columnInteger(0)));
  }

  #startAt(first: number): void {
    if (this.#first === undefined) {
      const run = ([row]: readonly SqlValue[]): bigint => BigInt(this.#first! + Number(row));
      const rowid = { isDeterministic: false, place: "executor", argumentCount: 1, run } as const;
      this.#session.connection.addFunction(ROWID_FUNCTION, rowid, () => false);
    }
    this.#first = first;
  }
}
