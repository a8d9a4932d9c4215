import { foldCase } from "../../sql_text/sql_tokens.ts";
import { type AddedFunction, ResultCode, SqliteError } from "../engine.ts";
import type { SqlSession } from "../sql_session.ts";
import type { SqlValue } from "../values.ts";
import { quoteName } from "../../sql_text/quote_name.ts";
import { ENCODED_KEY, FIND_KEYS } from "./correlated_search.ts";
import { sampleRowids } from "./rowid_sample.ts";
import type { Candidates } from "./vector_candidates.ts";
import { type VectorIndex, vectorIndexes } from "./vector_index.ts";
import { checkSearch, describeIndexes, FIND_CANDIDATES, indexName, rankingOf } from "./vector_search.ts";
import { ELEMENT_BYTES, toVector, VectorError } from "./vector_values.ts";

/** The SQL functions for filtered searches. */
export const LIST_NEAREST = "walraft_vector_nearest";
export const CHECK_JSON = "walraft_vector_json";
export const SAMPLE_ROWIDS = "walraft_vector_sample";
/**
 * These pass a list of candidates from one subquery to the next. Searching twice instead could give two different
 * lists. SQLite evaluates both subqueries in one CASE expression, so no other search can run between them.
 */
export const HOLD_CANDIDATES = "walraft_vector_hold";
export const TAKE_CANDIDATES = "walraft_vector_take";
/** A user can pass a list that is never taken. This length fits 50,000 rowids, the most that a copy returns. */
const HELD_LENGTH_MAX = 1_100_000;
const UTF8 = new TextDecoder();

/**
 * The SQL functions that search one connection's vector indexes. Users can call them too, so an argument only
 * selects an index or one of its table's columns, and never becomes SQL.
 */
export class IndexSearches {
  readonly session: SqlSession;
  #indexes: readonly VectorIndex[] | undefined;
  #held: string | null = null;

  constructor(session: SqlSession) {
    this.session = session;
  }

  /** Only readers have candidates, and only readers call `forgetSchema` immediately after every schema change. */
  get hasCandidates(): boolean {
    return this.session.vectorCandidates !== undefined;
  }

  forgetSchema(): void {
    this.#indexes = undefined;
  }

  /** Returns the vector index with this lowercase name, or all vector indexes. */
  indexes(name?: string): readonly VectorIndex[] {
    if (!this.hasCandidates) return vectorIndexes(this.session, name);
    this.#indexes ??= vectorIndexes(this.session, undefined);
    return this.#indexes.filter((index) => name === undefined || foldCase(index.name) === name);
  }

