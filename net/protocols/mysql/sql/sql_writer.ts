/**
 * Tokens of MySQL's as SQLite's text. Literals are read as the client meant them and written as SQLite reads them: passed on unchanged,
 * a `\'` inside of a value would end the string and let the rest of it run as SQL.
 */
import { Buffer } from "node:buffer";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { MysqlFailure, syntaxFailure, tooLong, unsupported } from "../failure.ts";
import { ComparedDateTimes, type DateTimeColumns } from "./compared_date_times.ts";
import type { TableAlteration } from "./definition/table_change.ts";
import type { AccountStatement } from "./forms/accounts.ts";
import { isKept, withoutZeros } from "./exact_numbers.ts";
import { PREFIX } from "../functions/mysql_functions.ts";
import { CALLS, FUNCTIONS, rewritten } from "./functions.ts";
import { callOf } from "./grammar/arguments.ts";
import { listOf } from "./grammar/clauses.ts";
import { withSqliteOperators } from "./grammar/expressions.ts";
import { asJson } from "./grammar/json_values.ts";
import { operandEnd } from "./grammar/operators.ts";
import type { Statement, Token } from "./grammar/statement.ts";
import { isName, type TableName, tableNameAt } from "./grammar/tables.ts";
import { asName, blob, ownVariable, plainName, quoted, toBinary, toText } from "./literals.ts";
import {
  type KnownKind,
  type LockCall,
  type ParameterSource,
  ParameterSources,
} from "./parameter_sources.ts";
import { QueryTablesReader } from "./query_tables.ts";
import { serverTable } from "./server_tables.ts";
import { asOperand } from "./top_level.ts";

/** What a text can ask the server for. */
export interface ServerFacts {
  /** The database the client has chosen. */
  readonly database: string;
  /** Of `@@name`; undefined where there is no such variable. */
  variable(name: string): string | number | undefined;
  /** Of functions without arguments, such as `DATABASE()`, by their names in capitals. */
  fact(name: string): string | number | bigint | undefined;
  /** Of `@name`, which the client has set; null where it has not. */
  own(name: string): SqlParameter;
  /** What a named lock has answered to the statement that runs. */
  lock(call: LockCall): SqlParameter;
  /** Undefined where it is not known yet, see `TableNeeded`. */
  table(database: string, name: string): TableFacts | undefined;
  /** The same of what a table keeps in columns of days and moments; empty where there is no such table. */
  moments(database: string, name: string): DateTimeColumns | undefined;
}

/** A table that is there. */
export interface TableFacts {
  readonly columns: readonly string[];
  /** How SQLite says that the table, its indexes and its triggers were made, in this order. */
  readonly schema: readonly { readonly type: string; readonly name: string; readonly sql: string }[];
}

/** The translation can only go on when it knows a table. Then the same statement is translated again. */
export class TableNeeded extends Error {
  override readonly name = "TableNeeded";

  constructor(readonly database: string, readonly table: string, readonly needs: "all" | "moments" = "all") {
    super(`The table ${table} must be known`);
  }
}

/** For SQLite, with what its parameters `?1`, `?2` and so on stand for. */
export interface SqliteStatement {
  readonly text: string;
  readonly sources: readonly ParameterSource[];
  /** What keeps the values of its only row: the client's variables, or FOUND_ROWS(). */
  readonly into: readonly string[] | typeof FOUND_ROWS | undefined;
}

export const FOUND_ROWS = "FOUND_ROWS";

type Tokens = readonly Token[];

