import { messageOf } from "../../base/thrown.ts";
import type { EngineStatement } from "../engine.ts";
import { finishing, type SqlSession } from "../sql_session.ts";

/** Selects the quoted names of the tables that have neither a primary key nor an index. */
const UNINDEXED_TABLES = `SELECT format('"%w"', t.name) FROM pragma_table_list AS t
  WHERE schema = 'main' AND t.type = 'table' AND t.name NOT LIKE 'sqlite!_%' ESCAPE '!'
    AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.name, 'main'))
    AND NOT EXISTS (SELECT 1 FROM pragma_table_info(t.name, 'main') WHERE pk)`;

const firstText = (row: EngineStatement): string => new TextDecoder().decode(row.columnText(0));

/**
 * Runs a VACUUM that changes no rowid. SQLite renumbers the rows of a table without a key or an index, which breaks
 * references to them, for example from a full-text index. Each such table therefore has an empty index meanwhile. The
 * three transactions are in one batch, so no other connection sees those indexes.
 */
export function keepingRowids<T>(
  session: SqlSession,
  inTransaction: (work: () => void) => void,
  vacuum: () => T,
): T {
  const tables = session.examine(UNINDEXED_TABLES, [], firstText);
  if (tables.length === 0) return vacuum();
  const forEachTable = (toSql: (index: string, table: string) => string): void =>
    inTransaction(() => {
      for (const [at, table] of tables.entries()) {
        session.examine(toSql(`main.walraft_rowids_${at}`, table), [], () => {});
      }
    });
  const dropIndexes = (): void => {
    try {
      session.withDeadline(Infinity, () => forEachTable((index) => `DROP INDEX ${index}`));
    } catch (cause) {
      // Any error but SQLite's or a NodeError discards the session, with the transactions of its batch.
      throw new Error(`Cannot finish VACUUM: ${messageOf(cause)}`, { cause });
    }
  };
  forEachTable((index, table) => `CREATE INDEX ${index} ON ${table} (0) WHERE 0`);
  return finishing(vacuum, dropIndexes);
}
