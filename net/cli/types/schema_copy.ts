import { parseFields } from "../../../core/base/settings.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { SystemClock } from "../../../core/host/system_clock.ts";
import { SystemRandom } from "../../../core/host/system_random.ts";
import { scriptsOf } from "../../../core/sql/procedures/script_file.ts";
import { loadEngineModule } from "../../../core/sql/wasm/load_engine.ts";
import { WriterSession } from "../../../core/sql/writer/writer_session.ts";
import { SQL_ADDITIONS } from "../../node/sql_additions.ts";
import { IS_USER_OBJECT } from "../schema/user_objects.ts";
import type { Instruction } from "./bytecode_flow.ts";
import type { ColumnInfo } from "./row_interfaces.ts";

/** A table or an index. */
export interface Btree {
  /** The column of each field of a record. It is undefined for an expression, or a column without a row type. */
  readonly fields: readonly (ColumnInfo | undefined)[];
  /** The table's columns, in their declared order. */
  readonly columns: readonly ColumnInfo[];
}

/** The statements that recreate a schema, in an order that does not depend on its history. */
export const SCHEMA_STATEMENTS: string = `
  SELECT sql FROM sqlite_schema
  WHERE sql NOT NULL AND ${IS_USER_OBJECT} AND name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')
  ORDER BY instr('table view index trigger', type), name`;

/** A WITHOUT ROWID table is stored as an index. Virtual generated columns are not stored. */
const FIELDS = `
  SELECT rootpage, tbl_name, field.name, seqno AS position FROM sqlite_schema AS made, pragma_index_xinfo(made.name) AS field
  UNION ALL
  SELECT rootpage, tbl_name, field.name, cid
  FROM (SELECT * FROM sqlite_schema WHERE rootpage > 0 LIMIT -1) AS made, pragma_table_xinfo(made.name) AS field
  WHERE hidden <> 2 AND NOT EXISTS (SELECT 1 FROM pragma_index_xinfo(made.name))
  ORDER BY position`;

const PAGE_SIZE = 4096;

/**
 * An empty in-memory database with a node's SQL dialect. Queries are compiled here, so that their types do not depend
 * on a server's SQLite version, planner statistics or permissions.
 */
export class SchemaCopy implements Disposable {
  readonly #session: WriterSession;

  constructor(session: WriterSession) {
    this.#session = session;
  }

  static async open(statements: readonly string[], onSkipped: (note: string) => void): Promise<SchemaCopy> {
    const session = await WriterSession.open({
      module: loadEngineModule(),
      scripts: scriptsOf(),
      functions: SQL_ADDITIONS.functions,
      clock: new SystemClock(),
      random: new SystemRandom(),
      cancel: { isCancelled: () => false },
      pageSize: PAGE_SIZE,
      source: { pageSize: PAGE_SIZE, pageCount: () => 0, readPage: () => false },
    });
    session.beginTransaction();
    const copy = new SchemaCopy(session);
    for (const sql of statements) {
      try {
        copy.rows(sql);
      } catch (error) {
        if (!(error instanceof NodeError) || !session.hasTransaction) throw error;
        onSkipped(`Queries are checked without ${/^[^(\n]*/.exec(sql)![0].trim()}: ${error.message}`);
      }
    }
    return copy;
  }

  /** Returns the tables and indexes by root page. */
  btrees(columns: readonly ColumnInfo[]): Map<number, Btree> {
    const relations = Map.groupBy(columns, ({ relation }) => relation);
    const fields = this.rows<{ rootpage: number; tbl_name: string; name: string | null }>(FIELDS);
    return new Map([...Map.groupBy(fields, ({ rootpage }) => rootpage)].map(([root, own]) => {
      const known = relations.get(own[0]!.tbl_name) ?? [];
      const fields = own.map((field) => known.find(({ name }) => name === field.name));
      return [root, { fields, columns: known }];
    }));
  }

  /**
   * Compiles a statement without running it.
   * @throws NodeError
   */
  columnNames(sql: string): string[] {
    const parts = this.rows<{ part: string; name: string }>(sql, 0, true);
    return parts.filter(({ part }) => part === "column").map(({ name }) => name);
  }

  /** Returns a statement's bytecode without its triggers, or undefined if it has none, as with CALL. */
  explain(sql: string, parameterCount: number): Instruction[] | undefined {
    try {
      return this.rows<Instruction>(`EXPLAIN ${sql}`, parameterCount).filter(({ addr }, at) => addr === at);
    } catch (error) {
      if (error instanceof NodeError) return undefined;
      throw error;
    }
  }

  rows<Row>(sql: string, parameterCount = 0, isDescribed = false): Row[] {
    const { bytes } = this.#session.runInTransaction({
      statement: { sql, parameters: Array(parameterCount).fill(null) },
      isDescribed,
      format: "json",
      rowShape: "objects",
      runMsMax: Infinity,
    });
    return parseFields<{ rows?: Row[] }>(bytes).rows ?? [];
  }

  [Symbol.dispose](): void {
    this.#session.close();
  }
}
