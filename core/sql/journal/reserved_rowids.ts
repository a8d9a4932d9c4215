import { RecentMap } from "../../base/collections/recent_map.ts";
import { type PlainInsert, plainInsertOf } from "../../sql_text/plain_insert.ts";
import { foldCase, nameOf } from "../../sql_text/sql_tokens.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import type { SqlSession } from "../sql_session.ts";
import type { SqlValue, Statement } from "../values.ts";
import { quoted } from "../writer/stored_table.ts";
import { replayConflict } from "./journal_entry.ts";

const FUNCTION = "walraft_rowid";
const ROWID_NAME = /^(?:rowid|oid|_rowid_)$/;
/** Above this, sums of rowids are no longer exact, so SQLite chooses them. */
export const RESERVED_ROWID_MAX = 2 ** 52;
const REWRITTEN_MAX = 256;
const UTF8 = new TextDecoder();

interface Table {
  /** As written in the schema. */
  readonly name: string;
  /** The columns that an INSERT without a column list fills, in lowercase. */
  readonly columns: readonly string[];
  /** The INTEGER PRIMARY KEY, if there is one. */
  readonly key: string | undefined;
  readonly isAutoincrement: boolean;
}

/**
 * For some AUTOINCREMENT tables, the largest rowid that a row may have had without a reservation from `series`. That row
 * may have been deleted since, so its rowid must not be used again. For any other table or series, every rowid up to the
 * table's sequence counts as such.
 */
export type UnreservedRowids =
  readonly (Pick<Table, "name" | "key"> & { readonly series: number; readonly largest: number })[];

interface Rewritten {
  readonly sql: string;
  readonly table: Table;
  readonly rowCount: number;
}

/** Rewrites a plain INSERT so that its rows get the rowids that the leader reserved (`Statement.rowids`). */
export class ReservedRowids {
  readonly #session: SqlSession;
  readonly #isWriter: boolean;
  readonly #tables = new Map<string, Table | undefined>();
  readonly #rewritten = new RecentMap<string, Rewritten | null>(REWRITTEN_MAX);
  /** See `UnreservedRowids`. */
  readonly #unreserved = new Map<string, UnreservedRowids[number]>();
  #current: Rewritten | undefined;
  #first: number | undefined;

  constructor(session: SqlSession, place: "writer" | "view") {
    this.#session = session;
    this.#isWriter = place === "writer";
  }

  forgetSchema(): void {
    this.#tables.clear();
    this.#rewritten.clear();
    this.#unreserved.clear();
  }

  /** The leader passes this from one writer session to the next, so that moving a session causes no conflicts. */
  get unreserved(): UnreservedRowids | undefined {
    return this.#unreserved.size === 0 ? undefined : [...this.#unreserved.values()];
  }

  /** Must be called before a new session's first statement. */
  continueFrom(unreserved: UnreservedRowids): void {
    for (const table of unreserved) this.#unreserved.set(table.name, table);
  }

