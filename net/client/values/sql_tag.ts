/**
 * The `sql` template tag. Interpolated values become parameters, which prevents SQL injection. SQL text comes
 * only from the template itself, from `sql.raw`, and from `sql.identifier`, which quotes its input.
 */
import { toPlainText } from "../../../core/base/json/json_tags.ts";
import { foldCase } from "../../../core/sql_text/sql_tokens.ts";
import { findMisplacedList, type ListPosition } from "./list_positions.ts";
import { pack } from "../../common/packed_json.ts";
import type { SqlArgument, SqlParameter, SqlQuery, SqlRow } from "./row_types.ts";
import { invalidArgument } from "../walraft_error.ts";

/** Identifies `Sql` objects across multiple copies of the package. */
const MARK = Symbol.for("walraft.sql.v1");
/** The number of characters of SQL to quote in an error message. */
const CONTEXT_LENGTH = 40;
/** SQLite's limit for one statement. */
const PARAMETERS_MAX = 32_766;

/** SQL with its parameters. It can be embedded in another `sql` template. */
export class Sql<Row extends object = SqlRow> implements SqlQuery<Row> {
  readonly sql: string;
  readonly params: readonly SqlParameter[];
  declare readonly rowType?: Row;
  readonly [MARK] = true;

  constructor(text: string, params: readonly SqlParameter[]) {
    this.sql = text;
    this.params = params;
  }
}

/** A statement whose row type `walraft types` derived from its SQL. The property is never set at run time. */
export type GeneratedSql<Row extends object> = Sql<Row> & { readonly isGenerated?: true };

/**
 * Maps each fragment to the positions of any arrays in it that might be misplaced. When a template embeds the
 * fragment, those arrays are checked again.
 */
const LISTS = new WeakMap<object, readonly ListPosition[]>();

/** Returns the positions of the arrays in `part`, shifted by `offset`. */
function listsOf(part: object, offset: number): ListPosition[] {
  return LISTS.get(part)?.map((list) => ({ ...list, offset: list.offset + offset })) ?? [];
}

/** @throws WalraftError invalid_argument if an array appears where SQL expects one value */
function checked<Row extends object>(
  text: string,
  params: readonly SqlParameter[],
  lists: readonly ListPosition[],
): Sql<Row> {
  const result = new Sql<Row>(text, params);
  if (lists.length === 0) return result;
  const misplaced = findMisplacedList(text, lists);
  if (misplaced !== undefined) {
    const before = text.slice(0, misplaced.offset).trim().slice(-CONTEXT_LENGTH);
    throw invalidArgument(
      `Cannot bind an array after "${before}": SQL expects one value there; use sql.json(array) for JSON, ` +
        "or IN to match its elements",
    );
  }
  LISTS.set(result, lists);
  return result;
}

function isSql(value: unknown): value is Sql<object> {
  return value !== null && typeof value === "object" && (value as { [MARK]?: unknown })[MARK] === true;
}

/**
 * Whether `walraft types` marked a statement as a write. A template that embeds the statement has no mark, and
 * parsed JSON cannot imitate it.
 */
export function isGeneratedWrite(text: unknown): boolean {
  return isSql(text) && "isWrite" in text && text.isWrite === true;
}

/** Needed because `Array.isArray` does not narrow readonly arrays. */
function isList(value: SqlTagValue): value is readonly SqlArgument[] {
  return Array.isArray(value);
}

/**
 * A value that can be interpolated in a `sql` template. An array becomes a parenthesized list, as in `WHERE
 * id IN ${[1, 2]}`. To store an array, use `sql.json`.
 */
export type SqlTagValue = SqlArgument | Sql<object> | readonly SqlArgument[];

function tag<Row extends object = SqlRow>(
  strings: TemplateStringsArray,
  ...values: readonly SqlTagValue[]
): Sql<Row> {
  // Calling the tag as a function with a plain string would allow SQL injection.
  if (!Array.isArray(strings) || !Array.isArray(strings.raw)) {
    throw invalidArgument("Cannot call sql as a function: use sql`…` as a template tag, or sql.raw(text)");
  }
  let text = strings[0] ?? "";
  const params: SqlParameter[] = [];
  const lists: ListPosition[] = [];
  values.forEach((value, i) => {
    // Check an array's position only if the array has one element or follows `=`. This avoids scanning the
    // SQL of statements such as bulk inserts.
    if (isList(value) && (value.length === 1 || strings[i]!.trimEnd().endsWith("="))) {
      lists.push({ offset: text.length, length: value.length });
    }
    // An empty array is fine, because SQLite accepts `IN ()`.
    const part = isList(value) ? tag`(${join(value)})` : value;
    if (isSql(part)) {
      for (const list of listsOf(part, text.length)) lists.push(list);
      text += part.sql;
      for (const param of part.params) params.push(param);
    } else if (part === undefined) {
      throw invalidArgument(`Cannot bind value ${i + 1} of the sql template: it is undefined; use null`);
    } else {
      text += "?";
      // The client converts a Date when it sends the statement.
      params.push(part as SqlParameter);
    }
    text += strings[i + 1] ?? "";
  });
  return checked<Row>(text, params, lists);
}

