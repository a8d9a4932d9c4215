import { toInputText } from "../module_calls.ts";
import { unpack } from "../../common/packed_json.ts";

/** A statement with its only value: `execute` or `query` of a database, or `run` of a transaction. */
export type RunCall = (sql: string, values: [string]) => Promise<{ readonly rows: readonly object[] }>;

/** Calls a procedure that every database has, such as `jobs.add`. @returns its result */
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

/** @param result of the row that a CALL has */
export function readResult(result: string): unknown {
  return unpack(JSON.parse(result));
}