/** SQLite takes texts of 4 MiB; one with more literals than that is for several statements. */
const LITERAL_LENGTH_MAX = 64 * 1024;
const BEGINS_QUERY: ReadonlySet<string> = new Set(["SELECT", "WITH", "VALUES"]);
/** Words and signs with which the pattern of a LIKE goes on. */
const IN_PATTERN: ReadonlySet<string> = new Set([..."|+-*/%&~<>", "||", "<=", ">=", "COLLATE"]);
/** Signs that ask which side is larger. */
const ORDERS: ReadonlySet<string> = new Set(["<", ">", "<=", ">="]);
/** Words that mean something to SQLite only where a statement is no query. */
const NAMES: ReadonlySet<string> = new Set(["COMMIT", "TRANSACTION"]);
const ROWS = /^(?:|WITH|SELECT|INSERT|REPLACE|UPDATE|DELETE|CREATE)$/;
/** `N'a'`, `DATE '2020-01-02'`: the text means the same without them. */
const BEFORE_STRINGS = /^(?:N|DATE|TIME|TIMESTAMP)$/;
const CHARACTER_SET = /^_(?:binary|utf8|utf8mb3|utf8mb4|latin1|ascii)$/i;
const COLLATION = /^(?:utf8|utf8mb3|utf8mb4|latin1|ascii)_\w+$/i;
/** Calls that stand for `->>`: clients are shown the operator in a schema. */
const UNQUOTED = /^JSON_(?:TEXT|VALUE)_AT$/;
const LOCKS: ReadonlySet<string> = new Set(
  "GET_LOCK RELEASE_LOCK IS_FREE_LOCK IS_USED_LOCK RELEASE_ALL_LOCKS".split(" "),
);
const SCHEMA_OF_ALL = "information_schema";
/** Words in front of the names of tables in statements that have no form of their own. */
const BEFORE_TABLES: ReadonlySet<string> = new Set(
  "FROM JOIN INTO UPDATE TABLE VIEW ON DESCRIBE DESC EXPLAIN".split(" "),
);

/** A list of tokens that is being written. */
interface Cursor {
  readonly tokens: Tokens;
  /** The next one. */
  at: number;
  text: string;
  /** What was written last. */
  last: string;
}

export class SqlWriter {
  readonly facts: ServerFacts;
  readonly statement: Statement;
  readonly #query: (writer: SqlWriter, tokens: Tokens) => string;
  readonly tables = new QueryTablesReader();
  /** What WITH gives a name to, in small letters. */
  readonly queries = new Set<string>();
  /** Databases that tables are said to be in; an empty text for a table without one. */
  readonly #databases = new Set<string>();
  readonly #dateTimes: ComparedDateTimes;
  readonly #written: SqliteStatement[] = [];
  #sources = new ParameterSources();
  /** Of the next statement: WITH, EXPLAIN. */
  prefix = "";
  /** Of the next statement, see `SqliteStatement`. */
  into: SqliteStatement["into"];
  /** See `Translated`. */
  readonly alterations: TableAlteration[] = [];
  account: AccountStatement | undefined;
  unless: string | undefined;
  readonly emptied: string[] = [];
  updatesOthers = false;
  isReturning = false;
  /** SQLite keeps the text, and runs it for everybody. */
  isDefinition = false;
  /** What `VALUES(a)`, or the name of the new row, stands for in ON DUPLICATE KEY UPDATE. */
  isUpsert = false;
  /** The column that is set to LAST_INSERT_ID(value). */
  idColumn: string | undefined;
  /** A number has more digits than SQLite keeps. */
  hasLongNumbers = false;
  /** Characters by which functions have become longer. Some repeat a value, and with it all that is inside. */
  #growth = 0;
  /** Of the expression that is being written. */
  #depth = 0;

