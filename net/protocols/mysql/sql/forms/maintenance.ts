/**
 * Translates CHECK TABLE and related statements into queries that return MySQL's result columns. Most of
 * these statements are no-ops in SQLite.
 */
import { unsupported } from "../../failure.ts";
import { PREFIX } from "../../functions/mysql_functions.ts";
import { listOf } from "../grammar/clauses.ts";
import type { Token } from "../grammar/statement.ts";
import { tableNameAt } from "../grammar/tables.ts";
import { plainName, quoted, quotedName, toBinary } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";

type Tokens = readonly Token[];

interface Named {
  /** The qualified name, such as `shop.t`, as a SQL literal. */
  readonly title: string;
  /** The table name as a SQL literal. */
  readonly name: string;
  readonly token: Token;
}

/** Operations that are no-ops on this server, mapped to the message that each returns. */
const NOTES: ReadonlyMap<string, string> = new Map([
  ["OPTIMIZE", "Not needed: free pages are reused automatically"],
  ["ANALYZE", "Not needed: queries are planned without it"],
]);
const OPTION = /^(?:QUICK|FAST|MEDIUM|EXTENDED|CHANGED|USE_FRM|FOR)$/;

/** CHECK and REPAIR read the whole table and its indexes. */
export function maintain(writer: SqlWriter, tokens: Tokens): void {
  const action = tokens[0]!.word;
  const note = NOTES.get(action);
  const rows = tablesOf(writer, tokens).map(({ title, name }) => {
    const found = `EXISTS (SELECT 1 FROM main.sqlite_schema WHERE name = ${name} COLLATE NOCASE)`;
    const row = (kind: string, text: string, condition: string): string =>
      `SELECT ${title} AS "Table", ${
        quoted(action.toLowerCase())
      } AS Op, ${kind} AS Msg_type, ${text} AS Msg_text
        WHERE ${condition}`;
    const missing = [
      row("'Error'", `'Table ''' || ${title} || ''' doesn''t exist'`, `NOT ${found}`),
      row("'status'", "'Operation failed'", `NOT ${found}`),
    ];
    if (note !== undefined) {
      return [row("'note'", quoted(note), found), row("'status'", "'OK'", found), ...missing];
    }
    const fault =
      `(SELECT nullif(group_concat(integrity_check, '; '), 'ok') FROM pragma_integrity_check(${name}))`;
    const checked = `SELECT ${title} AS "Table", ${quoted(action.toLowerCase())} AS Op,
      iif(fault IS NULL, 'status', 'error') AS Msg_type, coalesce(fault, 'OK') AS Msg_text
      FROM (SELECT ${fault} AS fault) WHERE ${found}`;
    return [checked, ...missing];
  });
  writer.add(rows.flat().join(" UNION ALL "));
}

/** Translates CHECKSUM TABLE. The checksum is independent of row order, and differs from MySQL's. */
export function checksum(writer: SqlWriter, tokens: Tokens): void {
  const rows = tablesOf(writer, tokens).map(({ title, token }) => {
    const { columns } = writer.existingTable({ database: databaseOf(tokens), table: token });
    const row = columns.filter(({ isGenerated }) => !isGenerated).map(({ name }) =>
      `quote(${quotedName(toBinary(name))})`
    ).join(" || ',' || ");
    return `SELECT ${title} AS "Table", coalesce(sum(${PREFIX}crc32(${row})), 0) & 4294967295 AS "Checksum"
      FROM ${writer.schemaOf(databaseOf(tokens), token)}.${quotedName(plainName(token.text))}`;
  });
  writer.add(rows.join(" UNION ALL "));
}

function databaseOf(tokens: Tokens): Token | undefined {
  return tableNameAt(tokens, startOf(tokens)).database;
}

function startOf(tokens: Tokens): number {
  const at = tokens.findIndex(({ word }) => word === "TABLE" || word === "TABLES");
  if (at < 0) throw unsupported(tokens.slice(0, 2).map(({ text }) => text).join(" "));
  return at + 1;
}

function tablesOf(writer: SqlWriter, tokens: Tokens): readonly Named[] {
  return listOf(tokens.slice(startOf(tokens))).map((part) => {
    const { database, table, end } = tableNameAt(part, 0);
    const rest = part.slice(end).filter(({ word }) => !OPTION.test(word) && word !== "UPGRADE");
    if (rest.length > 0) throw unsupported(`${rest[0]!.text} after a table name`);
    writer.table(database, table);
    const place = database === undefined ? toBinary(writer.facts.database) : plainName(database.text);
    const name = plainName(table.text);
    return { title: quoted(`${place}.${name}`), name: quoted(name), token: table };
  });
}
