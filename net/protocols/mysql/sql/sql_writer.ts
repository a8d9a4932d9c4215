/**
 * Writes MySQL tokens as SQLite SQL. Literals are decoded and requoted, because a `\'` passed through
 * unchanged would end the string in SQLite and let the rest of the value run as SQL.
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

/** The server and connection state that a statement can read. */
export interface ServerFacts {
  /** The client's current database. */
  readonly database: string;
  /** Returns the value of `@@name`, or undefined for an unknown variable. */
  variable(name: string): string | number | undefined;
  /** Returns the value of a function without arguments, such as `VERSION()`, given its uppercase name. */
  fact(name: string): string | number | bigint | undefined;
  /** Returns the value of the user variable `@name`, or null if it is unset. */
  own(name: string): SqlParameter;
  /** Returns the result of a lock function in the current statement. */
  lock(call: LockCall): SqlParameter;
  /** Returns a table's definition, or undefined if it is not loaded yet. See `TableNeeded`. */
  table(database: string, name: string): TableFacts | undefined;
  /**
   * Returns a table's date and datetime columns, or undefined if they are not loaded yet. The map is empty if
   * the table does not exist.
   */
  dateTimeColumns(database: string, name: string): DateTimeColumns | undefined;
}

/** The definition of an existing table. */
export interface TableFacts {
  readonly columns: readonly string[];
  /** The CREATE statements of the table, its indexes and its triggers, in that order. */
  readonly schema: readonly { readonly type: string; readonly name: string; readonly sql: string }[];
}

/** Thrown when translation needs a table's definition. The caller loads it and translates the statement again. */
export class TableNeeded extends Error {
  override readonly name = "TableNeeded";

  constructor(
    readonly database: string,
    readonly table: string,
    readonly needs: "all" | "dateTimeColumns" = "all",
  ) {
    super(`The definition of table ${table} is not loaded`);
  }
}

/** A SQLite statement with the sources of its parameters `?1`, `?2` and so on. */
export interface SqliteStatement {
  readonly text: string;
  readonly sources: readonly ParameterSource[];
  /** Where to store the single result row: in user variables or in FOUND_ROWS(). */
  readonly into: readonly string[] | typeof FOUND_ROWS | undefined;
}

export const FOUND_ROWS = "FOUND_ROWS";

type Tokens = readonly Token[];

/** Longer literals become parameters, because a SQLite statement is limited to 4 MiB. */
const LITERAL_LENGTH_MAX = 64 * 1024;
const BEGINS_QUERY: ReadonlySet<string> = new Set(["SELECT", "WITH", "VALUES"]);
/** Operators that continue the pattern expression of a LIKE. */
const IN_PATTERN: ReadonlySet<string> = new Set([..."|+-*/%&~<>", "||", "<=", ">=", "COLLATE"]);
/** The ordering comparison operators. */
const ORDERS: ReadonlySet<string> = new Set(["<", ">", "<=", ">="]);
/** SQLite keywords that are treated as names in queries and writes. */
const NAMES: ReadonlySet<string> = new Set(["COMMIT", "TRANSACTION"]);
const ROWS = /^(?:|WITH|SELECT|INSERT|REPLACE|UPDATE|DELETE|CREATE)$/;
/** Prefixes that can be dropped from a string literal, as in `N'a'` and `DATE '2020-01-02'`. */
const BEFORE_STRINGS = /^(?:N|DATE|TIME|TIMESTAMP)$/;
const CHARACTER_SET = /^_(?:binary|utf8|utf8mb3|utf8mb4|latin1|ascii)$/i;
const COLLATION = /^(?:utf8|utf8mb3|utf8mb4|latin1|ascii)_\w+$/i;
/**
 * Matches the internal function calls that replace `->>`. Schema definitions keep the operator, because
 * clients can read those definitions.
 */
const UNQUOTED = /^JSON_(?:TEXT|VALUE)_AT$/;
const LOCKS: ReadonlySet<string> = new Set(
  "GET_LOCK RELEASE_LOCK IS_FREE_LOCK IS_USED_LOCK RELEASE_ALL_LOCKS".split(" "),
);
const SCHEMA_OF_ALL = "information_schema";
/** Keywords that precede a table name in statements without a dedicated translation. */
const BEFORE_TABLES: ReadonlySet<string> = new Set(
  "FROM JOIN INTO UPDATE TABLE VIEW ON DESCRIBE DESC EXPLAIN".split(" "),
);

/** The progress of writing a list of tokens. */
interface Cursor {
  readonly tokens: Tokens;
  /** The index of the next token. */
  at: number;
  text: string;
  /** The most recently written token text. */
  last: string;
}

