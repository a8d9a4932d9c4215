/**
 * Checks the indexes that `integrity_check` did not finish. An index's copies of stored values must equal its table's.
 * Its other values, its order and its choice of rows are computed, so they are compared with a rebuilt index.
 */
import { crc32 } from "node:zlib";
import { foldCase } from "../sql_text/sql_tokens.ts";
import type { TextQuery } from "../sql_text/table_references.ts";
import { quoteName } from "../sql_text/quote_name.ts";
import { type EngineStatement, ResultCode, SqliteError, StorageClass } from "./engine.ts";
import {
  addStandIn,
  isExpressionError,
  MISSING,
  OWN_COLLATIONS,
  scanOf,
  withStatement,
} from "./integrity_check.ts";
import type { SqlSession } from "./sql_session.ts";
import { textQueryIn } from "./text_query.ts";
import { ROWID_NAMES } from "./vectors/vector_search.ts";

/** An index that is not corrupt, but does not match what this SQLite computes. */
export interface DifferingIndex {
  readonly table: string;
  readonly name: string;
  /** Whether it calls a function or uses a collation, which an application may have replaced. */
  readonly isReplaceable: boolean;
  /** Why it cannot be rebuilt. */
  readonly failure: string | undefined;
}

interface Index {
  readonly table: string;
  readonly name: string;
  readonly rootPage: string;
  readonly isPartial: boolean;
  /** `stored` is the SQL for the table's value, unless that value is computed. */
  readonly columns: readonly { readonly stored: string | undefined; readonly collation: string }[];
  /** The name of a table that has the index's root page, and therefore its entries as rows. */
  readonly entries: string;
}

const INDEXES = `SELECT i.name, ifnull(s.rootpage, t.rootpage), i.partial, s.name IS NULL
  FROM pragma_index_list(?1) AS i JOIN sqlite_schema AS t ON t.name = ?1 AND t.type = 'table'
  LEFT JOIN sqlite_schema AS s ON s.name = i.name AND s.type = 'index'`;
const INDEX_COLUMNS =
  `SELECT iif(x.cid = -1, 'rowid', x.cid >= 0 AND c.hidden <> 2), x.name, lower(x.coll), x.key
  FROM pragma_index_xinfo(?1) AS x LEFT JOIN pragma_table_xinfo(?2) AS c USING (cid) ORDER BY x.seqno`;
const COLUMN_NAMES = "SELECT name FROM pragma_table_xinfo(?)";
const ADD_TABLE = "INSERT INTO sqlite_schema VALUES ('table', ?1, ?1, CAST(?2 AS INTEGER), ?3)";
const FUNCTIONS = "SELECT DISTINCT name FROM pragma_function_list WHERE type = 's'";
const CALLS: ReadonlySet<string> = new Set(["Function", "PureFunc"]);
const COMPARISONS: ReadonlySet<string> = new Set(["Eq", "Ne", "Lt", "Le", "Gt", "Ge"]);
/** How EXPLAIN shows the collation of a comparison, and of the key of an `IN` list, if it is BINARY. */
const BINARY = /^(?:|BINARY-\w+|k\(\d+(?:,B?)*\))$/;

export class IndexCheck {
  readonly #session: SqlSession;
  readonly #query: TextQuery;
  /** Set once temporary space has run out. The rollback may have failed too, so the copy is then unusable. */
  #shortage: string | undefined;

  /** The session must have a writable schema, in a copy that is discarded afterward. */
  constructor(session: SqlSession) {
    this.#session = session;
    this.#query = textQueryIn(session);
  }

  /** @throws NodeError, SqliteError */
  run(tables: readonly string[]): { readonly problems: string[]; readonly differing: DifferingIndex[] } {
    const { connection } = this.#session;
    const ownCollations = this.#query(OWN_COLLATIONS, []).flat();
    for (const name of ownCollations) addStandIn(connection, "collation", name);
    const indexes = tables.flatMap((table) => this.#indexesOf(table));
    for (const { entries, rootPage, columns } of indexes) {
      const names = columns.map((_, at) => `c${at}`);
      const sql = `CREATE TABLE ${quoteName(entries)} (${names}, PRIMARY KEY (${names})) WITHOUT ROWID`;
      this.#query(ADD_TABLE, [entries, rootPage, sql]);
    }
    this.#reloadSchema();
    const corrupt = indexes.find((index) => !this.#hasStoredValues(index));
    if (corrupt !== undefined) return mismatchOf(corrupt);
    const found: [index: Index, failure: string | undefined][] = [];
    for (const index of indexes) {
      if (index.columns.some(({ collation }) => ownCollations.includes(collation))) continue;
      const { isSame, failure } = this.#rebuild(index);
      // `IntegrityCheck` names the indexes whose functions and collations the node lacks.
      if (isSame || MISSING.test(failure ?? "")) continue;
      if (isPlain(index) && this.#shortage === undefined) return mismatchOf(index);
      found.push([index, failure]);
    }
    // SQLite compiles some functions, such as coalesce(), without a call, unless they are replaced.
    for (const name of this.#query(FUNCTIONS, []).flat()) addStandIn(connection, "function", name);
    this.#reloadSchema();
    const differing = found.map(([index, failure]) => {
      const isReplaceable = failure === undefined && this.#isReplaceable(index);
      return { table: index.table, name: index.name, isReplaceable, failure };
    });
    return { problems: [], differing };
  }

  #reloadSchema(): void {
    this.#query("PRAGMA writable_schema = RESET", []);
    this.#query("PRAGMA writable_schema = ON", []);
  }

  #indexesOf(table: string): Index[] {
    const taken = this.#query(COLUMN_NAMES, [table]).flat().map(foldCase);
    const rowid = ROWID_NAMES.find((name) => !taken.includes(name));
    return this.#query(INDEXES, [table]).map(([name = "", rootPage = "", isPartial, isStorage]) => {
      const columns = this.#query(INDEX_COLUMNS, [name, table])
        // The rows of a WITHOUT ROWID table lack the columns that were added later.
        .filter(([, , , isKey]) => isKey === "1" || isStorage === "0")
        .map(([kind, column = "", collation = ""]) => {
          return {
            stored: kind === "rowid" ? rowid : kind === "1" ? quoteName(column) : undefined,
            collation,
          };
        });
      const entries = `walraft entries ${rootPage}`;
      return { table, name, rootPage, isPartial: isPartial === "1", columns, entries };
    });
  }

