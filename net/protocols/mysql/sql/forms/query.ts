/** Translates queries: SELECT, UNION, WITH and VALUES. */
import { syntaxFailure, unsupported } from "../../failure.ts";
import { type Clause, clausesOf, isNext, listOf } from "../grammar/clauses.ts";
import { isName, type TableItem, tablesOf } from "../grammar/tables.ts";
import { asJson } from "../grammar/json_values.ts";
import { aliasOf } from "../grammar/operators.ts";
import type { Token } from "../grammar/statement.ts";
import { ownVariable, plainName, toText } from "../literals.ts";
import { FOUND_ROWS, type SqlWriter } from "../sql_writer.ts";
import { expressionTypes } from "./expression_types.ts";
import { withoutHaving } from "./having.ts";

type Tokens = readonly Token[];

const CLAUSES: ReadonlySet<string> = new Set(
  "SELECT FROM WHERE GROUP HAVING WINDOW ORDER LIMIT UNION EXCEPT INTERSECT VALUES INTO FOR LOCK PROCEDURE"
    .split(" "),
);
/** MySQL execution hints that appear between SELECT and the column list. */
const NEEDLESS_OPTIONS: ReadonlySet<string> = new Set(
  ("ALL HIGH_PRIORITY SQL_BIG_RESULT SQL_BUFFER_RESULT SQL_CACHE SQL_CALC_FOUND_ROWS SQL_NO_CACHE SQL_SMALL_RESULT " +
    "STRAIGHT_JOIN").split(" "),
);
const COMBINES: ReadonlySet<string> = new Set(["UNION", "EXCEPT", "INTERSECT"]);
/** MySQL truncates longer column names. */
const COLUMN_NAME_MAX = 256;
const INTEGER_DIGITS = 18;

/** Translates a subquery. */
export function queryText(writer: SqlWriter, tokens: Tokens): string {
  return written(writer, clausesOf(tokens, CLAUSES), false);
}

/** Translates a query whose rows are returned or inserted, preserving the column names that the client wrote. */
export function resultText(writer: SqlWriter, tokens: Tokens): string {
  return written(writer, clausesOf(tokens, CLAUSES), true);
}

/** Translates a top-level query. */
export function query(writer: SqlWriter, tokens: Tokens): void {
  const clauses = clausesOf(tokens, CLAUSES);
  const { prefix } = writer;
  writer.into = variablesOf(clauses);
  writer.add(written(writer, clauses, true));
  if (!clauses.some(({ name, body }) => name === "SELECT" && body[0]?.word === COUNTS_ALL)) return;
  // Count the rows without the LIMIT for FOUND_ROWS().
  writer.prefix = prefix;
  writer.into = FOUND_ROWS;
  const all = clauses.filter(({ name }) => name !== "LIMIT" && name !== "ORDER");
  writer.add(`SELECT count(*) FROM (${written(writer, all, false).trim()})`);
}

const COUNTS_ALL = "SQL_CALC_FOUND_ROWS";

/** Returns the variables in `SELECT … INTO @a, @b`. */
function variablesOf(clauses: readonly Clause[]): readonly string[] | undefined {
  const into = clauses.find(({ name }) => name === "INTO");
  return into && listOf(into.body).map(([variable]) => {
    const own = variable?.kind === "variable" ? ownVariable(variable.text) : undefined;
    if (own !== undefined) return own;
    throw unsupported(`SELECT … INTO ${variable?.text ?? "nothing"} (INTO takes variables such as @a)`);
  });
}

function written(writer: SqlWriter, clauses: readonly Clause[], isResponse: boolean): string {
  let text = "";
  for (const clause of withoutHaving(clauses)) text += clauseText(writer, clause, isResponse);
  return text;
}

function clauseText(writer: SqlWriter, clause: Clause, isResponse: boolean): string {
  const { name, head, body } = clause;
  switch (name) {
    case "":
      return body[0]?.word === "WITH" ? withText(writer, body) : combined(writer, body, isResponse);
    case "SELECT":
      return select(writer, clause, isResponse);
    case "FROM":
      if (body.length === 1 && body[0]!.word === "DUAL") return "";
      return rawText(head) + fromText(writer, body, isResponse);
    case "UNION":
    case "EXCEPT":
    case "INTERSECT":
      if (isResponse) writer.tables.isCombined = true;
      return rawText(head) + combined(writer, body, isResponse);
    case "GROUP":
      if (isNext(body, body.length - 2, "WITH", "ROLLUP")) {
        throw unsupported("GROUP BY … WITH ROLLUP (add the totals with UNION ALL)");
      }
      break;
    case "LIMIT":
      return rawText(head) + writer.expression(body.map(withoutEnd));
    case "INTO":
      if (!isResponse) throw unsupported("SELECT … INTO in a subquery");
      return "";
    case "PROCEDURE":
      throw unsupported("SELECT … PROCEDURE");
    // The session takes the lock before it runs the query. See `locking.ts`.
    case "FOR":
    case "LOCK":
      return "";
  }
  return rawText(head) + writer.expression(body);
}

/** Returns the tokens' text without translating it. */
export function rawText(tokens: Tokens): string {
  let text = "";
  for (const token of tokens) text += token.gap + token.text;
  return text;
}

