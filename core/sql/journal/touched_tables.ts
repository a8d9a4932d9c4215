import { RecentMap } from "../../base/collections/recent_map.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { explaining } from "../policy/inline_program.ts";
import type { SqlSession } from "../sql_session.ts";
import { normalizedText } from "../statistics/normalized_text.ts";
import type { JournalEntry } from "./journal_entry.ts";

/** The tables that a statement opens, directly or through triggers and foreign keys. */
interface Touched {
  readonly used: readonly string[];
  readonly written: readonly string[];
  /** A virtual table runs its own queries, which may read any table. */
  readonly mayReadAll: boolean;
}

interface Schema {
  /** The table of each b-tree, by root page. */
  readonly tables: ReadonlyMap<number, string>;
  readonly virtualTables: ReadonlySet<string>;
}

const UTF8 = new TextDecoder();
/** The columns of EXPLAIN. */
const Column = { opcode: 1, p1: 2, p2: 3 } as const;
/** The cache holds this many characters of SQL. */
const CACHED_LENGTH_MAX = 256 * 1024;
const ENTRY_LENGTH = 128;

/** Finds the earlier writes that a rehearsal must repeat. A mistake here can cause a conflict, but no wrong commit. */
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
  neededFor(sql: string, writes: readonly JournalEntry[]): readonly JournalEntry[] {
    if (writes.length === 0) return writes;
    let { mayReadAll, used: own } = this.#touchedBy(sql);
    const used = new Set(own);
    return writes.toReversed().filter((write) => {
      const touched = this.#touchedBy(write.sql);
      if (!mayReadAll && !touched.written.some((table) => used.has(table))) return false;
      for (const table of touched.used) used.add(table);
      mayReadAll ||= touched.mayReadAll;
      return true;
    }).reverse();
  }

  #touchedBy(sql: string): Touched {
    // Statements that differ only in their literals open the same tables.
    return this.#cached(
      sql,
      () => this.#cached(explaining(sql, normalizedText(sql, "exact")), () => this.#explain(sql)),
    );
  }

  #cached(key: string, find: () => Touched): Touched {
    const known = this.#touched.get(key);
    if (known !== undefined) return known;
    const touched = find();
    const weight = ENTRY_LENGTH + key.length;
    if (weight <= CACHED_LENGTH_MAX) this.#touched.set(key, touched, weight);
    return touched;
  }

  #explain(sql: string): Touched {
    const { tables } = this.#loadSchema();
    const [used, written] = [new Set<string>(), new Set<string>()];
    let mayReadAll = false;
    this.#session.use(explaining(sql), ({ engine }) => {
      while (engine.step()) {
        const opcode = UTF8.decode(engine.columnText(Column.opcode));
        mayReadAll ||= opcode === "VOpen";
        const writes = opcode === "OpenWrite" || opcode === "Clear";
        if (!writes && opcode !== "OpenRead" && opcode !== "ReopenIdx") continue;
        const table = tables.get(Number(engine.columnInteger(opcode === "Clear" ? Column.p1 : Column.p2)));
        if (table === undefined) continue;
        // An insert uses only its own table's row of this table, which that table already stands for.
        if (table === "sqlite_sequence") mayReadAll ||= /sqlite_sequence/i.test(sql);
        else used.add(table);
        if (writes) written.add(table);
      }
    });
    // A statement that changes the sequences affects every later insert.
    const changesSequences = mayReadAll && written.has("sqlite_sequence");
    return { used: [...used], written: [...changesSequences ? tables.values() : written], mayReadAll };
  }

  #loadSchema(): Schema {
    if (this.#schema !== undefined) return this.#schema;
    const rows = this.#session.examineAgain(
      "SELECT rootpage, tbl_name FROM sqlite_schema WHERE type IN ('table', 'index')",
      [],
      (row) => [Number(row.columnInteger(0)), UTF8.decode(row.columnText(1))] as const,
    );
    const virtualTables = new Set(rows.filter(([root]) => root === 0).map(([, table]) => table));
    return this.#schema = { tables: new Map(rows), virtualTables };
  }
}
