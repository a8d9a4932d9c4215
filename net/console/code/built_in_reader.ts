import { type AsOf, type Database, isWalraftError } from "../../client/mod.ts";
import { callBuiltIn } from "../../client/jobs/built_in_call.ts";

/** Calls a built-in procedure that returns a list, such as `jobs.list`. */
export type ReadList = <Item>(procedure: string, input?: object) => Promise<readonly Item[]>;

/** Creates a reader that returns an empty list if the database does not exist yet. */
export function listReader(database: Database, asOf: AsOf | undefined, signal: AbortSignal): ReadList {
  const options = { signal, ...(asOf === undefined ? {} : { asOf }) };
  return async <Item>(procedure: string, input: object = {}) => {
    try {
      const run = (sql: string, values: [string]) => database.query(sql, values, options);
      return await callBuiltIn<readonly Item[]>(run, procedure, input);
    } catch (error) {
      if (isWalraftError(error, "database_not_found")) return [];
      throw error;
    }
  };
}