export class SqlWriter {
  readonly facts: ServerFacts;
  readonly statement: Statement;
  readonly #query: (writer: SqlWriter, tokens: Tokens) => string;
  readonly tables = new QueryTablesReader();
  /** The lowercase names defined by WITH. */
  readonly queries = new Set<string>();
  /** The databases that qualify the statement's tables. An empty string stands for an unqualified table. */
  readonly #databases = new Set<string>();
  readonly #dateTimes: ComparedDateTimes;
  readonly #written: SqliteStatement[] = [];
  #sources = new ParameterSources();
  /** A WITH or EXPLAIN prefix for the next statement. */
  prefix = "";
  /** The `into` value for the next statement. See `SqliteStatement`. */
  into: SqliteStatement["into"];
  /** See `Translated`. */
  readonly alterations: TableAlteration[] = [];
  account: AccountStatement | undefined;
  unless: string | undefined;
  readonly emptied: string[] = [];
  updatesOthers = false;
  isReturning = false;
  /** Whether the SQL is stored in the schema, where it runs on behalf of every client. */
  isDefinition = false;
  /** Whether ON DUPLICATE KEY UPDATE is being written, where `VALUES(a)` refers to the new row. */
  isUpsert = false;
  /** The column that is set to LAST_INSERT_ID(value). */
  idColumn: string | undefined;
  /** Whether the statement has a number with more digits than SQLite preserves. */
  hasLongNumbers = false;
  /**
   * The number of characters added by rewriting functions. It is limited because some rewrites repeat an
   * argument, which compounds with nesting.
   */
  #growth = 0;
  /** The nesting depth of the current expression. */
  #depth = 0;

  /** @param query translates a subquery that begins with SELECT, WITH or VALUES */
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

  /** Adds a SQLite statement, with the parameters that were written since the previous statement. */
  add(text: string): void {
    // Check the length first, so that V8 never has to flatten an oversized concatenated string.
    if (text.length > LIMITS.statementBytesMax) throw tooLong();
    const own = this.prefix === "" || /^\s/.test(text) ? this.prefix + text : `${this.prefix} ${text}`;
    this.#written.push({ text: own.trim(), sources: this.#sources.all, into: this.into });
    this.#sources = new ParameterSources();
    this.prefix = "";
    this.into = undefined;
  }

  /** Calls `write` and returns its statements as one string for a trigger body, instead of adding them. */
  within(write: () => void): string {
    const before = this.#written.length;
    write();
    return this.#written.splice(before).map(({ text }) => ` ${text}`).join(";");
  }