  /** @param query writes what begins with SELECT, WITH or VALUES */
  constructor(
    statement: Statement,
    facts: ServerFacts,
    query: (writer: SqlWriter, tokens: Tokens) => string,
  ) {
    this.statement = statement;
    this.facts = facts;
    this.#query = query;
    this.#dateTimes = new ComparedDateTimes(
      statement.tokens,
      this.queries,
      (name) => this.#dateTimesOf(name),
    );
  }

  /** One of the statements that the client's becomes. Its parameters are those that were written since the last one. */
  add(text: string): void {
    // Longer ones are not even joined to one text.
    if (text.length > LIMITS.statementBytesMax) throw tooLong();
    const own = this.prefix === "" || /^\s/.test(text) ? this.prefix + text : `${this.prefix} ${text}`;
    this.#written.push({ text: own.trim(), sources: this.#sources.all, into: this.into });
    this.#sources = new ParameterSources();
    this.prefix = "";
    this.into = undefined;
  }

  /** The statements that `write` adds, as one text: those in a trigger. */
  within(write: () => void): string {
    const before = this.#written.length;
    write();
    return this.#written.splice(before).map(({ text }) => ` ${text}`).join(";");
  }

  /** @throws MysqlFailure where the client's bytes are no text */
  finish(): readonly SqliteStatement[] {
    return this.#written.map((each) => {
      const text = toText(each.text);
      if (text !== undefined) return { ...each, text };
      throw syntaxFailure("The text is not UTF-8: say SET NAMES utf8mb4 and send that");
    });
  }

  get namesTables(): boolean {
    return this.#databases.size > 0;
  }

  /** SQLite runs a statement in one database, and calls it `main`. @returns undefined for that of the client */
  get database(): string | undefined {
    const own = this.facts.database;
    const foreign = [...this.#databases].filter((each) => each !== "" && each !== own);
    if (foreign.length === 0 || this.#databases.size === 1) return foreign[0];
    throw unsupported(`A statement with tables of several databases (${foreign.join(", ")} beside ${own})`);
  }

  /** What is known of a table. @throws TableNeeded */
  tableFacts(name: Omit<TableName, "end">): TableFacts {
    const facts = this.knownTable(name);
    if (facts === undefined) throw new TableNeeded(...this.#placeOf(name));
    return facts;
  }

  knownTable(name: Omit<TableName, "end">): TableFacts | undefined {
    return this.facts.table(...this.#placeOf(name));
  }

  #dateTimesOf(name: TableName): DateTimeColumns {
    const [database, table] = this.#placeOf(name);
    if (serverTable(database, table) !== undefined) return new Map();
    const columns = this.facts.moments(database, table);
    if (columns === undefined) throw new TableNeeded(database, table, "moments");
    return columns;
  }

  #placeOf({ database, table }: Omit<TableName, "end">): [database: string, table: string] {
    const nameOf = (text: string): string => toText(plainName(text)) ?? text;
    return [database === undefined ? this.facts.database : nameOf(database.text), nameOf(table.text)];
  }

  /** The name of a table, with the white space in front of it. */
  table(database: Token | undefined, { gap, text }: Token): string {
    if (database === undefined) {
      const name = plainName(text).toLowerCase();
      if (this.queries.has(name)) return gap + asName(text);
      const ofServer = serverTable(this.facts.database, name);
      if (ofServer !== undefined && /^\w+$/.test(ofServer)) {
        return `${gap || " "}${SCHEMA_OF_ALL}.${ofServer}`;
      }
      this.#databases.add("");
      return gap + asName(text);
    }
    const name = plainName(database.text);
    const ofServer = serverTable(name, plainName(text));
    if (ofServer !== undefined) {
      return `${database.gap}${SCHEMA_OF_ALL}.${/^\w+$/.test(ofServer) ? ofServer : "_"}`;
    }
    this.#databases.add(name);
    return `${database.gap}main.${asName(text)}`;
  }

  /** Values, columns, conditions, lists of them. */
  expression(list: Tokens): string {
    // Operators may stand in parentheses here that the client has not written.
    if (++this.#depth > LIMITS.parserDepthMax) throw tooLong();
    const own = withSqliteOperators(list, () => this.#joinsTexts);
    const tokens = this.statement.hasDateTimes ? this.#dateTimes.fitted(own) : own;
    const cursor: Cursor = { tokens, at: 0, text: "", last: "" };
    while (cursor.at < tokens.length) this.#take(cursor, tokens[cursor.at++]!);
    this.#depth -= 1;
    return cursor.text;
  }

  /** A statement without a form of its own: SQLite understands it, or says what it does not. */
  plain(tokens: Tokens): string {
    let text = "";
    let start = 0;
    for (let at = 0; at < tokens.length; at += 1) {
      const isBefore = BEFORE_TABLES.has(tokens[at]!.word) && tokens[at + 2]?.word === ".";
      if (!isBefore || !isName(tokens[at + 1]!)) continue;
      const { database, table, end } = tableNameAt(tokens, at + 1);
      text += this.expression(tokens.slice(start, at + 1)) + this.table(database, table);
      start = end;
      at = end - 1;
    }
    return text + this.expression(start === 0 ? tokens : tokens.slice(start));
  }

  #take(cursor: Cursor, token: Token): void {
    const { kind, text, gap } = token;
    switch (kind) {
      case "string":
        return this.#string(cursor, token);
      case "blob":
        return this.#blob(cursor, gap, Buffer.from(text, "hex"));
      case "number":
        this.hasLongNumbers ||= !isKept(text);
        // SQLite's parameters have numbers, and this one would go on with it.
        return emit(cursor, cursor.last.startsWith("?") ? " " : gap, withoutZeros(text));
      case "parameter":
        return emit(cursor, gap, this.#sources.addValue(Number(text), token.moment));
      case "variable":
        return this.#variable(cursor, token);
      case "group":
        return emit(cursor, gap, this.group(token));
      case "symbol":
        return this.#symbol(cursor, token);
      case "name":
      case "word":
        return this.#word(cursor, token);
      case "sqlite":
        return emit(cursor, gap, text);
    }
  }

  group({ inner }: Token): string {
    const word = inner[0]?.word ?? "";
    const isQuery = BEGINS_QUERY.has(word) && !(this.isUpsert && word === "VALUES");
    return `(${isQuery ? this.#query(this, inner) : this.expression(inner)})`;
  }

  #blob(cursor: Cursor, gap: string, bytes: Uint8Array): void {
    const isLong = bytes.length > LITERAL_LENGTH_MAX && !this.#isPrepared;
    if (isLong) emit(cursor, gap, this.#sources.add(bytes));
    else literal(cursor, gap, blob(bytes));
  }

  /** What a prepared statement keeps is counted by its text. */
  get #isPrepared(): boolean {
    return this.statement.isPrepared;
  }

  #string(cursor: Cursor, { gap, text }: Token): void {
    let value = text;
    // Strings side by side are one; SQLite would take the second for a name.
    while (cursor.tokens[cursor.at]?.kind === "string") value += cursor.tokens[cursor.at++]!.text;
    this.hasLongNumbers ||= !isKept(value);
    const utf8 = toText(value);
    // Some clients write bytes as if they were text.
    if (utf8 === undefined) return this.#blob(cursor, gap, Buffer.from(value, "latin1"));
    if (!this.#isPrepared && utf8.length > LITERAL_LENGTH_MAX) emit(cursor, gap, this.#sources.add(utf8));
    else literal(cursor, gap, quoted(value));
  }

  #variable(cursor: Cursor, { gap, text }: Token): void {
    const own = ownVariable(text);
    if (own !== undefined) return this.#known(cursor, gap, "own", own);
    const name = text.replace(/^@@(?:(?:session|global|local)\.)?/i, "").toLowerCase();
    if (this.facts.variable(name) === undefined) {
      throw new MysqlFailure(1193, "HY000", `Unknown system variable '${name}'`);
    }
    this.#known(cursor, gap, "variable", name);
  }

  /** What the connection knows may be another thing when the statement runs, or runs again. */
  #known(cursor: Cursor, gap: string, kind: KnownKind, name: string): void {
    if (this.isDefinition) {
      throw unsupported(`${name} in a view, a trigger or a column: it would stay what it is now; it`);
    }
    emit(cursor, gap === "" && cursor.last !== "" ? " " : gap, this.#sources.addKnown(kind, name));
  }

  #symbol(cursor: Cursor, { gap, text }: Token): void {
    switch (text) {
      case "<=>":
        return emit(cursor, gap, " IS ");
      case "&&":
        return emit(cursor, gap, " AND ");
      case "/":
        // SQLite would leave out the rest of whole numbers.
        return emit(cursor, gap, "* 1.0 /");
      case ":=":
        throw unsupported("A variable that changes while a query runs (say SET @a = …): `@a := …`");
    }
    emit(cursor, gap, text);
    if (ORDERS.has(text)) this.#comparedNumber(cursor);
  }

  /** `name < 10` compares numbers for MySQL. SQLite reads a column of texts as numbers only where the other side has a type. */
  #comparedNumber(cursor: Cursor): void {
    const { tokens, at } = cursor;
    const [column, number, next] = [tokens[at - 2], tokens[at], tokens[at + 1]];
    const isPlain = column !== undefined && isName(column) && number?.kind === "number" &&
      next?.kind !== "symbol";
    if (!isPlain) return;
    cursor.at += 1;
    this.hasLongNumbers ||= !isKept(number.text);
    emit(cursor, number.gap, `CAST(${withoutZeros(number.text)} AS NUMERIC)`);
  }

  get #isAboutRows(): boolean {
    return ROWS.test(this.statement.tokens[0]?.word ?? "");
  }

  get #joinsTexts(): boolean {
    const mode = this.facts.variable("sql_mode");
    return mode === undefined || /PIPES_AS_CONCAT|ANSI/i.test(String(mode));
  }

  #word(cursor: Cursor, token: Token): void {
    const { gap, text, word, kind } = token;
    if (text.startsWith("$")) throw syntaxFailure(`The name ${text} needs backticks`);
    const next = cursor.tokens[cursor.at];
    if (next?.word === ".") return this.#qualified(cursor, token);
    if (kind === "name") return emit(cursor, gap, text);
    if (word === "" || (NAMES.has(word) && this.#isAboutRows)) return emit(cursor, gap, asName(text));
    // Where it stands alone it means those tables: see `information_schema.ts`.
    if (text.toLowerCase() === SCHEMA_OF_ALL) return emit(cursor, gap, `\`${text}\``);
    switch (next?.kind) {
      case "group":
        if (this.#call(cursor, token, next)) return;
        break;
      case "string":
        if (word === "_BINARY") {
          cursor.at += 1;
          return this.#blob(cursor, gap, Buffer.from(next.text, "latin1"));
        }
        if (BEFORE_STRINGS.test(word) || CHARACTER_SET.test(text)) return;
        break;
      case "blob":
        if (CHARACTER_SET.test(text)) return;
        break;
      case "word":
        if (word === "COLLATE" && COLLATION.test(next.text)) {
          cursor.at += 1;
          return emit(cursor, gap, `COLLATE ${/_ci$/i.test(next.text) ? "NOCASE" : "BINARY"}`);
        }
    }
    if (word === "RLIKE" || word === "REGEXP") {
      if (this.isDefinition) throw notInSchema(word);
      return emit(cursor, gap, "REGEXP");
    }
    emit(cursor, gap, text);
    if (word === "LIKE") this.#pattern(cursor);
  }

  /** `a.b` is a column of a table, `a.b.c` one of a table in a database. */
  #qualified(cursor: Cursor, { gap, text }: Token): void {
    const { tokens, at } = cursor;
    const isInDatabase = tokens[at + 2]?.word === "." && cursor.last !== ".";
    if (!isInDatabase) return emit(cursor, gap, text);
    const name = plainName(text);
    if (name.toLowerCase() === SCHEMA_OF_ALL) {
      cursor.at += 2;
      return emit(cursor, gap, `${SCHEMA_OF_ALL}.${plainName(tokens[at + 1]!.text)}`);
    }
    this.#databases.add(name);
    emit(cursor, gap, "main");
  }

  /** MySQL's LIKE takes a backslash in front of `%` and `_` without being told. */
  #pattern(cursor: Cursor): void {
    const { tokens, at } = cursor;
    let end = operandEnd(tokens, at);
    while (IN_PATTERN.has(tokens[end]?.word ?? "")) {
      while (IN_PATTERN.has(tokens[end]?.word ?? "")) end += 1;
      end = operandEnd(tokens, end);
    }
    end = Math.min(end, tokens.length);
    // SQLite reads all behind NOT as the pattern, and a backslash in it stands for itself.
    if (tokens[end - 1]?.word === "NOT") return;
    const isPlain = end === at + 1 && tokens[at]!.kind === "string" && !tokens[at]!.text.includes("\\");
    while (cursor.at < end) this.#take(cursor, tokens[cursor.at++]!);
    if (!isPlain && tokens[end]?.word !== "ESCAPE") emit(cursor, " ", "ESCAPE '\\'");
  }

  /** @returns false for what is SQLite's function, or none */
  #call(cursor: Cursor, { gap, word }: Token, { inner }: Token): boolean {
    if (this.isUpsert && word === "VALUES") {
      if (inner.length !== 1) throw syntaxFailure("VALUES() takes the name of a column");
      cursor.at += 1;
      emit(cursor, gap, `excluded.${inner[0]!.text}`);
      return true;
    }
    if (LOCKS.has(word)) {
      cursor.at += 1;
      emit(
        cursor,
        gap === "" && cursor.last !== "" ? " " : gap,
        this.#sources.add(this.#lockCall(word, inner)),
      );
      return true;
    }
    if (inner.length === 0) return this.#callWithoutValues(cursor, gap, word);
    const call = callOf(word, inner);
    const name = call?.name ?? word;
    if (name === "LAST_INSERT_ID") {
      throw unsupported("LAST_INSERT_ID with a value, but for SET column = LAST_INSERT_ID(value),");
    }
    const isReplaced = FUNCTIONS.has(name);
    if (!isReplaced && call === undefined) return false;
    cursor.at += 1;
    const values = call?.values ?? listOf(inner);
    if (!isReplaced) {
      emit(cursor, gap, `${name.toLowerCase()}(${values.map((value) => this.expression(value)).join()})`);
      return true;
    }
    const ofJson = name.startsWith("JSON_");
    const texts = values.map((value) => this.expression(ofJson ? asJson(value) ?? value : value));
    // A schema is shown to clients as MySQL writes it.
    const written = this.isDefinition && UNQUOTED.test(name)
      ? texts.map((text) => asOperand(text.trim())).join("->>")
      : rewritten(name, texts);
    if (this.isDefinition && written.includes(PREFIX)) throw notInSchema(word);
    this.#growth += written.length - texts.reduce((sum, { length }) => sum + length, 0);
    if (this.#growth > LIMITS.statementBytesMax) throw tooLong();
    emit(cursor, gap, written);
    return true;
  }

  #lockCall(lock: string, inner: Tokens): LockCall {
    if (this.isDefinition) throw notInSchema(lock);
    const values = listOf(inner).map((tokens) => {
      const [first, second] = tokens;
      if (tokens.length === 1 && first!.kind === "string") return toText(first!.text) ?? first!.text;
      if (tokens.length === 1 && first!.kind === "number") return Number(first!.text);
      if (tokens.length === 1 && first!.kind === "parameter") return { value: Number(first!.text) };
      if (tokens.length === 2 && first!.word === "-" && second!.kind === "number") {
        return -Number(second!.text);
      }
      throw unsupported(`${lock} with something else than a text, a number or a parameter`);
    });
    return { lock, values };
  }

  #callWithoutValues(cursor: Cursor, gap: string, word: string): boolean {
    const isDatabase = word === "DATABASE" || word === "SCHEMA";
    const isKnown = isDatabase || this.facts.fact(word) !== undefined;
    const call = CALLS.get(word);
    if (!isKnown && call === undefined) return false;
    cursor.at += 1;
    // A prepared statement stays in the database that it was prepared in.
    if (isDatabase) literal(cursor, gap, quoted(toBinary(this.facts.database)));
    else if (isKnown) this.#known(cursor, gap, "fact", word);
    else literal(cursor, gap, call!);
    return true;
  }
}

/** What runs with the data of others, and in other programs. */
function notInSchema(name: string): MysqlFailure {
  return unsupported(
    `${name} in a view, a trigger, a key or a column: SQLite has no such function, and other programs that open the file would fail; it`,
  );
}

function emit(cursor: Cursor, gap: string, text: string): void {
  // Two signs side by side are not a comment.
  const isComment = gap === "" &&
    (cursor.last === "-" ? text.startsWith("-") : cursor.last === "/" && text.startsWith("*"));
  cursor.text += (isComment ? " " : gap) + text;
  cursor.last = text;
}

/** Never directly behind a word or a sign: `x` and a string are a blob, and two signs may be a comment. */
function literal(cursor: Cursor, gap: string, text: string): void {
  const isApart = gap !== "" || cursor.last === "" || cursor.last === ",";
  emit(cursor, isApart ? gap : " ", text);
}
