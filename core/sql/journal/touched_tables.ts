import { RecentMap } from "../../base/collections/recent_map.ts";
import { mayOrderRows } from "../../sql_text/row_order.ts";
import { foldCase, nameOf, tokensOf } from "../../sql_text/sql_tokens.ts";
import { COUNTS_CHANGES, keywordOf } from "../../sql_text/statements.ts";
import { cacheKeyOf, type SqlWithOptions } from "../../sql_text/statement_options.ts";
import { insertOf } from "../../sql_text/insert_statement.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import type { EngineStatement } from "../engine.ts";
import type { SqlSession } from "../sql_session.ts";
import { normalizedText } from "../statistics/normalized_text.ts";
import type { JournalEntry } from "./journal_entry.ts";
import { type Accesses, namesSequences, SchemaPrograms, type WriteOrder } from "./write_order.ts";

/** The tables that a statement opens, directly or through triggers and foreign keys. */
interface Touched {
  readonly order: WriteOrder;
  readonly used: readonly string[];
  readonly written: readonly string[];
  /** The tables in which it does more than look up a unique key. */
  readonly scanned: readonly string[];
  /** The tables for which it may generate a rowid. */
  readonly numbered: readonly string[];
  /** A virtual table runs its own queries, which may read any table. */
  readonly mayReadAll: boolean;
}

interface Schema {
  /** The table of each b-tree, by root page. */
  readonly tables: ReadonlyMap<number, string>;
  readonly virtualTables: ReadonlySet<string>;
  /** The names of all tables and views, in lowercase. */
  readonly names: ReadonlySet<string>;
  readonly programs: SchemaPrograms;
}

const UTF8 = new TextDecoder();
/** The columns of EXPLAIN. */
const Column = { address: 0, opcode: 1, p1: 2, p2: 3 } as const;
const SCANS = /^(?:Next|Prev|Count)$/;
/** The cache holds this many characters of SQL. */
const CACHED_LENGTH_MAX = 256 * 1024;
const ENTRY_LENGTH = 128;

/** Finds out from SQLite's programs which earlier writes a rehearsal must repeat, and which writes depend on order. */
export class TouchedTables {
  readonly #session: SqlSession;
  readonly #touched = new RecentMap<string, Touched>(CACHED_LENGTH_MAX);
  #schema: Schema | undefined;

  constructor(session: SqlSession) {
    this.#session = session;
  }

  /** Must be called after the schema or the foreign key mode has changed. */
  forget(): void {
    this.#touched.clear();
    this.#schema = undefined;
  }

  writesVirtualTable({ facts }: CompiledStatement): boolean {
    const { virtualTables } = this.#loadSchema();
    return facts.changedTables.some((table) => virtualTables.has(table));
  }

  /** Returns the writes that can affect the statement, directly or through another write. */
  neededFor(statement: SqlWithOptions, writes: readonly JournalEntry[]): readonly JournalEntry[] {
    if (writes.length === 0) return writes;
    let { mayReadAll, used: own } = this.#touchedBy(statement);
    const used = new Set(own);
    return writes.toReversed().filter((write) => {
      const touched = this.#touchedBy(write);
      if (!mayReadAll && !touched.written.some((table) => used.has(table))) return false;
      for (const table of touched.used) used.add(table);
      mayReadAll ||= touched.mayReadAll;
      return true;
    }).reverse();
  }

  /**
   * A replay keeps a write's rowids and time, but finds the rows of transactions that got later ones. Returns whether
   * the write could build on such rows, and store the result as if it had come before them.
   */
  dependsOnOrder(statement: SqlWithOptions, usesTime: boolean, earlier: readonly JournalEntry[]): boolean {
    const { scanned, numbered, order } = this.#touchedBy(statement);
    if (order.readsSequences) return true;
    if (overlap(scanned, numbered) || (usesTime && (scanned.length > 0 || order.endsPeriod))) return true;
    if (numbered.length === 0 && order.columns.length === 0) return false;
    return earlier.some((entry) => {
      const { recorded } = entry;
      // A savepoint statement has no result. A query's scan is harmless, because its result is compared.
      const other = recorded.expected && this.#touchedBy(entry);
      if (other === undefined || other.written.length === 0) return false;
      return overlap(other.scanned, numbered) || overlap(other.numbered, order.byRowid) ||
        (recorded.usesTime === true && overlap(other.order.assigned, order.columns));
    });
  }

  /** A quick test of whether `orderOf` could find any dependence. */
  mayOrder(sql: string): boolean {
    const mayStoreTotal = /\bFROM\b/i.test(sql) && insertOf(sql) !== undefined;
    return (mayOrderRows(sql) || mayStoreTotal || namesSequences(sql) ||
      this.#loadSchema().programs.hasOrdering) &&
      COUNTS_CHANGES.test(keywordOf(sql));
  }

  orderOf(statement: SqlWithOptions): WriteOrder {
    return this.#touchedBy(statement).order;
  }

  usedBy(statement: SqlWithOptions): readonly string[] {
    return this.#touchedBy(statement).used;
  }

  writtenBy(statement: SqlWithOptions): readonly string[] {
    return this.#touchedBy(statement).written;
  }

  mayNumber(statement: SqlWithOptions, table: string): boolean {
    return this.#touchedBy(statement).numbered.includes(table);
  }

  #touchedBy(statement: SqlWithOptions): Touched {
    const byShape = (): Touched => this.#cached(this.#shapeOf(statement), () => this.#explain(statement));
    return this.#cached(cacheKeyOf(statement), byShape);
  }

