import type { AddedFunction, AddedFunctions } from "../../../../core/sql/engine.ts";
import { everydayFunction } from "../../../../core/sql/everyday/everyday_functions.ts";
import {
  MENTIONING_DEFINITIONS,
  rejectAlteration,
  rejectStoredCall,
  withSchemaAdvice,
} from "../../../../core/sql/everyday/schema_calls.ts";
import { FIND_KEYS } from "../../../../core/sql/vectors/correlated_search.ts";
import { IndexSearches } from "../../../../core/sql/vectors/index_searches.ts";
import {
  FORMER_REPORT_NAME,
  isRejection,
  REPORT_REJECTION,
  REPORTING_CHECK,
} from "../../../../core/sql/vectors/vector_check.ts";
import { VECTOR_FUNCTIONS } from "../../../../core/sql/vectors/vector_functions.ts";
import { compileTranslation, rejectStoredVectorCall } from "../../../../core/sql/vectors/vector_sql.ts";
import {
  differentLengths,
  toVector,
  VECTOR_BYTES_MAX,
  VectorError,
  type VectorMetric,
} from "../../../../core/sql/vectors/vector_values.ts";
import { kernelFor } from "../../../../core/sql/wasm/vector_kernel.ts";
import { keywordOf } from "../../../../core/sql_text/statements.ts";
import { MATH_FUNCTIONS, percentile, PERCENTILE_FUNCTIONS, type PercentileRow } from "./math_functions.ts";
import { rowsOf, type Sqlite, type SqliteValue } from "./native_sqlite.ts";

const PURE = { deterministic: true, useBigIntArguments: true };

/** Gives a `node:sqlite` connection the SQL functions and vector indexes that a node has. */
export class NativeAdditions {
  readonly #db: Sqlite;
  readonly #addedNames = new Set<string>();
  /** The error of the added function that made the current statement fail. */
  #failure: unknown;

  /** @param functions the functions that a node's protocols add */
  constructor(db: Sqlite, functions: AddedFunctions = new Map()) {
    this.#db = db;
    const builtIn = new Set(rowsOf(db, "PRAGMA function_list").map(([name]) => name));
    for (const [name, compute] of MATH_FUNCTIONS) if (!builtIn.has(name)) db.function(name, PURE, compute);
    for (const name of PERCENTILE_FUNCTIONS) if (!builtIn.has(name)) this.#addPercentile(name);
    this.#addFunction(FORMER_REPORT_NAME, REPORT_REJECTION, false);
    this.#addFunction(FIND_KEYS, this.#searches.functionNamed(FIND_KEYS)!);
    for (const [name, added] of [...VECTOR_FUNCTIONS, ...functions]) {
      if ("metric" in added) this.#addDistance(name, added.metric);
      // The driver supports neither collations nor the state that a row counter needs.
      else if ("run" in added && !added.countsRows) this.#addFunction(name, added);
    }
  }

