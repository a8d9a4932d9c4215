/** Translates INSERT and REPLACE, including the MySQL forms that SQLite lacks. */
import { syntaxFailure } from "../../failure.ts";
import { forSqlite } from "../expressions/conversions.ts";
import { type Clause, clausesOf, cutAt, listOf, NO_TOKENS } from "../grammar/clauses.ts";
import { made, type Token } from "../grammar/statement.ts";
import { isName, type TableName, tableNameAt } from "../grammar/tables.ts";
import { asName, inBackticks, keyOf, plainName, toBinary } from "../literals.ts";
import type { SqlWriter } from "../sql_writer.ts";
import { assignmentsOf, assignmentsText, isDefault, withDefaults } from "./assignments.ts";
import { NewRow, type RowName } from "./new_row.ts";
import { returningText } from "./joined_rows.ts";
import { queryOf } from "./query.ts";

type Tokens = readonly Token[];

const CLAUSES: ReadonlySet<string> = new Set(["SET", "VALUES", "VALUE", "SELECT", "WITH", "DEFAULT"]);
/**
 * `INSERT … SET` is split only at SET, so that the DEFAULT in `SET a = DEFAULT` is not mistaken for the start
 * of a clause.
 */
const ONLY_SET: ReadonlySet<string> = new Set(["SET"]);
const ENDS: ReadonlySet<string> = new Set(["ON", "RETURNING"]);
/** MySQL's scheduling hints, which are ignored. */
const PRIORITY = /^(?:LOW_PRIORITY|DELAYED|HIGH_PRIORITY)$/;
const IS_QUERY: ReadonlySet<string> = new Set(["SELECT", "WITH"]);

/** A parsed INSERT or REPLACE. */
export interface Insert {
  /** The leading keywords, such as `INSERT OR IGNORE` or `REPLACE`. */
  readonly verb: string;
  readonly name: TableName;
  /** The alias in SQLite's `INSERT INTO t AS x`. */
  readonly alias: Token | undefined;
  /** Undefined if the statement has no column list. */
  readonly columns: readonly Token[] | undefined;
  /** The values of each row, or undefined if a query supplies them. */
  readonly rows: readonly (readonly Tokens[])[] | undefined;
  readonly query: Tokens;
  /** MySQL 8's alias for the new row and its columns. */
  readonly row: RowName | undefined;
  /** The ON DUPLICATE KEY UPDATE, ON CONFLICT and RETURNING clauses. */
  readonly rest: readonly Clause[];
}

export function insert(writer: SqlWriter, tokens: Tokens): void {
  const parsed = insertOf(tokens);
  const { columns } = parsed;
  const rows = columns === undefined ? withoutGenerated(writer, parsed) : parsed.rows;
  const table = writer.table(parsed.name.database, parsed.name.table);
  writer.tables.table(parsed.name.table.text, parsed.alias?.text);
  const alias = parsed.alias === undefined ? "" : ` AS ${parsed.alias.text}`;
  writer.failsOnWarnings = !parsed.verb.endsWith("IGNORE");
  const { source } = writer.tableFacts(parsed.name);
  const name = keyOf((parsed.alias ?? parsed.name.table).text);
  writer.scope.sources.push({ name, columns: source }, { name: "excluded", columns: source });
  const start = `${parsed.verb} INTO ${table.trim()}${alias}`;
  if (rows === undefined) {
    const isAmbiguous = parsed.rest.some(({ name }) => name === "ON");
    const query = writer.inScope(
      () => queryOf(writer, isAmbiguous ? withWhere(parsed.query) : parsed.query, "subquery"),
      null,
    ).text();
    return writer.add(`${start}${columnsText(columns)}${spaced(query)}${restText(writer, parsed)}`);
  }
  const hasDefaults = rows.some((row) => row.some(isDefault));
  const named = hasDefaults ? columns ?? columnsOf(writer, parsed.name) : columns;
  for (
    const { columns: kept, rows: own } of hasDefaults ? withoutDefaults(named!, rows) : [{ columns, rows }]
  ) {
    if (kept?.length === 0 || own[0]!.length === 0) {
      for (const _ of own) writer.add(`${start} DEFAULT VALUES${restText(writer, parsed)}`);
      continue;
    }
    let values = "";
    for (const row of own) {
      if (values !== "") values += ", ";
      values += "(";
      for (let at = 0; at < row.length; at += 1) {
        values += (at === 0 ? "" : ", ") + storedText(writer, row[at]!);
      }
      values += ")";
    }
    writer.add(`${start}${columnsText(kept)} VALUES ${values}${restText(writer, parsed)}`);
  }
}

