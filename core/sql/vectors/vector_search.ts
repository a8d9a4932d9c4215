/** Implements `vector_top_k(index, vector, k)` by replacing each call with a subquery that ranks the rows. */
import { foldCase, nameOf, type SqlToken } from "../../sql_text/sql_tokens.ts";
import type { SqlValue } from "../values.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import { asSubquery, correlatedEdits, type SearchCall, selectAs } from "./correlated_search.ts";
import type { IndexSearches } from "./index_searches.ts";
import { edited, identifierOf, literal, wholeTokensOf } from "./select_text.ts";
import { closingOf, type VectorIndex } from "./vector_index.ts";
import { ELEMENT_BYTES, toVector, VectorError } from "./vector_values.ts";

/** The SQL name of `checkSearch`. */
export const CHECK_SEARCH = "walraft_vector_search";
/** The SQL name of `readRow`. */
export const READ_ROW = "walraft_vector_row";
/** The SQL function of `IndexSearches` that lists candidates, and their name in a query plan. */
export const FIND_CANDIDATES = "walraft_vector_candidates";
/** Translating a call takes time in proportion to the statement's length, and cannot be interrupted. */
const CALLS_MAX = 100;
const DISTANCE = { cosine: "vector_distance_cos", l2: "vector_distance_l2" } as const;
export const ROWID_NAMES = ["rowid", "_rowid_", "oid"];
/** The keywords that can follow a table without an alias. */
const AFTER_TABLE =
  /^(?:cross|except|full|group|having|inner|intersect|join|left|limit|natural|on|order|returning|right|union|using|where|window)$/;

/**
 * Replaces every call in `sql`. The arguments stay in place and appear once, so parameters keep their numbers.
 * @param isCorrelated whether the arguments may use columns of other tables
 * @throws VectorError
 */
export function translateSearches(searches: IndexSearches, sql: string, isCorrelated: boolean): string {
  const tokens = wholeTokensOf(sql);
  const words = tokens.map((token) => token.text.startsWith("'") ? "'" : foldCase(nameOf(token)));
  const calls = words.flatMap((word, at) => word === "vector_top_k" && words[at + 1] === "(" ? [at] : []);
  if (calls.length === 0) {
    throw invalid("call vector_top_k(index, vector, k) directly, not in a view or trigger");
  }
  if (calls.length > CALLS_MAX) throw invalid(`a statement can call vector_top_k at most ${CALLS_MAX} times`);
  const parsed = calls.map((at) => callAt(searches, tokens, words, at));
  const correlated = isCorrelated
    ? parsed.filter(({ open, close }) => mayUseColumn(tokens.slice(open, close)))
    : [];
  const edits = parsed.filter((call) => !correlated.includes(call)).flatMap((call) =>
    asSubquery(
      tokens,
      call,
      "WITH walraft_arguments (name, vector, k) AS MATERIALIZED (SELECT ",
      `), ${searchOf(call, searches.hasCandidates)}`,
    )
  );
  return edited(
    sql,
    tokens,
    isCorrelated ? [...edits, ...correlatedEdits(tokens, correlated)] : edits,
  );
}

function mayUseColumn(tokens: readonly SqlToken[]): boolean {
  return tokens.some((token, at) => identifierOf(token) !== undefined && tokens[at + 1]?.text !== "(");
}

/** @param words the tokens in lowercase and without quotes */
function callAt(
  searches: IndexSearches,
  tokens: readonly SqlToken[],
  words: readonly string[],
  at: number,
): SearchCall {
  const close = closingOf(tokens, at + 1);
  const inside = tokens.slice(at + 2, close);
  const commas = inside.filter(({ text, depth }) => text === "," && depth === tokens[at]!.depth + 1);
  if (close < 0 || commas.length !== 2) {
    throw invalid("expected 3 parameters: vector_top_k(index, vector, k)");
  }
  // If the index name is a parameter or an expression, any index may be chosen at run time.
  const isLiteral = words[at + 2] === "'" && inside[1] === commas[0];
  const indexes = searches.indexes(isLiteral ? indexName(nameOf(inside[0]!)) : undefined);
  const first = words[at - 1] === "." ? at - 2 : at;
  const call = { first, open: at + 1, close, indexes };
  if (words[first - 1] === "in") return { ...call, last: close, alias: undefined, columns: ["id"] };
  const last = close + aliasLength(tokens[close + 1]);
  const alias = last === close ? "vector_top_k" : foldCase(nameOf(tokens[last] ?? tokens[at]!));
  return { ...call, last, alias, columns: ["id", ...usedRowids(tokens, words, at, alias)] };
}

