import type { CompiledStatement } from "../compiled_statement.ts";
import type { RowChange } from "../engine.ts";
import { isReservedName } from "../policy/statement_policy.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import type { TableChanges } from "../values.ts";
import { KEY_TABLES } from "./key_table.ts";
import { quoted } from "./stored_table.ts";

const UTF8 = new TextDecoder();
const SCHEMA = "SELECT type || ' ' || name, name, coalesce(sql, '') FROM sqlite_schema";
const SCHEMA_TABLE = "sqlite_schema";
/** Changes of the schema are compared: SQLite tells of some only, and calls the table by its old name. */
const PASSED_OVER: ReadonlySet<string> = new Set([
  "sqlite_master",
  ...Object.values(KEY_TABLES).map(({ name }) => name),
]);

type Counts = { [Change in RowChange]: number };

/** Counts the rows that a request changes, by table, while it runs. Whoever runs it takes all of them back. */
export class DryRun {
  readonly #session: SqlSession;
  /** SQLite can tell. */
  readonly #isWatching: boolean;
  readonly #tables = new Map<string, Counts>();
  /** Rows told of so far. */
  #reportedCount = 0;
  /** Texts by type and name, as they were before the first change of the schema. */
  #schema: ReadonlyMap<string, string> | undefined;

  constructor(session: SqlSession) {
    this.#session = session;
    this.#isWatching = this.#watch(true);
  }

  /** To be called while the changes are still there. */
  beforeEnd(): void {
    if (this.#schema !== undefined) this.#compareSchema(this.#schema);
  }

  /** To be called when all is over. */
  stop(): void {
    this.#watch(false);
  }

  /** What has been counted, in the order in which the tables were met, the schema last. Undefined where SQLite cannot tell. */
  get changes(): readonly TableChanges[] | undefined {
    if (!this.#isWatching) return undefined;
    const changes = Array.from(this.#tables, ([table, counts]) => ({ table, ...counts }));
    const isSchema = ({ table }: TableChanges) => table === SCHEMA_TABLE;
    return [...changes.filter((each) => !isSchema(each)), ...changes.filter(isSchema)];
  }

  #watch(on: boolean): boolean {
    return this.#session.connection.watchRows(
      on ? (change, table) => this.#add(change, table, 1) : undefined,
    );
  }

  #add(change: RowChange, table: string, count: number): void {
    this.#reportedCount += count;
    let counts = this.#tables.get(table);
    if (counts === undefined) {
      if (PASSED_OVER.has(table)) return;
      this.#tables.set(table, counts = { added: 0, changed: 0, removed: 0 });
    }
    counts[change] += count;
  }

  /** The same as `SqlSession.use`. */
  use<T>(sql: string, work: (compiled: CompiledStatement) => T): T {
    const counted = (compiled: CompiledStatement) => this.#counted(compiled, () => work(compiled));
    // One that was compiled unwatched empties a table at once, as the real one does. A trigger may do so without a word.
    this.#watch(false);
    const run = () =>
      this.#session.use(sql, (compiled) => {
        this.#watch(true);
        return compiled.facts.hasInner ? undefined : { result: counted(compiled) };
      });
    const done = finishing(run, () => this.#watch(true));
    if (done !== undefined) return done.result;
    this.#session.forgetStatements();
    return this.#session.use(sql, counted);
  }

  /** A procedure may go on after a statement that has failed, and changed nothing. */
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

  /** SQLite counts the rows of a table that it empties at once, and tells of none. */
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

  /** To count the rows of a table takes as long as to drop it. */
  #countDropped<T>(tables: readonly string[], work: () => T): T {
    const schema = this.#readSchema();
    this.#schema ??= schema;
    const removed = (name: string): number => this.#tables.get(name)?.removed ?? 0;
    const isThere = (name: string, then: ReadonlyMap<string, string>) => then.has(`table ${name}`);
    const counted = [...new Set(tables)].filter((name) => isThere(name, schema)).map((name) => {
      const count = `SELECT count(*) FROM ${quoted(name)}`;
      const [rows = 0] = this.#session.examine(count, [], (row) => Number(row.columnInteger(0)));
      return { name, rows, removedBefore: removed(name) };
    });
    const result = work();
    const after = counted.length === 0 ? schema : this.#readSchema();
    for (const { name, rows, removedBefore } of counted) {
      // Where others refer to the table, its rows were removed one by one.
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