function storedText(writer: SqlWriter, tokens: Tokens): string {
  const value = writer.value(tokens);
  return value.constant === undefined ? forSqlite(writer, value).sql : value.sql;
}

function columnsText(columns: Tokens | undefined): string {
  return columns === undefined ? "" : ` (${columns.map(({ text }) => asName(text)).join(", ")})`;
}

function spaced(text: string): string {
  return text.startsWith(" ") ? text : ` ${text}`;
}

/** @throws MysqlFailure if the statement is malformed */
export function insertOf(tokens: Tokens): Insert {
  let verb = tokens[0]!.word;
  let at = 1;
  for (; PRIORITY.test(tokens[at]?.word ?? ""); at += 1);
  if (tokens[at]?.word === "OR") {
    verb += ` OR ${tokens[at + 1]?.word}`;
    at += 2;
  } else if (tokens[at]?.word === "IGNORE") {
    if (verb === "INSERT") verb += " OR IGNORE";
    at += 1;
  }
  if (tokens[at]?.word === "INTO") at += 1;
  const name = tableNameAt(tokens, at);
  at = name.end;
  const alias = tokens[at]?.word === "AS" ? tokens[at + 1] : undefined;
  if (alias !== undefined) at += 2;
  const list = tokens[at]?.kind === "group" && !IS_QUERY.has(tokens[at]!.inner[0]?.word ?? "")
    ? tokens[at++]!
    : undefined;
  const columns = list === undefined ? undefined : listOf(list.inner).map(columnOf);
  // Split at ON first, because the VALUES in `ON DUPLICATE KEY UPDATE a = VALUES(a)` does not start a clause.
  const clauses = clausesOf(tokens.slice(at), ENDS);
  const rest = clauses.filter((clause) => clause.name !== "");
  const source = clauses[0]?.name === "" ? clauses[0].body : NO_TOKENS;
  const [first] = clausesOf(source, source[0]?.word === "SET" ? ONLY_SET : CLAUSES);
  const isQuery = first?.name === "SELECT" || first?.name === "WITH" || first?.name === "";
  const query = isQuery ? source : NO_TOKENS;
  return { verb, name, alias, query, rest, ...givenRows(first, columns, isQuery) };
}

function columnOf(tokens: Tokens): Token {
  const last = tokens.at(-1);
  if (last === undefined || !isName(last)) throw syntaxFailure("INSERT needs column names");
  return last;
}

function givenRows(
  clause: Clause | undefined,
  columns: readonly Token[] | undefined,
  isQuery: boolean,
): Pick<Insert, "columns" | "rows" | "row"> {
  if (clause === undefined) throw syntaxFailure("INSERT needs VALUES, SET or a query");
  const { name, body } = clause;
  if (isQuery) return { columns, rows: undefined, row: undefined };
  // A row alias such as `AS new (a, b)` follows the values.
  const as = body.findIndex(({ word }) => word === "AS");
  const own = as < 0 ? body : body.slice(0, as);
  const row = as < 0 ? undefined : {
    name: plainName(body[as + 1]?.text ?? "").toLowerCase(),
    columns: listOf(body[as + 2]?.inner ?? []).map((column) =>
      plainName(column[0]?.text ?? "").toLowerCase()
    ),
  };
  if (name === "SET") {
    const pairs = assignmentsOf(own);
    return { columns: pairs.map(({ column }) => column), rows: [pairs.map(({ value }) => value)], row };
  }
  if (name === "DEFAULT") return { columns: [], rows: [[]], row };
  const rows: (readonly Tokens[])[] = [];
  for (const token of own) {
    if (token.kind === "group") rows.push(listOf(token.inner));
    else if (token.word !== "," && token.word !== "ROW") {
      throw syntaxFailure(`Unexpected ${token.text} after VALUES`);
    }
  }
  if (rows.length === 0) throw syntaxFailure("VALUES needs values in parentheses");
  return { columns, rows, row };
}