  functionNamed(name: string): AddedFunction | undefined {
    const common = { isDeterministic: true, place: "executor", runsStatements: true } as const;
    if (name === FIND_KEYS) return { ...common, argumentCount: 3, run: (values) => this.#keys(values) };
    if (name === LIST_NEAREST) return { ...common, argumentCount: 4, run: (values) => this.#nearest(values) };
    if (name === CHECK_JSON) return { ...common, argumentCount: 4, run: (values) => this.#isJson(values) };
    if (name === SAMPLE_ROWIDS) return { ...common, argumentCount: 4, run: (values) => this.#sample(values) };
    if (name === HOLD_CANDIDATES) return { ...common, argumentCount: 1, run: ([list]) => this.#hold(list) };
    if (name === TAKE_CANDIDATES) return { ...common, argumentCount: 0, run: () => this.#take() };
    if (name !== FIND_CANDIDATES) return undefined;
    return { ...common, argumentCount: 6, run: (values) => this.#candidates(values) };
  }

  /** Returns 0 after storing the list, or 1 if the search must read all rows. */
  #hold(list: SqlValue | undefined): number {
    this.#held = typeof list === "string" && list !== "[null]" && list.length <= HELD_LENGTH_MAX
      ? list
      : null;
    return Number(this.#held === null);
  }

  /** Fails if no list is held, because an empty list would silently lose rows. */
  #take(): string {
    const list = this.#held;
    this.#held = null;
    if (list !== null) return list;
    const message = `${TAKE_CANDIDATES} has no candidates; call ${HOLD_CANDIDATES} first`;
    throw new SqliteError(ResultCode.error, message, undefined);
  }

  /** Returns `sampleRowids` for an index's table as a JSON array. */
  #sample([name, first, last, count]: readonly SqlValue[]): string {
    const [index] = this.indexes(indexName(String(name)));
    if (!this.hasCandidates || !index?.hasRowid) return "[]";
    const whole = { first: Number(first), last: Number(last) };
    return JSON.stringify(sampleRowids(this.session, index.table, whole, Number(count)));
  }

  /** Runs `vector_top_k`, and returns the keys as a JSON array. */
  #keys([name = null, vector = null, k = null]: readonly SqlValue[]): string {
    const indexes = this.indexes(indexName(String(name)));
    try {
      checkSearch([name, vector, k, describeIndexes(indexes)]);
    } catch (error) {
      throw error instanceof VectorError
        ? new SqliteError(ResultCode.error, error.message, undefined)
        : error;
    }
    const query = toVector(vector);
    const rowids = this.#candidates([name, null, query, k, 0, 1]);
    const ranking = rankingOf(indexes[0]!, ["id"], "?", String(k), rowids === null ? undefined : "?");
    const keys = this.session.examine(
      `SELECT ${ENCODED_KEY} FROM (${ranking})`,
      rowids === null ? [query] : [rowids, query],
      (row) => UTF8.decode(row.columnText(0)),
    );
    return `[${keys.join()}]`;
  }

  /**
   * Returns the candidates' rowids as an ascending JSON array, or NULL if the table must be scanned. Invalid
   * arguments also return NULL, so that the scan reports its usual error.
   */
  #candidates(values: readonly SqlValue[]): string | null {
    const [limit, offset, skipsNulls] = values.slice(3);
    if (!isCount(limit) || !isCount(offset) || limit === 0) return null;
    const found = this.#find(values, limit + offset);
    if (found === undefined || (found.hasNulls && !skipsNulls)) return null;
    return `[${[...found.rowids].sort((a, b) => a < b ? -1 : 1).join()}]`;
  }

  /** Returns `Candidates.nearest` as a JSON array, which is empty if the table must be scanned. */
  #nearest(values: readonly SqlValue[]): string {
    const count = values[3];
    const rowids = isCount(count) && count > 0 ? this.#find(values, 1)?.nearest(count) : undefined;
    return `[${rowids?.join() ?? ""}]`;
  }

  /**
   * Returns 1 if a column is known to have no malformed JSON. It searches a copy of only the malformed rows, which
   * is normally empty. Like any copy, that one rereads only the pages that change.
   */
  #isJson(values: readonly SqlValue[]): number {
    const found = this.#find(values, 1, isMalformedJson(String(values[3])));
    return Number(found?.rowids.length === 0 && !found.hasNulls);
  }

  /** @param condition replaces the index's condition */
  #find(
    [name, metric, vector = null]: readonly SqlValue[],
    k: number,
    condition?: string,
  ): Candidates | undefined {
    const source = this.session.vectorCandidates;
    if (source === undefined) return undefined;
    const [index] = this.indexes(indexName(String(name)));
    metric ??= index?.metric;
    if (!index?.hasRowid || (metric !== "cosine" && metric !== "l2")) return undefined;
    const query = validVector(vector);
    if (query?.length !== index.dimensions * ELEMENT_BYTES) return undefined;
    return source.find({ ...index, metric, condition: condition ?? index.condition }, query, k);
  }
}

/** Returns a condition that holds unless the column is NULL, JSON5 text (flag 2) or valid JSONB (flag 8). */
export function isMalformedJson(column: string): string {
  return `(json_valid(${quoteName(column)}, 2 | 8) IS 0)`;
}

function isCount(value: SqlValue | undefined): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

function validVector(value: SqlValue): Uint8Array | undefined {
  try {
    return toVector(value);
  } catch (error) {
    if (error instanceof VectorError) return undefined;
    throw error;
  }
}