/** Returns the number of tokens in the alias that starts with `token`. */
function aliasLength(token: SqlToken | undefined): number {
  const word = foldCase(token?.text ?? ";");
  if (/^[,;)]$/.test(word) || AFTER_TABLE.test(word)) return 0;
  return word === "as" ? 2 : 1;
}

/**
 * Returns the rowid names that may refer to the call at `at`. In libSQL, its rowid equals its `id`. A subquery
 * has no hidden columns, so these are added only where needed, to keep them out of `SELECT *`.
 */
function usedRowids(
  tokens: readonly SqlToken[],
  words: readonly string[],
  at: number,
  alias: string,
): string[] {
  // Search the innermost enclosing SELECT, or else the whole statement.
  let [start, end] = [0, tokens.length];
  for (let [open, depth] = [at, tokens[at]!.depth]; open >= 0 && start === 0; open--) {
    if (tokens[open]!.depth >= depth) continue;
    depth = tokens[open]!.depth;
    if (/^(?:select|with)$/.test(words[open + 1]!)) [start, end] = [open, closingOf(tokens, open)];
  }
  const scope = words.slice(start, end);
  return ROWID_NAMES.filter((name) =>
    scope.some((word, place) => word === name && (scope[place - 1] !== "." || scope[place - 2] === alias))
  );
}

/**
 * Builds one scan per index, and one ranking of its candidates. All but one of them get `LIMIT 0`, which reads
 * nothing.
 */
function searchOf({ indexes, columns }: SearchCall, hasCandidates: boolean): string {
  const argument = (value: string): string => `(SELECT ${value} FROM walraft_search)`;
  const rankings = indexes.flatMap((index, position) => {
    const rank = (test: string, rowids?: string): string => {
      const limit = argument(`iif(chosen = ${position} AND rowids ${test}, k, 0)`);
      return `(${rankingOf(index, columns, argument("vector"), limit, rowids)})`;
    };
    const scan = `SELECT * FROM ${rank("IS NULL")}`;
    if (!hasCandidates || !index.hasRowid) return [scan];
    // The hint keeps the scan's row estimate, which determines the join order and so the outer query's row order.
    // SQLite 3.55 applies it only in a join. The scan comes last, because the last part of a compound subquery
    // supplies the declared types.
    return [
      `SELECT walraft_ranking.* FROM ${rank("IS NOT NULL", argument("rowids"))} AS walraft_ranking ` +
      "CROSS JOIN (SELECT 1) WHERE likelihood(id = id, 0.000001)",
      scan,
    ];
  });
  const rowids = hasCandidates ? `${FIND_CANDIDATES}(name, NULL, vector, k, 0, 1)` : "NULL";
  const none = `${selectAs("chosen", columns)} FROM walraft_search`;
  // OFFSET keeps SQLite from running the outer query once for each ranking.
  const offset = hasCandidates ? " LIMIT -1 OFFSET 0" : "";
  return "walraft_search (chosen, vector, k, rowids) AS MATERIALIZED (" +
    `SELECT ${CHECK_SEARCH}(name, vector, k, ${
      literal(describeIndexes(indexes))
    }), vector32(vector), k, ${rowids} ` +
    `FROM walraft_arguments) ${rankings.join(" UNION ALL ") || none}${offset}`;
}

/** Returns the fourth argument of `checkSearch`. */
export function describeIndexes(indexes: readonly VectorIndex[]): string {
  return JSON.stringify(indexes.map(({ name, dimensions }) => [foldCase(name), dimensions]));
}

