/** Finds out how a write depends on the order of generated rowids and times. When in doubt, it does. */
import { insertOf } from "../../sql_text/insert_statement.ts";
import { GIVEN_ROWS, TRANSLATED_ROWS } from "../../sql_text/mysql_triggers.ts";
import { boundedNamesOf, ordersRows, summarizes, timeColumnsOf } from "../../sql_text/row_order.ts";
import { foldCase } from "../../sql_text/sql_tokens.ts";
import type { SqlWithOptions } from "../../sql_text/statement_options.ts";
import type { RowAccess } from "../policy/statement_policy.ts";
import type { SqlSession } from "../sql_session.ts";
import { ROWID_ALIAS, ROWID_NAME } from "./rowid_rewriter.ts";

/** A column is named `table.column`, and `table.` stands for any column. */
export interface WriteOrder {
  /** The columns that the write reads in a scan, if it also sorts or compares for more than equality. */
  readonly columns: readonly string[];
  /** The tables whose rowids are among those columns, and the table whose total an insert stores in it. */
  readonly byRowid: readonly string[];
  /** The tables that the statement, which may be a query, scans for rowids below some value. */
  readonly belowRowid: readonly string[];
  /** The columns that it stores values in. */
  readonly assigned: readonly string[];
  /** Whether it sets a column to the current time, and either archives the old value or requires that to be NULL. */
  readonly endsPeriod: boolean;
  /** Whether it reads `sqlite_sequence`, where another transaction can have stored a later rowid. */
  readonly readsSequences: boolean;
}

/** What the authorizer reported for a statement and its triggers. */
export interface Accesses {
  /** `inner` is the trigger, view or common table expression that reads the column, or "". */
  readonly reads: readonly { readonly table: string; readonly column: string; readonly inner: string }[];
  readonly writes: readonly RowAccess[];
}

interface Program {
  readonly isTrigger: boolean;
  readonly orders: boolean;
  readonly sql: string;
}

const UTF8 = new TextDecoder();
const SEQUENCES = /\bsqlite_sequence\b/i;

/** Whether the client's own SQL names `sqlite_sequence`. The MySQL translator also does so, in order to number rows. */
export function namesSequences(sql: string): boolean {
  return SEQUENCES.test(sql) && !sql.includes(GIVEN_ROWS);
}

/** The triggers and views of one version of the schema. */
export class SchemaPrograms {
  readonly #session: SqlSession;
  readonly #programs: ReadonlyMap<string, Program>;
  readonly hasOrdering: boolean;

  constructor(session: SqlSession) {
    this.#session = session;
    this.#programs = new Map(
      session.examineCached(
        "SELECT name, sql, type = 'trigger' FROM sqlite_schema WHERE type IN ('trigger', 'view')",
        [],
        (row) => {
          const sql = UTF8.decode(row.columnText(1));
          const program = { sql, orders: ordersRows(sql), isTrigger: row.columnInteger(2) === 1 };
          return [UTF8.decode(row.columnText(0)), program] as const;
        },
      ),
    );
    this.hasOrdering = this.#programs.values().some(({ orders, sql }) => orders || namesSequences(sql));
  }

  /** @param scanned the tables in which the statement does more than look up a unique key */
  orderOf(statement: SqlWithOptions, accesses: Accesses, scanned: ReadonlySet<string>): WriteOrder {
    const { writes } = accesses;
    const reads = writes.length === 0 || scanned.size === 0
      ? []
      : this.#orderedReads(statement, accesses, scanned);
    const byRowid = [...scanned].filter((name) => {
      const own = reads.filter(({ table }) => table === name);
      const key = own.length === 0 ? undefined : this.#keyOf(name);
      return own.some(({ column }) => column === "ROWID" || column === key) ||
        this.#storesTotal(statement.sql, accesses, name);
    });
    return {
      columns: [...new Set(reads.flatMap(({ table, column }) => [`${table}.${column}`, `${table}.`]))],
      byRowid,
      belowRowid: this.#belowRowid(statement.sql, scanned),
      assigned: writes.flatMap(({ event, table, column }) =>
        event === "DELETE" ? [] : [`${table}.${column}`]
      ),
      endsPeriod: this.#endsPeriod(statement.sql, accesses),
      readsSequences: accesses.reads.some(({ table, inner }) =>
        table === "sqlite_sequence" &&
        ((inner !== "" && inner !== TRANSLATED_ROWS) || namesSequences(statement.sql))
      ),
    };
  }

  /** An insert that skips reserved rowids must not store a total that omits the rows with those rowids. */
  #storesTotal(sql: string, { reads }: Accesses, table: string): boolean {
    const insert = insertOf(sql);
    if (insert?.table !== foldCase(table) || insert.plain !== undefined) return false;
    const inner = new Set(reads.flatMap((read) => read.table === table ? [read.inner] : []));
    const names = new Set(
      [table, ...inner].filter((name) => name !== "" && !name.startsWith("walraft_")).map(foldCase),
    );
    const views = [...inner].flatMap((name) => this.#programs.get(name) ?? []).filter((each) =>
      !each.isTrigger
    );
    return [{ sql }, ...views].some((each) => summarizes(each.sql, names));
  }

  #belowRowid(sql: string, scanned: ReadonlySet<string>): readonly string[] {
    const names = scanned.size === 0 ? [] : boundedNamesOf(sql);
    return [...scanned].filter((table) =>
      names.some((name) => ROWID_NAME.test(name) || name === foldCase(this.#keyOf(table) ?? "rowid"))
    );
  }

  #orderedReads(
    { sql, options }: SqlWithOptions,
    { reads }: Accesses,
    scanned: ReadonlySet<string>,
  ): Accesses["reads"] {
    if (!ordersRows(sql) && !reads.some(({ inner }) => this.#programs.get(inner)?.orders)) return [];
    // The MySQL translator may read a table's end and its sequence, but only in order to number the new rows.
    // It puts the client's own expressions in a common table expression with another name.
    const isNumbering = options?.hasMysqlRules && reads.some(({ table }) => table === "sqlite_sequence");
    const numbered = isNumbering ? insertOf(sql)?.table : undefined;
    return reads.filter(({ table, inner }) => {
      const program = this.#programs.get(inner);
      const isTranslator = foldCase(table) === numbered && (inner === "" || inner === TRANSLATED_ROWS);
      return scanned.has(table) && !isTranslator && (program?.isTrigger !== true || program.orders);
    });
  }

  #endsPeriod(sql: string, { reads, writes }: Accesses): boolean {
    const archivers = new Set(
      writes.flatMap(({ event, trigger }) => event === "INSERT" && trigger !== "" ? [trigger] : []),
    );
    const updates = writes.filter(({ event }) => event === "UPDATE");
    return [...Map.groupBy(updates, ({ trigger }) => trigger)].some(([trigger, own]) => {
      const { stamped, nullTested } = timeColumnsOf(this.#programs.get(trigger)?.sql ?? sql);
      return own.some(({ table, column }) =>
        stamped.has(foldCase(column)) &&
        (nullTested.has(foldCase(column)) ||
          reads.some((read) => read.table === table && read.column === column && archivers.has(read.inner)))
      );
    });
  }

  #keyOf(table: string): string | undefined {
    return this.#session.examineCached(ROWID_ALIAS, [table], (row) => UTF8.decode(row.columnText(0)))[0];
  }
}