  /** @throws MysqlFailure if the statement is not valid UTF-8 */
  finish(): readonly SqliteStatement[] {
    return this.#written.map((each) => {
      const text = toText(each.text);
      if (text !== undefined) return { ...each, text };
      throw syntaxFailure("The statement is not valid UTF-8: run SET NAMES utf8mb4 and send UTF-8");
    });
  }

  get namesTables(): boolean {
    return this.#databases.size > 0;
  }

  /**
   * The database to run the statement in, or undefined for the client's current database. A statement can use
   * only one database, which SQLite calls `main`.
   */
  get database(): string | undefined {
    const own = this.facts.database;
    const foreign = [...this.#databases].filter((each) => each !== "" && each !== own);
    if (foreign.length === 0 || this.#databases.size === 1) return foreign[0];
    throw unsupported(
      `A statement with tables from multiple databases (${
        foreign.join(", ")
      }; the current database is ${own})`,
    );
  }

  /** @throws TableNeeded if the table's definition is not loaded yet */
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
    const columns = this.facts.dateTimeColumns(database, table);
    if (columns === undefined) throw new TableNeeded(database, table, "dateTimeColumns");
    return columns;
  }

  #placeOf({ database, table }: Omit<TableName, "end">): [database: string, table: string] {
    const nameOf = (text: string): string => toText(plainName(text)) ?? text;
    return [database === undefined ? this.facts.database : nameOf(database.text), nameOf(table.text)];
  }

  /** Returns the translated table name with its leading whitespace. */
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

  /** Translates an expression or a list of expressions. */
  expression(list: Tokens): string {
    // Check the depth again, because operator translation adds parentheses of its own.
    if (++this.#depth > LIMITS.parserDepthMax) throw tooLong();
    const own = withSqliteOperators(list, () => this.#joinsTexts);
    const tokens = this.statement.hasDateTimes ? this.#dateTimes.fitted(own) : own;
    const cursor: Cursor = { tokens, at: 0, text: "", last: "" };
    while (cursor.at < tokens.length) this.#take(cursor, tokens[cursor.at++]!);
    this.#depth -= 1;
    return cursor.text;
  }

  /** Writes a statement that has no dedicated translation, leaving SQLite to accept or reject it. */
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
        // Add a space after a parameter such as `?1`, or these digits would extend the parameter number.
        return emit(cursor, cursor.last.startsWith("?") ? " " : gap, withoutZeros(text));
      case "parameter":
        return emit(cursor, gap, this.#sources.addValue(Number(text), token.dateTimeKind));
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

  /** Prepared statements keep long literals inline, because only their text counts toward the memory limit. */
  get #isPrepared(): boolean {
    return this.statement.isPrepared;
  }

  #string(cursor: Cursor, { gap, text }: Token): void {
    let value = text;
    // MySQL concatenates adjacent strings, whereas SQLite would read the second as an alias.
    while (cursor.tokens[cursor.at]?.kind === "string") value += cursor.tokens[cursor.at++]!.text;
    this.hasLongNumbers ||= !isKept(value);
    const utf8 = toText(value);
    // Some clients send binary data in a string literal.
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

  /** Writes a connection value as a parameter, because it may change before the statement runs or between runs. */
  #known(cursor: Cursor, gap: string, kind: KnownKind, name: string): void {
    if (this.isDefinition) {
      throw unsupported(
        `${name} in a view, trigger or column definition (its current value would become permanent)`,
      );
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
        // Force floating-point division, because SQLite truncates when it divides integers.
        return emit(cursor, gap, "* 1.0 /");
      case ":=":
        throw unsupported("Assigning a variable in a query with `@a := …` (use SET @a = …)");
    }
    emit(cursor, gap, text);
    if (ORDERS.has(text)) this.#comparedNumber(cursor);
  }

  /**
   * Casts the number in a comparison such as `name < 10`, which MySQL evaluates numerically. SQLite converts
   * a text column to numbers only if the other operand has numeric affinity.
   */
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
    // Quote the bare word, because `information_schema.ts` treats the unquoted form as a reference to its
    // tables.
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

  /** Writes a qualifier. `a.b` is a table and column, and `a.b.c` is a database, table and column. */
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

  /**
   * Writes a LIKE pattern and adds an ESCAPE clause, because backslash is the default escape character in
   * MySQL.
   */
  #pattern(cursor: Cursor): void {
    const { tokens, at } = cursor;
    let end = operandEnd(tokens, at);
    while (IN_PATTERN.has(tokens[end]?.word ?? "")) {
      while (IN_PATTERN.has(tokens[end]?.word ?? "")) end += 1;
      end = operandEnd(tokens, end);
    }
    end = Math.min(end, tokens.length);
    // SQLite treats everything after NOT as the pattern, so no ESCAPE is added and backslashes stay literal.
    if (tokens[end - 1]?.word === "NOT") return;
    const isPlain = end === at + 1 && tokens[at]!.kind === "string" && !tokens[at]!.text.includes("\\");
    while (cursor.at < end) this.#take(cursor, tokens[cursor.at++]!);
    if (!isPlain && tokens[end]?.word !== "ESCAPE") emit(cursor, " ", "ESCAPE '\\'");
  }

  /** Translates a function call. Returns false if the word names a SQLite function or is not a function name. */
  #call(cursor: Cursor, { gap, word }: Token, { inner }: Token): boolean {
    if (this.isUpsert && word === "VALUES") {
      if (inner.length !== 1) throw syntaxFailure("VALUES() takes a column name");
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
      throw unsupported("LAST_INSERT_ID with an argument, except in SET column = LAST_INSERT_ID(value),");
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
    // Clients see the schema text, so keep MySQL's operator there.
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
      throw unsupported(`${lock} with an argument other than a string, a number or a parameter`);
    });
    return { lock, values };
  }

  #callWithoutValues(cursor: Cursor, gap: string, word: string): boolean {
    const isDatabase = word === "DATABASE" || word === "SCHEMA";
    const isKnown = isDatabase || this.facts.fact(word) !== undefined;
    const call = CALLS.get(word);
    if (!isKnown && call === undefined) return false;
    cursor.at += 1;
    // The database name can be written as a literal, because a prepared statement stays bound to the database
    // in which it was prepared.
    if (isDatabase) literal(cursor, gap, quoted(toBinary(this.facts.database)));
    else if (isKnown) this.#known(cursor, gap, "fact", word);
    else literal(cursor, gap, call!);
    return true;
  }
}

/**
 * Returns the error for using a walraft-only function in a schema. Such functions are not allowed there,
 * because other clients and programs must be able to evaluate the schema.
 */
function notInSchema(name: string): MysqlFailure {
  return unsupported(
    `${name} in a view, trigger, key or column definition ` +
      "(SQLite has no such function, so other programs that open the file would fail)",
  );
}

function emit(cursor: Cursor, gap: string, text: string): void {
  // Separate adjacent operators that would otherwise start a comment.
  const isComment = gap === "" &&
    (cursor.last === "-" ? text.startsWith("-") : cursor.last === "/" && text.startsWith("*"));
  cursor.text += (isComment ? " " : gap) + text;
  cursor.last = text;
}

/**
 * Writes a literal, preceded by a space if needed. Without the space, `x` followed by a string would form a
 * blob literal, and two operators could start a comment.
 */
function literal(cursor: Cursor, gap: string, text: string): void {
  const isApart = gap !== "" || cursor.last === "" || cursor.last === ",";
  emit(cursor, isApart ? gap : " ", text);
}
