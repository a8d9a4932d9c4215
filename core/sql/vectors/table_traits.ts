/** Reads the parts of a table's schema that can make it unsafe to rewrite a filtered search. */
import type { SqlSession } from "../sql_session.ts";
import { identifierOf, split, wholeTokensOf } from "./select_text.ts";

/** All names are in lowercase. */
export interface TableTraits {
  /** The virtual generated columns, except those that a full index has already evaluated for every row. */
  readonly fallibleColumns: readonly string[];
  /** The names and keywords in the conditions of ordinary partial indexes. */
  readonly partialIndexWords: readonly string[];
}

const UTF8 = new TextDecoder();

export function traitsOf(session: SqlSession, table: string): TableTraits {
  const read = (sql: string) => session.examine(sql, [table], (row) => UTF8.decode(row.columnText(0)));
  return {
    fallibleColumns: read(
      `SELECT lower(name) FROM pragma_table_xinfo(?1) WHERE hidden = 2 AND cid NOT IN
        (SELECT c.cid FROM pragma_index_list(?1) i, pragma_index_info(i.name) c WHERE NOT i.partial)`,
    ),
    partialIndexWords: read(
      `SELECT sql FROM sqlite_schema
        WHERE type = 'index' AND tbl_name = ?1 COLLATE NOCASE AND sql NOT LIKE '%/* vector index v1:%'`,
    ).flatMap((sql) => split(wholeTokensOf(sql), "where")[1] ?? []).flatMap((token) =>
      identifierOf(token) ?? []
    ),
  };
}