/** Removes the values for generated columns, which MariaDB dumps include. */
function withoutGenerated(writer: SqlWriter, { name, rows }: Insert): Insert["rows"] {
  const isGiven = writer.tableFacts(name).columns.map(({ isGenerated }) => !isGenerated);
  if (rows === undefined || !isGiven.includes(false)) return rows;
  return rows.map((row) => row.length === isGiven.length ? row.filter((_, at) => isGiven[at]) : row);
}

/** Returns all columns of a table in order. */
function columnsOf(writer: SqlWriter, name: TableName): readonly Token[] {
  return writer.existingTable(name).columns.filter(({ isGenerated }) => !isGenerated)
    .map((column) => made("sqlite", inBackticks(toBinary(column.name))));
}

interface Block {
  readonly columns: readonly Token[] | undefined;
  readonly rows: readonly (readonly Tokens[])[];
}

/**
 * Groups consecutive rows that use DEFAULT for the same columns into one statement. SQLite applies a default
 * only if the statement omits the column.
 */
function withoutDefaults(columns: readonly Token[], rows: readonly (readonly Tokens[])[]): readonly Block[] {
  const blocks: {
    readonly key: string;
    readonly columns: readonly Token[];
    readonly rows: (readonly Tokens[])[];
  }[] = [];
  for (const row of rows) {
    const key = row.map((value) => isDefault(value) ? 0 : 1).join("");
    const kept = row.filter((value) => !isDefault(value));
    if (blocks.at(-1)?.key === key) blocks.at(-1)!.rows.push(kept);
    else blocks.push({ key, columns: columns.filter((_, at) => key[at] !== "0"), rows: [kept] });
  }
  return blocks;
}

/**
 * Adds `WHERE TRUE`, because SQLite would mistake an ON that directly follows a table name for a join
 * condition.
 */
function withWhere(query: Tokens): Tokens {
  const has = (...words: readonly string[]): boolean => query.some(({ word }) => words.includes(word));
  if (!has("FROM") || has("WHERE", "GROUP", "ORDER", "LIMIT", "HAVING")) return query;
  return [...query, made("word", "WHERE"), made("word", "TRUE")];
}

function restText(writer: SqlWriter, { rest, row, columns = [], name, query }: Insert): string {
  let text = "";
  for (const clause of rest) {
    const { body } = clause;
    if (clause.name === "RETURNING") {
      writer.isReturning = true;
      text += returningText(writer, [clause]);
      continue;
    }
    writer.updatesOthers = true;
    if (body[0]?.word === "DUPLICATE") {
      const newRow = new NewRow(row, query, columns, name.table);
      const assigned = withDefaults(writer, name, assignmentsOf(body.slice(3)));
      const changes = assigned.map((each) => ({ ...each, value: newRow.in(each.value) }));
      writer.isUpsert = true;
      text += ` ON CONFLICT DO UPDATE SET${assignmentsText(writer, changes, [name.table])}`;
      writer.isUpsert = false;
    } else text += conflictText(writer, body);
  }
  return text;
}

/** Translates SQLite's own `ON CONFLICT … DO UPDATE SET … WHERE …`, whose assignments are simultaneous. */
function conflictText(writer: SqlWriter, tokens: Tokens): string {
  const [head, action] = cutAt(tokens, "SET");
  const start = ` ON ${writer.verbatim(head).trim()}`;
  if (action === undefined) return start;
  const [list, condition] = cutAt(action, "WHERE");
  const assignments = listOf(list).map((part) => {
    const [column, value = NO_TOKENS] = cutAt(part, "=");
    return `${writer.verbatim(column).trim()} = ${storedText(writer, value)}`;
  });
  return `${start} SET ${assignments.join(", ")}${
    condition === undefined ? "" : ` WHERE ${writer.value(condition).sql}`
  }`;
}
