import type { CompiledStatement } from "../compiled_statement.ts";
import type { RowChange, RowWatcher } from "../engine.ts";
import { isReservedName } from "../policy/statement_policy.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import type { TableChanges } from "../values.ts";
import type { SqlWithOptions } from "../../sql_text/statement_options.ts";
import { KEY_TABLES } from "./key_table.ts";
import { quoteName } from "../../sql_text/quote_name.ts";

const UTF8 = new TextDecoder();
const SCHEMA = "SELECT type || ' ' || name, name, coalesce(sql, '') FROM sqlite_schema";
const SCHEMA_TABLE = "sqlite_schema";
/**
 * Row changes in these tables are ignored. SQLite reports only some schema changes as row changes in
 * sqlite_master, so the dry run compares the schema separately.
 */
const IGNORED_TABLES: ReadonlySet<string> = new Set([
  "sqlite_master",
  ...Object.values(KEY_TABLES).map(({ name }) => name),
]);

type Counts = { [Change in RowChange]: number };

/**
 * Counts the rows that a request changes in each table. The caller is responsible for rolling the changes
 * back.
 */
export class DryRun {
  readonly #session: SqlSession;
  /** Whether this SQLite build can report row changes. */
  readonly #isWatching: boolean;
  readonly #tables = new Map<string, Counts>();
  /** The number of row changes reported so far. */
  #reportedCount = 0;
  /** The SQL of each schema object before the first schema change, keyed by type and name. */
  #schema: ReadonlyMap<string, string> | undefined;

  constructor(session: SqlSession) {
    this.#session = session;
    this.#isWatching = this.#watch(true);
  }

  /** Must be called before the changes are rolled back. */
  beforeEnd(): void {
    if (this.#schema !== undefined) this.#compareSchema(this.#schema);
  }

  /** Must be called when the dry run is over. */
  stop(): void {
    this.#watch(false);
  }

  /**
   * The counts for each table, ordered by the table's first change. Schema changes come last. Undefined if
   * SQLite cannot report changes.
   */
  get changes(): readonly TableChanges[] | undefined {
    if (!this.#isWatching) return undefined;
    const changes = Array.from(this.#tables, ([table, counts]) => ({ table, ...counts }));
    const isSchema = ({ table }: TableChanges) => table === SCHEMA_TABLE;
    return [...changes.filter((each) => !isSchema(each)), ...changes.filter(isSchema)];
  }

  #watch(on: boolean): boolean {
    return this.#session.connection.watchRows(on ? this.#onRow : undefined);
  }

  readonly #onRow: RowWatcher = (change, table, schema) => {
    if (schema === "temp") this.#reportedCount += 1;
    else this.#add(change, table, 1);
  };

  #add(change: RowChange, table: string, count: number): void {
    this.#reportedCount += count;
    let counts = this.#tables.get(table);
    if (counts === undefined) {
      if (IGNORED_TABLES.has(table)) return;
      this.#tables.set(table, counts = { added: 0, changed: 0, removed: 0 });
    }
    counts[change] += count;
  }

  /** Like `SqlSession.use`, but counts the changes. */
  use<T>(statement: SqlWithOptions, work: (compiled: CompiledStatement) => T): T {
    const counted = (compiled: CompiledStatement) => this.#counted(compiled, () => work(compiled));
    // Compile without the row hook, so that a full-table DELETE is as fast as in a real run. If the statement
    // has triggers, recompile it with the hook. A trigger compiled without the hook could empty a table and
    // report no rows.
    this.#watch(false);
    const run = () =>
      this.#session.use(statement, (compiled) => {
        // ALTER COLUMN may copy the table, but it adds and removes no rows.
        this.#watch(compiled.columnChange === undefined);
        return compiled.facts.hasInner ? undefined : { result: counted(compiled) };
      });
    const done = finishing(run, () => this.#watch(true));
    if (done !== undefined) return done.result;
    this.#session.forgetStatements();
    return this.#session.use(statement, counted);
  }

  /** Restores the counts if the statement fails, because a procedure may catch the error and continue. */
  #counted<T>({ facts }: CompiledStatement, work: () => T): T {
    const before = Array.from(this.#tables, ([table, counts]) => [table, { ...counts }] as const);
    const tables = facts.changedTables.filter((table) => !table.startsWith("sqlite_"));
    try {
      return facts.changesSchema ? this.#countDropped(tables, work) : this.#countEmptied(tables, work);
    } catch (error) {
      this.#tables.clear();
      for (const [table, counts] of before) this.#tables.set(table, counts);
      throw error;
    }
  }

  /**
   * Counts the rows of a table that SQLite empties in one step. SQLite does not report those rows
   * individually, but does add them to its change count.
   */
  #countEmptied<T>([table, ...others]: readonly string[], work: () => T): T {
    const { connection } = this.#session;
    const reportedBefore = this.#reportedCount;
    const totalBefore = Number(connection.totalChanges());
    const result = work();
    const changes = Number(connection.totalChanges()) - totalBefore;
    const wasEmptied = others.length === 0 && this.#reportedCount === reportedBefore && changes > 0;
    if (table !== undefined && wasEmptied) this.#add("removed", table, changes);
    return result;
  }

  /** Counts the rows of dropped tables. Counting them takes about as long as dropping them. */
  #countDropped<T>(tables: readonly string[], work: () => T): T {
    const schema = this.#readSchema();
    this.#schema ??= schema;
    const removed = (name: string): number => this.#tables.get(name)?.removed ?? 0;
    const isThere = (name: string, then: ReadonlyMap<string, string>) => then.has(`table ${name}`);
    const counted = [...new Set(tables)].filter((name) => isThere(name, schema)).map((name) => {
      const count = `SELECT count(*) FROM main.${quoteName(name)}`;
      const [rows = 0] = this.#session.examine(count, [], (row) => Number(row.columnInteger(0)));
      return { name, rows, removedBefore: removed(name) };
    });
    const result = work();
    const after = counted.length === 0 ? schema : this.#readSchema();
    for (const { name, rows, removedBefore } of counted) {
      // Subtract the rows that were already reported. If foreign keys reference the table, SQLite deletes and
      // reports each row before dropping the table.
      const left = rows - (removed(name) - removedBefore);
      if (!isThere(name, after) && left > 0) this.#add("removed", name, left);
    }
    return result;
  }

  #readSchema(): ReadonlyMap<string, string> {
    const text = (bytes: Uint8Array) => UTF8.decode(bytes);
    const rows = this.#session.examine(
      SCHEMA,
      [],
      (row) => [text(row.columnText(0)), text(row.columnText(1)), text(row.columnText(2))] as const,
    );
    return new Map(rows.filter(([, name]) => !isReservedName(name)).map(([key, , sql]) => [key, sql]));
  }

  #compareSchema(before: ReadonlyMap<string, string>): void {
    const after = this.#readSchema();
    for (const [key, sql] of after) {
      if (!before.has(key)) this.#add("added", SCHEMA_TABLE, 1);
      else if (before.get(key) !== sql) this.#add("changed", SCHEMA_TABLE, 1);
    }
    for (const key of before.keys()) if (!after.has(key)) this.#add("removed", SCHEMA_TABLE, 1);
  }
}