  /**
   * Passes a statement to `work`, which compiles or runs it. If the statement creates or searches a vector
   * index, `work` is called again with a translation.
   */
  run<T>(sql: string, work: (sql: string) => T): T {
    const rejection = keywordOf(sql) === "ALTER"
      ? rejectStoredVectorCall(sql) ?? rejectAlteration(sql)
      : undefined;
    if (rejection !== undefined) throw new Error(rejection);
    try {
      return this.#attempt(sql, work);
    } catch (error) {
      return compileTranslation(this.#searches, sql, error, (text) => this.#attempt(text, work));
    }
  }

  #attempt<T>(sql: string, work: (sql: string) => T): T {
    this.#failure = undefined;
    try {
      return work(sql);
    } catch (error) {
      if (this.#failure !== undefined || !(error instanceof Error)) throw this.#failure ?? error;
      if (this.#addMissing(error) || this.#replaceInstr(error, sql)) return this.#attempt(sql, work);
      throw Object.assign(error, { message: withSchemaAdvice(error.message) });
    }
  }

  /** Adds a function on first use, as a node does. Otherwise, SQLite could not open a schema that calls its name. */
  #addMissing({ message }: Error): boolean {
    const name = /^no such function: (\w+)$/.exec(message)?.[1]?.toLowerCase() ?? "";
    const added = everydayFunction(name, {
      wallMs: Date.now,
      randomBytes: (count) => crypto.getRandomValues(new Uint8Array(count)),
    });
    if (added === undefined || this.#addedNames.has(name)) return false;
    const rejection = rejectStoredCall(
      name,
      rowsOf(this.#db, MENTIONING_DEFINITIONS, [name]).map(([sql]) => String(sql)),
    );
    if (rejection !== undefined) throw new Error(rejection);
    this.#addedNames.add(name);
    this.#addFunction(name, added);
    return true;
  }

  /**
   * Makes `instr` raise a vector index's message, as on a node. The replacement is slow, so it is added only after an
   * index may have rejected a statement, which SQLite has then undone.
   */
  #replaceInstr({ message }: Error, sql: string): boolean {
    if (!message.includes("integer overflow") || this.#addedNames.has("instr")) return false;
    const definitions = rowsOf(this.#db, "SELECT sql FROM sqlite_schema WHERE type = 'index'").flat();
    if (![sql, ...definitions].some((text) => String(text).includes(REPORTING_CHECK))) return false;
    this.#addedNames.add("instr");
    const stock = new (this.#db.constructor as new (path: string) => Sqlite)(":memory:");
    this.#db.function("instr", PURE, (text, pattern) =>
      this.#guard(() => {
        if (text === null && isRejection(pattern)) throw new VectorError(pattern);
        return rowsOf(stock, "SELECT instr(?, ?)", [text, pattern])[0]![0]!;
      }));
    return true;
  }

  /**
   * Deno's driver loops forever if a SQL function throws. To make the statement fail, this method instead returns
   * a value that SQLite cannot store.
   */
  #guard(compute: () => SqliteValue): unknown {
    try {
      return compute();
    } catch (error) {
      this.#failure ??= error;
      return {};
    }
  }

  #addFunction(
    name: string,
    { isDeterministic, argumentCount, run }: AddedFunction,
    directOnly = true,
  ): void {
    const body = (...values: SqliteValue[]): unknown =>
      this.#guard(() => {
        const result = run(values.map(toNodeValue), () => false);
        return Number.isSafeInteger(result) ? BigInt(result as number) : result;
      });
    const options = {
      ...PURE,
      deterministic: isDeterministic,
      directOnly,
      varargs: argumentCount === undefined,
    };
    this.#db.function(name, options, Object.defineProperty(body, "length", { value: argumentCount ?? 0 }));
  }

  #addDistance(name: string, metric: VectorMetric): void {
    this.#db.function(
      name,
      { ...PURE, directOnly: true },
      (a, b) => this.#guard(() => distance(metric, toVector(a), toVector(b))),
    );
  }

  #addPercentile(name: string): void {
    const step = (rows: PercentileRow[], ...row: PercentileRow): PercentileRow[] => {
      rows.push(row);
      return rows;
    };
    this.#db.aggregate(name, {
      ...PURE,
      start: () => [],
      step: Object.defineProperty(step, "length", { value: name === "median" ? 2 : 3 }),
      inverse: (rows: PercentileRow[]) => rows.slice(1),
      result: (rows: PercentileRow[]) => this.#guard(() => percentile(name, rows)),
    });
  }

  readonly #searches = new IndexSearches({
    examine: (sql, parameters, read) =>
      rowsOf(this.#db, sql, parameters).map((row) =>
        read({
          columnText: (at) => new TextEncoder().encode(String(row[at] ?? "")),
          columnInteger: (at) => Number(row[at]),
        })
      ),
  });
}

/** A node passes an integer as a bigint only if a number cannot hold it. */
function toNodeValue(value: SqliteValue): SqliteValue {
  return typeof value === "bigint" && Number.isSafeInteger(Number(value)) ? Number(value) : value;
}

const WASM_PAGE_BYTES = 65_536;
let operands: WebAssembly.Memory | undefined;

/** Uses a node's kernel, so that every digit of the result is the same. */
function distance(metric: VectorMetric, a: Uint8Array, b: Uint8Array): number {
  if (a.length !== b.length) throw differentLengths(a.length, b.length);
  operands ??= new WebAssembly.Memory({ initial: 2 * VECTOR_BYTES_MAX / WASM_PAGE_BYTES });
  const bytes = new Uint8Array(operands.buffer);
  bytes.set(a);
  bytes.set(b, a.length);
  return kernelFor(operands)[metric](0, a.length, a.length);
}
