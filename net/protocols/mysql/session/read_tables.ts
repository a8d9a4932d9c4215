/** Asks SQLite whether a query reads certain tables. The query's text does not show the tables behind a view. */
import type { CancelSignal } from "../../../../core/base/ports.ts";
import { AS_ROWS, toRows } from "../../../../core/base/settings.ts";
import { nameOf, tokensOf } from "../../../../core/sql_text/sql_tokens.ts";
import type { StatementOptions } from "../../../../core/sql_text/statement_options.ts";
import type { Session } from "../../../server/sessions/session.ts";
import { type ClientStatement, only, withTableCheck } from "../sql/client_statement.ts";
import { quoteName } from "../../../../core/sql_text/quote_name.ts";

type Query = <Row extends unknown[]>(
  sql: string,
  list?: readonly (string | number)[],
  options?: StatementOptions,
) => Promise<readonly Row[]>;

const NAMED = `SELECT name, type, iif(rootpage = 0, sql, '') FROM sqlite_schema
  WHERE type IN ('table', 'view') AND lower(name) IN (SELECT lower(value) FROM json_each(?1))`;
const AT_PAGES = `SELECT tbl_name FROM sqlite_schema
  WHERE type IN ('table', 'index') AND rootpage IN (SELECT value FROM json_each(?1))`;

/**
 * Returns false only if the statement certainly reads none of the tables. A view stands for the tables that it reads.
 * @param session shows the schema with which the statement will run
 */
export async function mayReadTables(
  session: Session,
  statement: ClientStatement,
  names: readonly string[],
  signal: CancelSignal,
): Promise<boolean> {
  if (!/^(?:SELECT|WITH|VALUES)$/.test(statement.keyword)) return true;
  const query: Query = async (sql, list, options) => {
    const text = { ...only(sql), options };
    const values = Array(text.parameterCount).fill(list === undefined ? null : JSON.stringify(list));
    return toRows((await session.run(text, values, signal, { format: AS_ROWS.format }))!.bytes);
  };
  const given = await withSources(query, names);
  // A missing table may have been renamed.
  if (!names.every((name) => given.has(name.toLowerCase()))) return true;
  const opened = await openedBy(query, statement.text, withTableCheck(statement, statement.options));
  return !given.isDisjointFrom(await withSources(query, opened));
}

/** A program does not show which virtual table it opens, so that counts as all of them. Their root page is 0. */
async function openedBy(query: Query, sql: string, options?: StatementOptions): Promise<string[]> {
  const program = await query<[number, string, number, number]>(`EXPLAIN ${sql}`, undefined, options);
  const pages = program.flatMap(([, opcode, , page]) =>
    opcode === "VOpen" ? [0] : opcode === "OpenRead" || opcode === "ReopenIdx" ? [page] : []
  );
  return (await query<[string]>(AT_PAGES, pages)).flat();
}

/**
 * Returns the named tables and views that exist, and the tables that they read, in lowercase. A virtual table can read any table that
 * its definition mentions.
 */
async function withSources(query: Query, names: readonly string[]): Promise<Set<string>> {
  const found = new Set<string>();
  while (names.length > 0) {
    const rows = await query<[string, string, string]>(NAMED, names);
    names = [];
    for (const [name, type, sql] of rows.filter(([name]) => !found.has(name.toLowerCase()))) {
      found.add(name.toLowerCase());
      names = names.concat(
        type === "view"
          ? await openedBy(query, `SELECT * FROM ${quoteName(name)}`)
          : [...tokensOf(sql)].map(nameOf),
      );
    }
  }
  return found;
}
