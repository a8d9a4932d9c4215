/** Parses libSQL's `ALTER TABLE t ALTER COLUMN a TO a TYPE …`, which `writer/alter_column.ts` implements. */
import { foldCase, nameOf, type SqlToken } from "../sql_text/sql_tokens.ts";
import { keywordOf } from "../sql_text/statements.ts";
import { TokenReader } from "../sql_text/token_reader.ts";
import { rejected } from "./sql_errors.ts";

export interface ColumnChange {
  readonly table: string;
  readonly column: string;
  /** The column's new definition, starting with its name. */
  readonly definition: string;
  /**
   * The SQL to compile in place of the statement. It renames the column to its current name, and never runs.
   * SQLite thus resolves the names and applies the statement policy as for any other ALTER TABLE.
   */
  readonly standIn: string;
}

/**
 * @returns undefined for any other statement, including SQLite's own forms of ALTER COLUMN
 * @throws NodeError statement_refused
 */
export function parseColumnChange(sql: string): ColumnChange | undefined {
  if (keywordOf(sql) !== "ALTER") return undefined;
  const reader = new TokenReader(sql);
  if (!reader.take("alter table")) return undefined;
  const schema = reader.peek(1)?.text === "." ? reader.next()!.text + reader.take(".") : "";
  const table = reader.next();
  const column = reader.take("alter column") && reader.next();
  if (table === undefined || column === undefined || !reader.take("to")) return undefined;
  const { first, last, rest } = readDefinition(sql, reader);
  if (foldCase(nameOf(first)) !== foldCase(nameOf(column))) {
    throw rejected(
      `ALTER COLUMN cannot rename ${column.text} to ${first.text}; repeat the column's name after TO, or use RENAME COLUMN`,
    );
  }
  // SQLite 3.55 cannot rename a column that has one of the rowid's names.
  const action = /^(?:rowid|_rowid_|oid)$/i.test(nameOf(column))
    ? "ADD COLUMN walraft_stand_in"
    : `RENAME COLUMN ${column.text} TO ${column.text}`;
  return {
    table: nameOf(table),
    column: nameOf(column),
    definition: sql.slice(first.start, last.end),
    standIn: `ALTER TABLE ${schema}${table.text} ${action}${rest}`,
  };
}

/**
 * Reads to the end of the statement. The definition becomes part of a CREATE TABLE statement, so it must not
 * add a column, close the column list or leave a quote open.
 */
function readDefinition(
  sql: string,
  reader: TokenReader,
): { readonly first: SqlToken; readonly last: SqlToken; readonly rest: string } {
  let first: SqlToken | undefined;
  let last: SqlToken | undefined;
  let rest = "";
  for (let token = reader.next(); token !== undefined; token = reader.next()) {
    const { text, depth, start } = token;
    if (text === ";") {
      rest = sql.slice(start);
      break;
    }
    if (depth < 0 || (depth === 0 && text === ",") || /^['"`[]$/.test(text)) throw malformed();
    first ??= token;
    last = token;
  }
  if (first === undefined || last === undefined || last.depth > 0 || last.text === "(") throw malformed();
  return { first, last, rest };
}

function malformed(): Error {
  return rejected(
    "ALTER COLUMN needs one complete column definition, as in ALTER TABLE t ALTER COLUMN a TO a TEXT NOT NULL",
  );
}
