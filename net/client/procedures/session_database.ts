import { toCacheInput, toJobInput } from "../jobs/call_inputs.ts";
import { pack, unpack } from "../../common/packed_json.ts";
import { vectorBytes } from "../values/json_values.ts";
import type { SqlParameter, SqlParameters } from "../values/row_types.ts";
import type { ProcedureDatabase, ProcedureSql } from "./procedure_types.ts";

/** Runs a statement on the node. `values` is a JSON array or object, and the response is JSON. */
export type RunStatement = (sql: string, values: string) => string;

interface Response {
  readonly error?: { readonly code: string; readonly message: string };
  readonly changes?: number;
  readonly last_insert_rowid?: unknown;
  readonly rows?: readonly { [column: string]: unknown }[];
}

/** Creates a procedure's `db` object, which runs statements through the query function that the node provides. */
export function sessionDatabase(runStatement: RunStatement): ProcedureDatabase {
  const run = (text: ProcedureSql<object>, params?: SqlParameters): Response => {
    const { sql, params: values = [] } = typeof text === "string" ? { sql: text, params } : text;
    if (sql.includes("\0")) {
      throw new Error(
        "Cannot run the statement: its text contains a NUL character; pass such strings as parameters",
      );
    }
    const response = JSON.parse(runStatement(sql, JSON.stringify(toParameters(values)))) as Response;
    if (response.error === undefined) return response;
    throw Object.assign(new Error(response.error.message), response.error);
  };
  const all = <Row>(text: ProcedureSql<object>, params?: SqlParameters): Row[] => {
    const rows = run(text, params).rows ?? [];
    for (const row of rows) {
      for (const name in row) row[name] = unpack(row[name]);
    }
    return rows as Row[];
  };
  const call = (procedure: string, input: object): unknown => {
    const [row] = all<{ result: string }>(`CALL ${procedure}(?)`, [JSON.stringify(pack(input, ""))]);
    return unpack(JSON.parse(row!.result));
  };
  return {
    first: (text, params) => all<never>(text, params)[0],
    all,
    run(text, params) {
      const { changes = 0, last_insert_rowid = 0 } = run(text, params);
      return { changes, lastInsertRowid: unpack(last_insert_rowid) as number | bigint };
    },
    jobs: {
      add: (name, data = null, options = {}) => void call("jobs.add", toJobInput(name, data, options)),
    },
    cache: {
      get: (key) => (call("cache.get", { key }) ?? undefined) as never,
      set: (key, value, options = {}) => void call("cache.set", toCacheInput(key, value, options)),
      delete: (keys) => void call("cache.delete", { keys }),
    },
  };
}

function toParameters(values: SqlParameters): object {
  if (Array.isArray(values)) return Array.from(values, (value, index) => toParameter(value, index + 1));
  if (Object.prototype.toString.call(values) !== "[object Object]") {
    throw new TypeError(
      `Cannot bind ${String(values)}: pass an array of values, or an object of named values`,
    );
  }
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, toParameter(value, name)]));
}

/** Encodes a parameter in the API's JSON format. */
function toParameter(value: SqlParameter, place: number | string): unknown {
  if (value === null || /^(?:string|boolean|bigint)$/.test(typeof value) || value instanceof Uint8Array) {
    return pack(value);
  }
  if (value instanceof Float32Array) return pack(vectorBytes(value));
  // Adding 0 turns -0 into the integer 0.
  if (typeof value === "number" && !Number.isNaN(value)) return pack(value + 0);
  const { real } = Object(value) as { real?: unknown };
  if (typeof real === "number") return { real: Object.is(real, -0) ? "-0.0" : String(real) };
  const advice =
    "null, a number, bigint, string, boolean, Uint8Array or Float32Array; convert a Date with toISOString()";
  throw new TypeError(`Cannot bind value ${place}, ${String(value)}: SQLite accepts ${advice}`);
}
