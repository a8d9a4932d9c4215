import type { Milliseconds } from "../../base/ids.ts";
import type { Clock, Random } from "../../base/ports.ts";
import type { EngineFor, EngineStatement } from "../engine.ts";
import { type PageSource, storesUtf16 } from "../page_source.ts";
import { isReservedName } from "../policy/statement_policy.ts";
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from "../session_limits.ts";
import { type CancelFlag, SqlSession } from "../sql_session.ts";
import { ViewFiles } from "../view_files.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import type { SpillOptions } from "../spill_space.ts";
import { TemporarySpace } from "../temporary_file.ts";
import { virtualTableOf } from "../../sql_text/virtual_table.ts";

export interface ComparisonOptions extends SpillOptions {
  readonly engineFor: EngineFor;
  readonly clock: Clock;
  readonly random: Random;
  readonly cancel: CancelFlag;
  readonly limits?: Partial<SessionLimits>;
  /** The deadline, as a `clock.nowMs()` value. */
  readonly deadlineMs: Milliseconds;
}

/** A schema object. */
export interface Definition {
  readonly type: string;
  readonly name: string;
  /** The table that the object belongs to. */
  readonly table: string;
  readonly sql: string;
  /** Whether the object was created by SQLite, a virtual table or walraft rather than by a user. */
  readonly isInternal: boolean;
  /**
   * Whether this is a table that stores its own rows. False if the rows are computed or come from another
   * table.
   */
  readonly storesRows: boolean;
}

/** One column of a table's sort key. */
export interface KeyColumn {
  readonly name: string;
  readonly collation: string;
  readonly isDescending: boolean;
}

export interface TableShape {
  readonly name: string;
  /** The columns in the order of `SELECT *`. */
  readonly columns: readonly string[];
  /** Empty if the table declares no primary key. */
  readonly key: readonly KeyColumn[];
  /** Whether the key may contain NULL. SQLite does not enforce uniqueness for keys that contain NULL. */
  readonly keyMayBeNull: boolean;
  /** Whether the key is an INTEGER PRIMARY KEY that is another name for the rowid. */
  readonly keyIsRowid: boolean;
}

/** Advances to the next row and returns whether there is one. */
export type NextRow = () => boolean;

const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });
const text = (row: EngineStatement, column: number): string => UTF8.decode(row.columnText(column));
const integer = (row: EngineStatement, column: number): number => Number(row.columnInteger(column));

/** A value of the `hidden` column in `PRAGMA table_xinfo`. The values 2 and 3 mark generated columns. */
const HIDDEN_IN_VIRTUAL_TABLE = 1;
/**
 * PRAGMAs whose values are compared. The values are stored in the file header, and applications use them to
 * version their schema.
 */
const PRAGMAS = ["user_version", "application_id"];

