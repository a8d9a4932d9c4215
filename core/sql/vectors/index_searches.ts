import { foldCase } from "../../sql_text/sql_tokens.ts";
import { type AddedFunction, ResultCode, SqliteError } from "../engine.ts";
import type { SchemaReader } from "../schema_reader.ts";
import type { SqlValue } from "../values.ts";
import { ENCODED_KEY, FIND_KEYS } from "./correlated_search.ts";
import type { VectorCandidates } from "./vector_candidates.ts";
import { type VectorIndex, vectorIndexes } from "./vector_index.ts";
import { checkSearch, describeIndexes, FIND_CANDIDATES, indexName, rankingOf } from "./vector_search.ts";
import { ELEMENT_BYTES, toVector, VectorError } from "./vector_values.ts";

const UTF8 = new TextDecoder();

interface SearchedSession extends SchemaReader {
  readonly vectorCandidates?: VectorCandidates | undefined;
}

/**
 * The SQL functions that search one connection's vector indexes. Users can call them too, so an argument only
 * selects an index from the schema and never becomes SQL.
 */
export class IndexSearches {
  readonly session: SearchedSession;
  #indexes: readonly VectorIndex[] | undefined;

  constructor(session: SearchedSession) {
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
    const common = { isDeterministic: true, runsStatements: true };
    if (name === FIND_KEYS) return { ...common, argumentCount: 3, run: (values) => this.#keys(values) };
    if (name !== FIND_CANDIDATES) return undefined;
    return { ...common, argumentCount: 6, run: (values) => this.#candidates(values) };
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
  #candidates([name, metric, vector = null, limit, offset, skipsNulls]: readonly SqlValue[]): string | null {
    const source = this.session.vectorCandidates;
    if (source === undefined || !isCount(limit) || !isCount(offset) || limit === 0) return null;
    const [index] = this.indexes(indexName(String(name)));
    metric ??= index?.metric;
    if (!index?.hasRowid || (metric !== "cosine" && metric !== "l2")) return null;
    const query = validVector(vector);
    if (query?.length !== index.dimensions * ELEMENT_BYTES) return null;
    const found = source.find({ ...index, metric }, query, limit + offset);
    if (found === undefined || (found.hasNulls && !skipsNulls)) return null;
    return `[${[...found.rowids].sort((a, b) => a < b ? -1 : 1).join()}]`;
  }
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