/** Quotes a table or column name, joining several parts with dots. Throws if a part is empty or contains NUL. */
function identifier(...parts: readonly string[]): Sql {
  const quoted = parts.map((part) => {
    if (typeof part !== "string" || part === "" || part.includes("\0")) {
      throw invalidArgument(
        `Cannot quote ${JSON.stringify(part)} as an identifier: it is empty or contains a NUL character`,
      );
    }
    return `"${part.replaceAll('"', '""')}"`;
  });
  if (quoted.length === 0) throw invalidArgument("Cannot quote an identifier: no name was given");
  return new Sql(quoted.join("."), []);
}

/**
 * Joins fragments, values or arrays with `separator`, which defaults to a comma: `VALUES ${sql.join([[1,
 * "a"], [2, "b"]])}`.
 */
function join(values: readonly SqlTagValue[], separator: Sql<object> = raw(", ")): Sql {
  let text = "";
  const params: SqlParameter[] = [];
  const lists: ListPosition[] = [];
  values.forEach((value, i) => {
    if (i > 0) {
      text += separator.sql;
      for (const param of separator.params) params.push(param);
    }
    const part = isSql(value) ? value : tag`${value}`;
    for (const list of listsOf(part, text.length)) lists.push(list);
    text += part.sql;
    for (const param of part.params) params.push(param);
  });
  return checked(text, params, lists);
}

/**
 * Binds a value as JSON: `SET labels = ${sql.json(["bug"])}`. SQLite's JSON functions treat it as JSON, not
 * as a string.
 *
 * @throws WalraftError invalid_argument for a value that JSON cannot represent
 */
function json(value: unknown): Sql {
  try {
    const packed = pack(value);
    if (packed === undefined) throw new TypeError("the value is undefined; use null");
    const text = toPlainText(packed, (tag) => {
      const what = "real" in tag ? String(tag.real) : "a Uint8Array";
      throw new TypeError(`the value contains ${what}, which JSON cannot represent; use a string or null`);
    });
    return new Sql("json(?)", [text]);
  } catch (cause) {
    throw invalidArgument(`Cannot call sql.json: ${cause instanceof Error ? cause.message : cause}`, cause);
  }
}

/**
 * Returns the columns and values for one object or a list of them: `INSERT INTO city ${sql.insert(cities)}`.
 *
 * @param columns the properties to insert. Name them if the objects come from a user. By default, every object
 * must have the same properties, and all are inserted.
 * @throws WalraftError invalid_argument
 */
function insert<Row extends object>(
  rows: Row | readonly Row[],
  columns?: readonly (keyof Row & string)[],
): Sql {
  const list = [rows].flat() as { readonly [column: string]: SqlTagValue | undefined }[];
  const fail = (problem: string): never => {
    throw invalidArgument(`Cannot call sql.insert: ${problem}`);
  };
  if (list.some((row) => typeof row !== "object" || row === null || Array.isArray(row))) {
    fail("each row must be an object; for arrays of values, use sql.join");
  }
  const names: readonly string[] = columns ?? [...new Set(list.flatMap((row) => Object.keys(row)))];
  if (list.length === 0 || names.length === 0) fail("there are no rows or no columns; skip the statement");
  // SQLite would silently use only one of the values.
  if (new Set(names.map(foldCase)).size < names.length) fail(`a column appears twice in ${names.join(", ")}`);
  if (list.length * names.length > PARAMETERS_MAX) {
    const rowsMax = Math.floor(PARAMETERS_MAX / names.length);
    fail(
      `${list.length} rows exceed SQLite's ${PARAMETERS_MAX} parameters; batch statements of up to ${rowsMax} rows`,
    );
  }
  const tuples = list.map((row, at) => {
    const values = names.map((name) => {
      const value = row[name];
      if (value === undefined) return fail(`row ${at + 1} has no value for "${name}"; use null`);
      return isList(value) ? fail(`"${name}" in row ${at + 1} is an array; use sql.json(array)`) : value;
    });
    return tag`(${join(values)})`;
  });
  return tag`(${join(names.map((name) => identifier(name)))}) VALUES ${join(tuples)}`;
}

/**
 * Binds a user's text as an FTS5 query for rows that contain all of its words: `WHERE note MATCH ${sql.search(text)}`.
 * No character or word acts as an operator. With `prefix`, the last word may be incomplete.
 */
function search(text: string, { prefix = false }: { readonly prefix?: boolean } = {}): Sql {
  if (typeof text !== "string") {
    throw invalidArgument(`Cannot call sql.search with ${typeof text}: pass a string`);
  }
  // FTS5 stops reading at a NUL. Empty text becomes an empty phrase, which matches nothing.
  const words = text.replaceAll("\0", " ").trim().split(/\s+/);
  const query = words.map((word) => `"${word.replaceAll('"', '""')}"`).join(" ");
  return new Sql("?", [prefix ? `${query}*` : query]);
}

/** Inserts SQL text without escaping it. Never pass untrusted input. */
function raw(text: string): Sql {
  return new Sql(text, []);
}

/** An empty fragment, for optional parts of a statement. */
const empty: Sql = raw("");

export interface SqlTag {
  <Row extends object = SqlRow>(strings: TemplateStringsArray, ...values: readonly SqlTagValue[]): Sql<Row>;
  readonly identifier: typeof identifier;
  readonly insert: typeof insert;
  readonly search: typeof search;
  readonly join: typeof join;
  readonly json: typeof json;
  readonly raw: typeof raw;
  readonly empty: Sql;
}

export const sql: SqlTag = Object.assign(tag, { identifier, insert, search, join, json, raw, empty });