/** Normalizes a name as SQLite does, ignoring the case of ASCII letters only. */
export function folded(name: string): string {
  return name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

/** One side of a comparison: a dedicated connection to an immutable set of pages. */
export class ComparedDatabase {
  readonly isUtf16: boolean;
  readonly #session: SqlSession;
  readonly #deadlineMs: Milliseconds;

  static async open(source: PageSource, options: ComparisonOptions): Promise<ComparedDatabase> {
    const isUtf16 = storesUtf16(source);
    const limits = { ...DEFAULT_SESSION_LIMITS, ...options.limits };
    const fileSystem = new ViewFiles({
      pageSize: source.pageSize,
      pageCount: () => source.pageCount(),
      readPage: (pageNumber, into) => source.readPage(pageNumber, into),
      at: 0,
    }, TemporarySpace.ofSession(options, limits));
    const module = await options.engineFor(isUtf16);
    const session = await SqlSession.open({ ...options, module, limits, fileSystem }, "read_only");
    fileSystem.shouldStop = () => session.shouldStop();
    session.guard(() => {
      fileSystem.moveTo(1);
      session.configure();
    });
    return new ComparedDatabase(session, isUtf16, options.deadlineMs);
  }

  constructor(session: SqlSession, isUtf16: boolean, deadlineMs: Milliseconds) {
    this.#session = session;
    this.isUtf16 = isUtf16;
    this.#deadlineMs = deadlineMs;
  }

  definitions(): Definition[] {
    const entries = this.#all(
      "SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE sql NOT NULL",
      (row) => ({ type: text(row, 0), name: text(row, 1), table: text(row, 2), sql: text(row, 3) }),
    );
    const kinds = new Map(this.#all("PRAGMA main.table_list", (row) => [text(row, 1), text(row, 2)]));
    // These full-text indexes store their content in another table.
    const external = new Set(
      entries.filter(({ sql }) => virtualTableOf(sql)?.options.get("content")).map(({ name }) => name),
    );
    // SQLite detects shadow tables by name. If a full-text index `x` has an external content table named
    // `x_content`, SQLite wrongly reports that table as a shadow table.
    const isShadow = (name: string): boolean =>
      kinds.get(name) === "shadow" && !external.has(name.replace(/_content$/, ""));
    const owners = new Set(kinds.keys().filter(isShadow).map((name) => name.replace(/_[^_]*$/, "")));
    const pragmas = PRAGMAS.flatMap((name) =>
      this.#all(`PRAGMA ${name}`, (row) => integer(row, 0)).filter((value) => value !== 0)
        .map((value) => ({ type: "pragma", name, table: "", sql: `PRAGMA ${name} = ${value}` }))
    );
    return [...entries, ...pragmas].map(({ type, name, table, sql }) => ({
      type,
      name,
      table,
      sql,
      isInternal: /^sqlite_/i.test(table) || isReservedName(table) || (type === "table" && isShadow(name)),
      storesRows: type === "table" &&
        (kinds.get(name) !== "virtual" || (owners.has(name) && !external.has(name))),
    }));
  }

  shape(table: string): TableShape {
    const columns = this.#all(`PRAGMA table_xinfo(${quoteName(table)})`, (row) => ({
      name: text(row, 1),
      isFilled: integer(row, 3) !== 0,
      isKey: integer(row, 5) !== 0,
      hidden: integer(row, 6),
    })).filter(({ hidden }) => hidden !== HIDDEN_IN_VIRTUAL_TABLE);
    const declared = columns.filter(({ isKey }) => isKey);
    const indexed = this.#indexedKey(table);
    return {
      name: table,
      columns: columns.map(({ name }) => name),
      // An INTEGER PRIMARY KEY is the rowid, so it has no index.
      key: indexed ?? declared.map(({ name }) => ({ name, collation: "BINARY", isDescending: false })),
      keyMayBeNull: indexed !== undefined && declared.some(({ isFilled }) => !isFilled),
      keyIsRowid: indexed === undefined && declared.length > 0,
    };
  }

  #indexedKey(table: string): KeyColumn[] | undefined {
    const [index] = this.#all(
      `PRAGMA index_list(${quoteName(table)})`,
      (row) => text(row, 3) === "pk" ? [text(row, 1)] : [],
    ).flat();
    if (index === undefined) return undefined;
    return this.#all(`PRAGMA index_xinfo(${quoteName(index)})`, (row) => {
      if (integer(row, 5) === 0) return [];
      return [{
        name: text(row, 2),
        collation: text(row, 4).toUpperCase(),
        isDescending: integer(row, 3) !== 0,
      }];
    }).flat();
  }

  /**
   * Runs a query with a client's permissions, so some system tables are inaccessible.
   * @throws NodeError
   */
  read<T>(sql: string, use: (row: EngineStatement, next: NextRow) => T): T {
    const session = this.#session;
    const run = (row: EngineStatement): T => {
      const step = (): boolean => row.step();
      // Guard each step separately. Reads from the two databases are interleaved, so an error could otherwise
      // be handled by the other database's session.
      return use(row, () => session.guard(step));
    };
    return session.guard(() =>
      session.withDeadline(this.#deadlineMs, () => session.use({ sql }, ({ engine }) => run(engine)))
    );
  }

  #all<T>(sql: string, read: (row: EngineStatement) => T): T[] {
    const session = this.#session;
    return session.guard(() => session.withDeadline(this.#deadlineMs, () => session.examine(sql, [], read)));
  }

  close(): void {
    this.#session.close();
  }
}
