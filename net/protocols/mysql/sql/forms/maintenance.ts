/** Translates CHECK TABLE and related statements into queries that return MySQL's result columns. */
import { unsupported } from "../../failure.ts";
import { PREFIX } from "../../functions/mysql_functions.ts";
import { listOf } from "../grammar/clauses.ts";
import type { Token } from "../grammar/statement.ts";
import { tableNameAt } from "../grammar/tables.ts";
import { plainName, quoted, toBinary, toText } from "../literals.ts";
import { quoteName } from "../../../../../core/sql_text/quote_name.ts";
import { FREE_BYTES } from "../server_tables.ts";
import type { SqlWriter } from "../sql_writer.ts";

type Tokens = readonly Token[];

interface Named {
  /** The qualified name, such as `shop.t`, as a SQL literal. */
  readonly title: string;
  /** The table name as a SQL literal. */
  readonly name: string;
  readonly database: Token | undefined;
  readonly token: Token;
}

/** The reason that ANALYZE TABLE skipped a table, or failed for it. */
export interface NotAnalyzed {
  readonly message: string;
  readonly isError: boolean;
}

/** The session analyzes the tables, and then runs the query that `report` returns. */
export interface Analysis {
  readonly kind: "analyze";
  readonly tables: readonly string[];
  readonly report: (problems: ReadonlyMap<string, NotAnalyzed>) => string;
}

/** The type of a result row and the SQL for its text, as binary strings. */
type Message = readonly [type: string, sql: string];

const OK: Message = ["status", "'OK'"];
const FAILED: Message = ["status", "'Operation failed'"];
const OPTION = /^(?:QUICK|FAST|MEDIUM|EXTENDED|CHANGED|USE_FRM|FOR)$/;

/** Translates CHECK TABLE and REPAIR TABLE, which read the whole table and its indexes. */
export function check(writer: SqlWriter, tokens: Tokens): void {
  const action = tokens[0]!.word.toLowerCase();
  const rows = tablesOf(writer, tokens).flatMap((table) => {
    const { title, name } = table;
    const fault =
      `(SELECT nullif(group_concat(integrity_check, '; '), 'ok') FROM pragma_integrity_check(${name}))`;
    const checked = `SELECT ${title} AS "Table", ${quoted(action)} AS Op,
      iif(fault IS NULL, 'status', 'error') AS Msg_type, coalesce(fault, 'OK') AS Msg_text
      FROM (SELECT ${fault} AS fault) WHERE ${existsText(table)}`;
    return [checked, ...reportRows(table, action, [])];
  });
  writer.add(rows.join(" UNION ALL "));
}

export function optimize(writer: SqlWriter, tokens: Tokens): void {
  const note: Message = [
    "note",
    `coalesce('The database has ' || nullif(${FREE_BYTES}, 0) || ' free bytes, which new rows reuse; '
      || 'run VACUUM to shrink its file', 'Not needed: free pages are reused automatically')`,
  ];
  const rows = tablesOf(writer, tokens).flatMap((table) => reportRows(table, "optimize", [note, OK]));
  writer.add(rows.join(" UNION ALL "));
}

export function analyze(writer: SqlWriter, tokens: Tokens): void {
  const named = tablesOf(writer, tokens).map((table) => {
    const { schema: [stored], columns } = writer.tableFacts({ database: table.database, table: table.token });
    const isAnalyzed = stored?.type === "table" && columns[0]?.isTemporary !== true;
    return { table, name: isAnalyzed ? stored.name : undefined };
  });
  const text = (problems: ReadonlyMap<string | undefined, NotAnalyzed>): string =>
    named.flatMap(({ table, name }) => reportRows(table, "analyze", messagesOf(problems.get(name))))
      .join(" UNION ALL ");
  writer.add(text(new Map()));
  writer.action = {
    kind: "analyze",
    tables: named.flatMap(({ name }) => name ?? []),
    report: (problems) => toText(text(problems))!,
  };
}

function messagesOf(problem: NotAnalyzed | undefined): readonly Message[] {
  if (problem === undefined) return [OK];
  const text = quoted(toBinary(problem.message));
  return problem.isError ? [["Error", text], FAILED] : [["note", text], OK];
}

/** Returns queries for the messages about an existing table, and for the error about a missing one. */
function reportRows(table: Named, action: string, messages: readonly Message[]): readonly string[] {
  const { title } = table;
  const found = existsText(table);
  const row = (
    type: string,
    sql: string,
    condition: string,
  ): string => `SELECT ${title} AS "Table", ${quoted(action)} AS Op, ${
    quoted(type)
  } AS Msg_type, ${sql} AS Msg_text
      WHERE ${condition}`;
  return [
    ...messages.map(([type, sql]) => row(type, sql, found)),
    row("Error", `'Table ''' || ${title} || ''' doesn''t exist'`, `NOT ${found}`),
    row(...FAILED, `NOT ${found}`),
  ];
}

function existsText({ name }: Named): string {
  return `EXISTS (SELECT 1 FROM main.sqlite_schema WHERE name = ${name} COLLATE NOCASE)`;
}

/** Translates CHECKSUM TABLE. The checksum is independent of row order, and differs from MySQL's. */
export function checksum(writer: SqlWriter, tokens: Tokens): void {
  const rows = tablesOf(writer, tokens).map(({ title, token }) => {
    const { columns } = writer.existingTable({ database: databaseOf(tokens), table: token });
    const row = columns.filter(({ isGenerated }) => !isGenerated).map(({ name }) =>
      `quote(${quoteName(toBinary(name))})`
    ).join(" || ',' || ");
    return `SELECT ${title} AS "Table", coalesce(sum(${PREFIX}crc32(${row})), 0) & 4294967295 AS "Checksum"
      FROM ${writer.schemaOf(databaseOf(tokens), token)}.${quoteName(plainName(token.text))}`;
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
    return { title: quoted(`${place}.${name}`), name: quoted(name), database, token: table };
  });
}