  /**
   * Returns the SQL to run in place of the statement's. It must run before the next call.
   * @throws NodeError transaction_conflict if exact rowids are no longer available
   */
  apply({ sql, rowids }: Statement): string {
    // A temporary table may hide the table that `#describe` finds.
    if (rowids === undefined || this.#session.policy.usesTemporary) return sql;
    let rewritten = this.#rewritten.get(sql);
    if (rewritten === undefined) this.#rewritten.set(sql, rewritten = this.#rewrite(sql) ?? null);
    if (rewritten === null) return sql;
    const { table, rowCount } = rewritten;
    const first = rowids.isExact ? rowids.first : Math.max(rowids.first, this.#largest(table) + 1);
    if (first > RESERVED_ROWID_MAX) return sql;
    if (this.#isWriter) {
      if (table.isAutoincrement && this.#unreserved.get(table.name)?.series !== rowids.series) {
        this.#unreserved.set(table.name, {
          name: table.name,
          key: table.key,
          series: rowids.series,
          largest: this.#sequence(table),
        });
      }
      if (rowids.isExact && !this.#areAvailable(table, first, rowCount)) throw replayConflict();
    }
    this.#current = first === rowids.first ? rewritten : undefined;
    this.#startAt(first);
    return rewritten.sql;
  }

  /** The writer must call this before each statement, so that unreserved rowids are noticed. */
  note({ sql, facts }: CompiledStatement): void {
    if (this.#unreserved.size === 0) return;
    for (const { event, table, column, trigger } of facts.writes) {
      const { key } = this.#unreserved.get(table) ?? {};
      const setsRowid = event === "INSERT" || foldCase(column) === key || ROWID_NAME.test(foldCase(column));
      const isReserved = event === "INSERT" && trigger === "" && sql === this.#current?.sql;
      if (setsRowid && !isReserved) this.#unreserved.delete(table);
    }
  }

  #areAvailable(table: Table, first: number, count: number): boolean {
    if (first <= (this.#unreserved.get(table.name)?.largest ?? -Infinity)) return false;
    // With a conflict clause, a rowid that is in use would skip the row or overwrite another one.
    const sql = `SELECT count(*) FROM main.${quoted(table.name)} WHERE _rowid_ BETWEEN ? AND ?`;
    return this.#integer(sql, [first, first + count - 1]) === 0;
  }

  #largest(table: Table): number {
    const largest = this.#integer(`SELECT max(_rowid_) FROM main.${quoted(table.name)}`, []);
    return table.isAutoincrement ? Math.max(largest, this.#sequence(table)) : largest;
  }

  #sequence({ name }: Table): number {
    return this.#integer("SELECT max(seq) FROM sqlite_sequence WHERE name = ?", [name]);
  }

  #integer(sql: string, parameters: readonly (string | number)[]): number {
    return Number(this.#session.internal(sql, parameters, (row) => row.columnInteger(0)));
  }

  #startAt(first: number): void {
    if (this.#first === undefined) {
      const run = ([row]: readonly SqlValue[]): bigint => BigInt(this.#first! + Number(row));
      const rowid = { isDeterministic: false, argumentCount: 1, run };
      this.#session.connection.addFunction(FUNCTION, rowid, () => false);
    }
    this.#first = first;
  }

  #rewrite(sql: string): Rewritten | undefined {
    const insert = plainInsertOf(sql);
    if (insert === undefined) return undefined;
    // Compile the client's own text first, so that errors refer to it.
    const writes = this.#session.use(sql, ({ facts }) => facts.writes);
    if (!this.#tables.has(insert.table)) this.#tables.set(insert.table, this.#describe(insert.table));
    const table = this.#tables.get(insert.table);
    if (table === undefined) return undefined;
    // A trigger's row would take the rowid of the statement's next row.
    if (writes.some((each) => each.event === "INSERT" && each.trigger !== "" && each.table === table.name)) {
      return undefined;
    }
    const edited = withRowids(sql, insert, table);
    return edited === undefined ? undefined : { sql: edited, table, rowCount: insert.rowCount };
  }

  /** Returns undefined if the table has no rowids, or if its triggers could tell that they were reserved. */
  #describe(lowercase: string): Table | undefined {
    const texts = (sql: string): string[] =>
      this.#session.examine(sql, [lowercase], (row) => UTF8.decode(row.columnText(0)));
    const [name] = texts(
      "SELECT name FROM pragma_table_list(?) WHERE schema = 'main' AND type = 'table' AND NOT wr",
    );
    if (name === undefined) return undefined;
    if (texts("SELECT name FROM pragma_table_xinfo(?)").some((each) => ROWID_NAME.test(foldCase(each)))) {
      return undefined;
    }
    const [key] = texts(`SELECT name FROM pragma_table_info(?1)
      WHERE pk AND NOT EXISTS (SELECT 1 FROM pragma_index_list(?1) WHERE origin = 'pk')`).map(foldCase);
    const definitions = (type: string): string[] =>
      texts(`SELECT sql FROM sqlite_schema WHERE type = '${type}' AND tbl_name = ? COLLATE NOCASE`);
    if (definitions("trigger").some((sql) => seesRowidBeforeInsert(sql, key))) return undefined;
    return {
      name,
      key,
      columns: texts("SELECT name FROM pragma_table_info(?)").map(foldCase),
      isAutoincrement: definitions("table").some((sql) => /\bAUTOINCREMENT\b/i.test(sql)),
    };
  }
}

/** A BEFORE INSERT trigger sees -1 for a rowid that SQLite chooses. This test errs toward true. */
function seesRowidBeforeInsert(trigger: string, key = "rowid"): boolean {
  const sql = foldCase(trigger);
  if (!/\binsert\s+on\b/.test(sql) || /\bafter\s+insert\s+on\b/.test(sql)) return false;
  const names = Array.from(sql.matchAll(/\bnew\W*?\.\s*["'`[]?(\w+)/g), ([, name]) => name!);
  return names.some((name) => key.startsWith(name) || ROWID_NAME.test(name));
}

/** Returns the SQL for a row's rowid. It has no side effect, because a BEFORE INSERT trigger evaluates it twice. */
function rowidOf(row: number): string {
  return `${FUNCTION}(${row})`;
}

/** Returns undefined if the statement specifies a rowid. */
function withRowids(sql: string, { columns, values, rows }: PlainInsert, table: Table): string | undefined {
  if (rows.length === 0) {
    return `${sql.slice(0, values.start)}(_rowid_) VALUES (${rowidOf(0)})${sql.slice(values.end)}`;
  }
  const names = columns?.items.map(([name]) => foldCase(nameOf(name!))) ?? table.columns;
  if (names.some((name) => ROWID_NAME.test(name))) return undefined;
  const keyAt = table.key === undefined ? -1 : names.indexOf(table.key);
  const edits: { start: number; end: number; text: string }[] = [];
  const add = (at: number, text: string): void => void edits.push({ start: at, end: at, text });
  if (keyAt < 0 && columns !== undefined) add(columns.end, ", _rowid_");
  else if (keyAt < 0) add(values.start, `(${names.map(quoted).join(", ")}, _rowid_) `);
  for (const [row, { items, end }] of rows.entries()) {
    const [value, more] = items[keyAt] ?? [];
    if (value === undefined) add(end, `, ${rowidOf(row)}`);
    else if (more === undefined && foldCase(value.text) === "null") {
      edits.push({ ...value, text: rowidOf(row) });
    } else return undefined;
  }
  return edits.reduceRight((text, edit) => text.slice(0, edit.start) + edit.text + text.slice(edit.end), sql);
}
