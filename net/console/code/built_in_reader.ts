/** Asks a database what its built-in procedures list. */
import { type AsOf, type Database, isWalraftError } from "../../client/mod.ts";
import { callBuiltIn } from "../../client/jobs/built_in_call.ts";

/** @returns what a procedure such as `jobs.list` lists */
export type ReadList = <Item>(procedure: string, input?: object) => Promise<readonly Item[]>;

/** A database that is not there yet has nothing to list. */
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
