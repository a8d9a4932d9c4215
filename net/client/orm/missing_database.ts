import type { Database } from "../database.ts";
import type { Transaction } from "../transactions/transaction.ts";
import { isWalraftError } from "../walraft_error.ts";

/** A database or a transaction. */
export type Target = Pick<Transaction, "run" | "batch">;

/**
 * Returns a target that reads a missing database as an empty one, without creating it. Libraries inspect the
 * schema before their first write. A query for one of the application's tables still fails with
 * `database_not_found`.
 */
export function emptyIfMissing(database: Database): Target {
  const run: Target["run"] = async (text, params, options) => {
    try {
      return await database.run(text, params, options);
    } catch (missing) {
      if (!isWalraftError(missing, "database_not_found")) throw missing;
      // Unlike a single query, a transaction may start before its database exists.
      const tx = await database.begin({ mode: "read" });
      try {
        return await tx.run(text, params, options);
      } catch (error) {
        if (isWalraftError(error, "read_only")) return await database.execute(text, params, options);
        throw isWalraftError(error, "sql_error") ? error : missing;
      } finally {
        await tx.rollback();
      }
    }
  };
  return { run, batch: database.batch.bind(database) };
}
