import { tokensOf } from "../../sql_text/sql_tokens.ts";
import type { ChangedRow, RowWatcher } from "../engine.ts";
import { bindParameters } from "../parameters.ts";
import type { SqlSession } from "../sql_session.ts";
import { textHash } from "../statistics/text_hash.ts";
import type { SqlValue, Statement } from "../values.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import { dependsOnData } from "./journal_entry.ts";

/** A unique index on stored columns. */
interface UniqueKey {
  readonly name: string;
  readonly parts: readonly (readonly [column: number, collation: string])[];
}

interface KeyedTable {
  readonly hasRowid: boolean;
  readonly keys: readonly UniqueKey[];
}

/** A statement with more keys takes turns only for this many. */
const ROW_KEYS_MAX = 1_000;
const UTF8 = new TextDecoder();
const UNIQUE_KEYS = `SELECT i.name, json_group_array(json_array(k.cid, k.coll))
  FROM pragma_index_list(?1) i JOIN pragma_index_xinfo(i.name) k LEFT JOIN pragma_table_xinfo(?1) c ON c.cid = k.cid
  WHERE i."unique" AND k.key GROUP BY i.name HAVING min(coalesce(c.hidden <> 2, false))`;

/**
 * Names the rows and unique values that a rehearsal writes or locks, so that other transactions can wait for them.
 * The names only avoid conflicts, so one may be missing or stand for two rows. wa-sqlite reports no changed rows.
 */
export class RowKeys {
  readonly #session: SqlSession;
  readonly #tables = new Map<string, KeyedTable>();
  /** Set while a write runs. */
  #write:
    | { readonly keys: Set<string>; readonly added: Set<string>; readonly given: string | undefined }
    | undefined;

  constructor(session: SqlSession) {
    this.#session = session;
  }

  /** Must be called before any statement is compiled. */
  watch(): void {
    this.#session.connection.watchRows(this.#onRow);
  }

  forgetSchema(): void {
    this.#tables.clear();
  }

  /**
   * Runs a write, and adds its keys to `keys`.
   * @param given the table whose new rows get their rowids from the client. Generated rowids are not keys.
   */
  ofWrite<T>(written: readonly string[], given: string | undefined, keys: Set<string>, run: () => T): T {
    for (const table of written) if (!this.#tables.has(table)) this.#tables.set(table, this.#describe(table));
    this.#write = { keys, added: new Set(), given };
    try {
      return run();
    } finally {
      this.#write = undefined;
    }
  }

  readonly #onRow: RowWatcher = (change, name, _schema, row) => {
    const table = this.#write && this.#tables.get(name);
    if (table === undefined || this.#write!.keys.size >= ROW_KEYS_MAX) return;
    const { keys, added, given } = this.#write!;
    const rowid = rowKey(name, row.rowid);
    if (change === "added" && name !== given) added.add(rowid);
    else if (table.hasRowid && !added.has(rowid)) keys.add(rowid);
    for (const key of table.keys) {
      const values = uniqueValues(key, row);
      if (values !== undefined) keys.add(`${key.name} ${values}`);
    }
  };

  #describe(table: string): KeyedTable {
    const [isClustered] = this.#session.examineCached(
      "SELECT wr FROM pragma_table_list(?)",
      [table],
      (row) => row.columnInteger(0) === 1,
    );
    const keys = this.#session.examineCached(UNIQUE_KEYS, [table], (row) => ({
      name: UTF8.decode(row.columnText(0)),
      parts: JSON.parse(UTF8.decode(row.columnText(1))),
    }));
    return { hasRowid: isClustered === false, keys };
  }

  /** Adds the keys of a query's rows, by running it again with their rowids as an extra column. */
  ofQuery({ sql, options, parameters }: Statement, tables: readonly string[], keys: Set<string>): void {
    const from = tokensOf(sql).find(({ text, depth }) => depth === 0 && /^from$/i.test(text))?.start;
    if (from === undefined) return;
    const read = (rowid: string): boolean => {
      try {
        const withRowid = `${sql.slice(0, from)}, ${rowid} ${sql.slice(from)}`;
        this.#session.use({ sql: withRowid, options }, ({ engine }) => {
          const column = engine.columnCount() - 1;
          const table = engine.columnOrigin(column)?.table;
          bindParameters(engine, parameters);
          while (table !== undefined && keys.size < ROW_KEYS_MAX && engine.step()) {
            keys.add(rowKey(table, engine.columnInteger(column)));
          }
        });
        return true;
      } catch (error) {
        // A view, a compound query or a table with an alias in a join does not have this column.
        if (dependsOnData(error)) return false;
        throw error;
      }
    };
    if (!read("_rowid_")) { for (const table of tables) read(`${quoteName(table)}._rowid_`); }
  }
}

function rowKey(table: string, rowid: number | bigint): string {
  return `${table} ${rowid}`;
}

/** Returns undefined if a value is NULL, which collides with nothing. */
function uniqueValues({ parts }: UniqueKey, row: ChangedRow): string | undefined {
  const values: string[] = [];
  for (const [column, collation] of parts) {
    const value: SqlValue = row.value(column);
    if (value === null) return undefined;
    const text = String(value);
    values.push(textHash(/^nocase$/i.test(collation) ? text.toLowerCase() : text));
  }
  return values.join();
}