  /** Whether the entries have the stored values of the table's rows, or of some of them if the index is partial. */
  #hasStoredValues({ table, columns, entries, isPartial }: Index): boolean {
    // The plus keeps SQLite from relying on the order of either side.
    const select = (values: readonly (string | undefined)[], source: string): string =>
      `SELECT ${[...values.flatMap((value) => value ? `+${value} COLLATE BINARY` : []), 1]} FROM ${source}`;
    const inIndex = select(columns.map(({ stored }, at) => stored && `c${at}`), quoteName(entries));
    const inTable = select(columns.map(({ stored }) => stored), scanOf(this.#query, table));
    if (isPartial) return this.#query(`${inIndex} EXCEPT ${inTable} LIMIT 1`, []).length === 0;
    return this.#checksum(inIndex, "any order") === this.#checksum(inTable, "any order");
  }

  #rebuild({ name, entries }: Index): { readonly isSame: boolean; readonly failure?: string } {
    if (this.#shortage !== undefined) return { isSame: false, failure: this.#shortage };
    const checksum = (): number => this.#checksum(`SELECT * FROM ${quoteName(entries)}`, "in order");
    const before = checksum();
    try {
      withStatement(this.#session, reindex(name), (statement) => statement.step());
    } catch (error) {
      if (isExpressionError(error)) return { isSame: false, failure: error.message };
      return { isSame: false, failure: this.#shortage = shortageOf(this.#session, error) };
    }
    return { isSame: checksum() === before };
  }

  /** SQLite's program also shows the calls and collations that an index reaches through its columns. */
  #isReplaceable({ name, columns }: Index): boolean {
    return columns.some(({ collation }) => collation !== "binary") ||
      this.#query(`EXPLAIN ${reindex(name)}`, []).some(([, opcode = "", , , , operand = ""]) =>
        CALLS.has(opcode) || (COMPARISONS.has(opcode) || opcode === "OpenEphemeral") && !BINARY.test(operand)
      );
  }

  #checksum(sql: string, order: "in order" | "any order"): number {
    return withStatement(this.#session, sql, (row) => {
      let sum = 0;
      while (row.step()) {
        let crc = order === "in order" ? sum : 0;
        for (let at = 0; at < row.columnCount(); at++) crc = checksumOf(row, at) ^ Math.imul(crc, 31);
        sum = order === "in order" ? crc : (sum + crc) | 0;
      }
      return sum;
    });
  }
}

/**
 * Rebuilds indexes in one transaction, and overwrites their former entries.
 * @returns the reason if it failed, in which case the session's database must be discarded
 */
export function rebuildInOneTransaction(session: SqlSession, names: readonly string[]): string | undefined {
  try {
    for (const sql of ["PRAGMA secure_delete = ON", "BEGIN", ...names.map(reindex), "COMMIT"]) {
      withStatement(session, sql, (statement) => statement.step());
    }
    return undefined;
  } catch (error) {
    return shortageOf(session, error);
  }
}

/** Without its schema's name, an index could be mistaken for a collation. */
function reindex(name: string): string {
  return `REINDEX main.${quoteName(name)}`;
}

/** Describes a lack of temporary space or memory, and throws any other error. */
function shortageOf(session: SqlSession, error: unknown): string {
  const codes: readonly number[] = [ResultCode.full, ResultCode.noMemory];
  if (!(error instanceof SqliteError && codes.includes(error.primaryCode))) throw error;
  return session.toNodeError(error).message.replace(/^Cannot run the statement: /, "");
}

/** Whether only corruption can make the index differ from its table. */
function isPlain({ isPartial, columns }: Index): boolean {
  return !isPartial &&
    columns.every(({ stored, collation }) => stored !== undefined && collation === "binary");
}

function mismatchOf({ name }: Index): ReturnType<IndexCheck["run"]> {
  return { problems: [`index ${name} does not match its table`], differing: [] };
}

/** An index may store a whole `REAL` as an integer, so the two have the same checksum. */
function checksumOf(row: EngineStatement, at: number): number {
  const type = row.columnType(at);
  if (type === StorageClass.integer) return crc32(String(row.columnInteger(at)));
  if (type === StorageClass.real) return crc32(String(row.columnReal(at)));
  return crc32(row.columnBlob(at)) ^ type;
}