  /**
   * Statements that differ only in their literals open the same tables, with two exceptions: SQLite omits a
   * condition next to a constant true or false, and it accepts a string as a table's name.
   */
  #shapeOf({ sql, options }: SqlWithOptions): string {
    const { names } = this.#loadSchema();
    const literals: string[] = [];
    let position = 0;
    for (const token of tokensOf(sql)) {
      const { text } = token;
      const matters = text.startsWith("'")
        ? names.has(foldCase(nameOf(token)))
        : /^(?:0+|0x0+|false)$/i.test(text);
      if (matters) literals.push(`${position}${text}`);
      position++;
    }
    return cacheKeyOf(explaining({ sql: `${normalizedText(sql, "exact")}\0${literals}`, options }));
  }

  #cached(key: string, find: () => Touched): Touched {
    const known = this.#touched.get(key);
    if (known !== undefined) return known;
    const touched = find();
    const weight = ENTRY_LENGTH + key.length;
    if (weight <= CACHED_LENGTH_MAX) this.#touched.set(key, touched, weight);
    return touched;
  }

  #explain(statement: SqlWithOptions): Touched {
    const { tables, programs } = this.#loadSchema();
    const [used, written] = [new Set<string>(), new Set<string>()];
    const [scanned, numbered] = [new Set<string>(), new Set<string>()];
    const cursors = new Map<number, string | undefined>();
    let mayReadAll = false;
    let foreignKeyCheckEnd = 0;
    const accesses = this.#accessesOf(explaining(statement), (engine) => {
      while (engine.step()) {
        const opcode = UTF8.decode(engine.columnText(Column.opcode));
        const [address, p1, p2] = [Column.address, Column.p1, Column.p2].map((at) =>
          Number(engine.columnInteger(at))
        ) as [number, number, number];
        // Each trigger is a program with its own addresses and cursors.
        if (address === 0) {
          cursors.clear();
          foreignKeyCheckEnd = 0;
        }
        // This instruction skips a search for the children of a new row, which changes nothing.
        if (opcode === "FkIfZero") foreignKeyCheckEnd = p2;
        const current = cursors.get(p1);
        if (current !== undefined && opcode === "NewRowid") numbered.add(current);
        if (current !== undefined && SCANS.test(opcode) && address >= foreignKeyCheckEnd) {
          scanned.add(current);
        }
        mayReadAll ||= opcode === "VOpen";
        const writes = opcode === "OpenWrite" || opcode === "Clear";
        if (!writes && opcode !== "OpenRead" && opcode !== "ReopenIdx") continue;
        const table = tables.get(opcode === "Clear" ? p1 : p2);
        if (table === undefined) continue;
        // An insert uses only its own table's row of this table, which that table already stands for.
        if (table !== "sqlite_sequence") used.add(table);
        if (opcode !== "Clear") cursors.set(p1, table === "sqlite_sequence" ? undefined : table);
        if (writes) written.add(table);
      }
    });
    mayReadAll ||= accesses.reads.some(({ table }) => table === "sqlite_sequence") ||
      /sqlite_sequence/i.test(statement.sql);
    // A statement that changes the sequences affects every later insert.
    const changesSequences = mayReadAll && written.has("sqlite_sequence");
    return {
      order: programs.orderOf(statement, accesses, scanned),
      used: [...used],
      written: [...changesSequences ? tables.values() : written],
      scanned: [...scanned],
      numbered: [...numbered],
      mayReadAll,
    };
  }

  /** Passes a compiled EXPLAIN to `read`, and returns the columns that its statement reads and writes. */
  #accessesOf(explain: SqlWithOptions, read: (engine: EngineStatement) => void): Accesses {
    const { policy } = this.#session;
    const reads: Accesses["reads"][number][] = [];
    policy.onRead = (table, column, inner) => void reads.push({ table, column, inner });
    try {
      return this.#session.use(explain, ({ engine, facts }) => {
        read(engine);
        return { reads, writes: facts.writes };
      });
    } finally {
      policy.onRead = undefined;
    }
  }

  #loadSchema(): Schema {
    if (this.#schema !== undefined) return this.#schema;
    const rows = this.#session.examineCached(
      "SELECT iif(type = 'view', -1, rootpage), tbl_name FROM sqlite_schema WHERE type <> 'trigger'",
      [],
      (row) => [Number(row.columnInteger(0)), UTF8.decode(row.columnText(1))] as const,
    );
    const virtualTables = new Set(rows.filter(([root]) => root === 0).map(([, table]) => table));
    const names = new Set(rows.map(([, table]) => foldCase(table)));
    const tables = new Map(rows.filter(([root]) => root >= 0));
    return this.#schema = { tables, virtualTables, names, programs: new SchemaPrograms(this.#session) };
  }
}

function overlap(a: readonly string[], b: readonly string[]): boolean {
  return a.some((table) => b.includes(table));
}

/** Returns the EXPLAIN of a statement. It keeps MySQL's rules and dqlite's settings, which change the program. */
function explaining({ sql, options }: SqlWithOptions): SqlWithOptions {
  const { hasMysqlRules, dqliteSettings } = options ?? {};
  return { sql: `EXPLAIN ${sql}`, options: { hasMysqlRules, dqliteSettings } };
}
