import { toInputText } from "../module_calls.ts";
import { unpack } from "../../common/packed_json.ts";

/**
 * Runs a statement that has one parameter. It wraps a database's `execute` or `query`, or a transaction's
 * `run`.
 */
export type RunCall = (sql: string, values: [string]) => Promise<{ readonly rows: readonly object[] }>;

/** Calls a built-in procedure, such as `jobs.add`, and returns its result. */
export async function callBuiltIn<Result = unknown>(
  run: RunCall,
  procedure: string,
  input: object,
): Promise<Result> {
  const { sql, params } = callStatement(procedure, input);
  const { rows } = await run(sql, params);
  return readResult((rows[0] as { result: string }).result) as Result;
}

/** @throws WalraftError invalid_argument */
export function callStatement(procedure: string, input: object): { sql: string; params: [string] } {
  return { sql: `CALL ${procedure}(?)`, params: [toInputText(procedure, input, "")] };
}

/** Decodes the `result` column of the row that a CALL returns. */
export function readResult(result: string): unknown {
  return unpack(JSON.parse(result));
}