/** MySQL's idiom for no limit, `LIMIT 5, 18446744073709551615`, becomes -1 in SQLite. */
function withoutEnd(token: Token): Token {
  return token.kind === "number" && token.text.length > INTEGER_DIGITS ? { ...token, text: "-1" } : token;
}

/**
 * Translates the query after UNION. SQLite does not accept a parenthesized query there, so such a query
 * becomes a subquery.
 */
function combined(writer: SqlWriter, body: Tokens, isResponse: boolean): string {
  let text = "";
  for (const token of body) {
    if (token.kind !== "group") {
      if (token.word !== "DISTINCT") text += token.gap + token.text;
      if (token.word !== "ALL" && token.word !== "DISTINCT") {
        throw syntaxFailure(`Unexpected ${token.text} in the query`);
      }
      continue;
    }
    text += ` SELECT * FROM (${
      isResponse ? resultText(writer, token.inner) : queryText(writer, token.inner)
    })`;
  }
  return text;
}

/** Translates `WITH a AS (…), b (c) AS (…)`. */
export function withText(writer: SqlWriter, tokens: Tokens): string {
  const first = tokens[1]?.word === "RECURSIVE" ? 2 : 1;
  const queries = listOf(tokens.slice(first));
  // Register all names first, because a common table expression may refer to one that is defined later.
  for (const [name] of queries) {
    if (name !== undefined) writer.queries.add(plainName(name.text).toLowerCase());
  }
  const texts = queries.map((query) =>
    query.map((token) => token.gap + (token.kind === "group" ? writer.group(token) : token.text)).join("")
  );
  return rawText(tokens.slice(0, first)) + texts.join();
}

function select(writer: SqlWriter, { head, body }: Clause, isResponse: boolean): string {
  let start = 0;
  let text = rawText(head);
  for (;; start += 1) {
    const token = body[start];
    if (token === undefined) throw syntaxFailure("SELECT needs at least one column");
    if (token.word === "DISTINCT" || token.word === "DISTINCTROW") text += `${token.gap}DISTINCT`;
    else if (!NEEDLESS_OPTIONS.has(token.word)) break;
  }
  const all = start === 0 ? body : body.slice(start);
  return text + (isResponse ? resultColumns(writer, all) : writer.expression(all));
}

/**
 * Translates the result columns. MySQL names a column after the expression as the client wrote it, so
 * rewritten expressions get an alias.
 */
export function resultColumns(writer: SqlWriter, tokens: Tokens): string {
  const columns = listOf(tokens);
  writer.tables.columns(
    columns.map(qualifierOf),
    columns.some((column) => column.at(-1)?.word === "*"),
    expressionTypes(columns),
  );
  let text = "";
  for (const [at, column] of columns.entries()) {
    const [first, last] = [column[0], column.at(-1)];
    if (first === undefined) throw syntaxFailure("A column is missing between two commas");
    const own = writer.expression(asJson(column) ?? column);
    text += at === 0 ? own : `,${own}`;
    const isColumn = column.every((token, at) => at % 2 === 0 ? isName(token) : token.word === ".");
    if (isColumn || last!.word === "*" || aliasOf(column) !== undefined) continue;
    const isText = column.length === 1 && first.kind === "string" && first.text !== "";
    const name = isText ? first.text : writer.statement.textOf(first.start, last!.end);
    const canBeName = name.length <= COLUMN_NAME_MAX && !name.includes("\0") && toText(name) !== undefined;
    if (canBeName && name !== own.trim()) text += ` AS \`${name.replaceAll("`", "``")}\``;
  }
  return text;
}

/**
 * Returns a column's table qualifier. Returns an empty string for a parenthesized expression, and undefined
 * in all other cases.
 */
function qualifierOf(column: Tokens): string | undefined {
  const [first, point, , next] = column;
  if (first?.kind === "group") return "";
  const isColumn = point?.word === "." &&
    (next === undefined || next.word === "AS" || next.kind !== "symbol");
  return isColumn && isName(first!) ? first!.text : undefined;
}

export function fromText(writer: SqlWriter, tokens: Tokens, isResponse = false): string {
  let text = "";
  for (const item of tablesOf(tokens)) text += tableText(writer, item, isResponse);
  return text;
}

/** @param isResponse whether the table's columns are returned to the client */
export function tableText(writer: SqlWriter, item: TableItem, isResponse = false): string {
  const { join, database, table, values, alias, rest } = item;
  let text = "";
  for (const token of join) text += token.gap + (token.word === "STRAIGHT_JOIN" ? "JOIN" : token.text);
  if (table.kind === "group") {
    const isQuery = /^(?:SELECT|WITH|VALUES)$/.test(table.inner[0]?.word ?? "");
    const isUnion = table.inner[0]?.kind === "group" && table.inner.some(({ word }) => COMBINES.has(word));
    const inner = isQuery || isUnion ? queryText(writer, table.inner) : fromText(writer, table.inner);
    text += `${table.gap}(${inner})`;
  } else if (values !== undefined) text += table.gap + table.text + values.gap + writer.group(values);
  else text += writer.table(database, table);
  if (isResponse) writer.tables.table(table.kind === "group" ? "" : table.text, alias?.text);
  if (alias !== undefined) text += ` AS ${writer.expression([{ ...alias, gap: "" }]).trim()}`;
  return rest.length === 0 ? text : text + writer.expression(rest);
}
