import type { TextQuery } from "../sql_text/table_references.ts";
import type { SqlSession } from "./sql_session.ts";

const UTF8 = new TextDecoder();

export function textQueryIn(session: SqlSession): TextQuery {
  return (sql, parameters) =>
    session.examine(
      sql,
      parameters,
      (row) => Array.from({ length: row.columnCount() }, (_, at) => UTF8.decode(row.columnText(at))),
    );
}
