import { NodeError } from "../base/errors.ts";
import {
  type CounterReads,
  counterReadsIn,
  evaluatesExpressions,
  unsetCounter,
} from "../sql_text/counter_reads.ts";
import { quoteName } from "../sql_text/quote_name.ts";
import type { CompiledStatement } from "./compiled_statement.ts";
import type { SqlSession } from "./sql_session.ts";
import { textQueryIn } from "./text_query.ts";
import type { StatementOutcome } from "./values.ts";

const VIEWS = "SELECT sql FROM main.sqlite_schema WHERE type = 'view' AND name = ?1 COLLATE NOCASE";
const ALL_VIEWS = `${VIEWS} UNION ALL ${VIEWS.replace("main.", "temp.")}`;
/** MySQL's SHOW statements use this condition to require that a table exists. It reads no row. */
const EXISTENCE_CHECK = / AND \(SELECT 1 FROM (?:main|temp)\."(?:[^"]|"")*" LIMIT 0\) IS NULL/;
const HAS_ROWIDS = "SELECT '' FROM pragma_table_list(?) WHERE type <> 'view' AND NOT wr";

/**
 * Rejects a statement that would read `last_insert_rowid()` or `changes()` before its request or transaction has set
 * them. A client without a connection would expect the values of its previous request, but receive 0. Triggers are exempt.
 */
export class KnownCounters {
  readonly #session: SqlSession;
  readonly #reads = new WeakMap<CompiledStatement, CounterReads>();
  #hasRowid = true;
  #hasChanges = true;
  #hasTriedInsert = false;
  /** Whether the client's connection may have values that this reader lacks. Only a query's own text is checked for that. */
  #rejectsViews = false;
  /** The table of the latest INSERT that changed rows. It may have stored the rowid 0. */
  #insertedInto: string | undefined;

  constructor(session: SqlSession) {
    this.#session = session;
  }

  /** Starts a request or transaction. The arguments are true for the counters that the client's connection supplies. */
  begin(hasRowid: boolean, hasChanges: boolean): void {
    this.#hasRowid = hasRowid;
    this.#hasChanges = hasChanges;
    this.#hasTriedInsert = false;
    this.#insertedInto = undefined;
  }

  /** Starts a request on a reader, whose counters are always 0. */
  beginQuery(hasConnection: boolean): void {
    this.begin(hasConnection, hasConnection);
    this.#rejectsViews = hasConnection;
  }

  /** @throws NodeError */
  beforeStatement(compiled: CompiledStatement): void {
    if (this.#rejectsViews) this.#requireNoView(compiled);
    if (this.#mayReadUnset(compiled)) {
      const { rowid, changes } = this.#readsOf(compiled);
      // A built-in procedure sets the counters without a statement of the client.
      if (changes && !this.#hasChanges && this.#session.connection.clientChanges() === 0) {
        throw unsetCounter("changes");
      }
      // After INSERT OR IGNORE, a statement can test `changes()` before it uses the rowid.
      if (rowid && !(changes && this.#hasTriedInsert)) this.#requireRowid();
    }
    this.#hasChanges ||= compiled.countsChanges;
  }

  /** @throws NodeError, in which case the caller must undo the statement */
  afterStatement(
    compiled: CompiledStatement,
    { changes, lastInsertRowid, rowCount }: StatementOutcome,
  ): void {
    this.#hasRowid ||= lastInsertRowid !== 0;
    if (this.#hasRowid) return;
    const [write] = compiled.facts.writes;
    // A query lists the internal writes of each virtual table that it is the first to open.
    if (write?.event === "INSERT" && !compiled.isReadOnly) {
      this.#hasTriedInsert = true;
      if (changes > 0) this.#insertedInto = write.table;
    }
    if (rowCount > 0 && this.#mayReadUnset(compiled) && this.#readsOf(compiled).returnedRowid) {
      this.#requireRowid();
    }
  }

  #mayReadUnset({ facts }: CompiledStatement): boolean {
    return facts.counterCallers.length > 0 && !(this.#hasRowid && this.#hasChanges);
  }

  #requireNoView({ facts, sql }: CompiledStatement): void {
    const view = facts.counterCallers.find((name) => this.#definitionsOf(name).length > 0);
    if (view === undefined || !evaluatesExpressions(sql) || EXISTENCE_CHECK.test(sql)) return;
    throw new NodeError(
      "statement_refused",
      `Cannot run the query: the view ${view} calls last_insert_rowid(), changes() or total_changes(), and does not ` +
        "have this connection's values; call the function in the query itself",
    );
  }

  #requireRowid(): void {
    this.#hasRowid ||= this.#session.connection.lastInsertRowid() !== 0 || this.#hasStoredZero();
    if (!this.#hasRowid) throw unsetCounter("rowid");
  }

  #hasStoredZero(): boolean {
    const [table, query] = [this.#insertedInto, textQueryIn(this.#session)];
    return table !== undefined && query(HAS_ROWIDS, [table]).length > 0 &&
      query(`SELECT '' FROM ${quoteName(table)} WHERE _rowid_ = 0`, []).length > 0;
  }

  #readsOf(compiled: CompiledStatement): CounterReads {
    const known = this.#reads.get(compiled);
    if (known !== undefined) return known;
    const views = compiled.facts.counterCallers.flatMap((name) => this.#definitionsOf(name));
    // The statement comes last, so that its RETURNING clause does not include the views.
    const reads = counterReadsIn(
      evaluatesExpressions(compiled.sql) ? [...views, compiled.sql].join("\n") : "",
    );
    this.#reads.set(compiled, reads);
    return reads;
  }

  /** Returns nothing if the caller is a trigger, a common table expression or the statement itself. */
  #definitionsOf(caller: string): string[] {
    if (caller === "") return [];
    return textQueryIn(this.#session)(this.#session.policy.usesTemporary ? ALL_VIEWS : VIEWS, [caller])
      .flat();
  }
}