/**
 * Returns a query for the keys of the nearest rows. The last three arguments are SQL expressions.
 * @param rowids a JSON array of the rows to rank, by default all rows
 */
export function rankingOf(
  index: VectorIndex,
  columns: readonly string[],
  vector: string,
  limit: string,
  rowids?: string,
): string {
  const table = quoteName(index.table);
  const key = `${table}.${index.key}`;
  const rows = `FROM main.${table} WHERE typeof(${quoteName(index.column)}) <> 'null' AND ${index.condition}`;
  const distance = `${DISTANCE[index.metric]}(${vectorOf(index)}, ${vector})`;
  const ending = `NULLS LAST, 1 LIMIT ${limit}`;
  if (rowids === undefined) return `${selectAs(key, columns)} ${rows} ORDER BY ${distance} ${ending}`;
  // Unlike a join, a subquery looks up the rowid whatever the table's statistics are.
  const lookUp = (value: string): string => `(SELECT ${value} ${rows} AND ${key} = walraft_rowid)`;
  return `${selectAs("CAST(walraft_rowid AS INTEGER)", columns)} FROM ${candidateTable(rowids)} ` +
    `WHERE ${lookUp("1")} ORDER BY ${lookUp(distance)} ${ending}`;
}

/** Turns a JSON array into a table with the column `walraft_rowid`. No user's table can hide `temp.json_each`. */
export function candidateTable(
  rowids: string,
  otherColumns: readonly string[] = [],
  name: string = FIND_CANDIDATES,
): string {
  const columns = ["value AS walraft_rowid", ...otherColumns].join(", ");
  return `(SELECT ${columns} FROM temp.json_each(${rowids}) AS ${name})`;
}

/** Returns the SQL for a row's vector. A blob of the right size needs no check. */
function vectorOf({ table, column, key, dimensions }: VectorIndex): string {
  const value = quoteName(column);
  const row = `${literal(`${table}.${column} where ${key} = `)} || quote(${quoteName(table)}.${key})`;
  return `CASE WHEN typeof(${value}) = 'blob' AND length(${value}) = ${dimensions * ELEMENT_BYTES} ` +
    `THEN ${value} ELSE ${READ_ROW}(${value}, ${dimensions}, ${row}) END`;
}

/**
 * Converts a stored value to a vector.
 * @throws VectorError that identifies the row
 */
export function readRow([value = null, dimensions, row]: readonly SqlValue[]): Uint8Array {
  try {
    const vector = toVector(value);
    const length = vector.length / ELEMENT_BYTES;
    if (length !== Number(dimensions)) throw invalid(`dimensions are different: ${length} != ${dimensions}`);
    return vector;
  } catch (error) {
    if (!(error instanceof VectorError)) throw error;
    throw new VectorError(
      `${error.message}, in ${row}; correct that row, and recreate the index so that it rejects such values`,
    );
  }
}

/**
 * Checks the arguments of `vector_top_k` at run time, and returns the position of the chosen index. The fourth
 * value lists each index's name and dimensions as JSON.
 *
 * @throws VectorError
 */
export function checkSearch([name, vector = null, k, known]: readonly SqlValue[]): number {
  if (typeof name !== "string") throw invalid("first parameter (index) must be a string");
  const indexes = JSON.parse(String(known)) as [name: string, dimensions: number][];
  const position = indexes.findIndex(([each]) => each === indexName(name));
  if (position < 0) throw invalid(`no such vector index: ${name}`);
  const [given, expected] = [toVector(vector).length / ELEMENT_BYTES, indexes[position]![1]];
  if (given !== expected) throw invalid(`dimensions are different: ${given} != ${expected}`);
  if ((typeof k !== "bigint" && !Number.isSafeInteger(k)) || Number(k) < 0) {
    throw invalid("third parameter (k) must be a non-negative integer");
  }
  return position;
}

export function indexName(name: string): string {
  return foldCase(name).replace(/^main\./, "");
}

function invalid(reason: string): VectorError {
  return new VectorError(`vector index(search): ${reason}`);
}
