import { isFenced } from "../../../core/base/failures/move_errors.ts";
import { NodeError } from "../../../core/base/errors.ts";

/**
 * Returns the error for a request that failed after it had committed statements. The original message
 * would tell the user to run those statements again.
 */
export function afterCommits(error: unknown): unknown {
  if (!isFenced(error)) return error;
  const { database, cluster, location } = error.details;
  const message = error.code === "database_moving"
    ? "The database is being moved between clusters, and earlier statements were committed; " +
      "run only the statements after the last commit again"
    : `Database ${database} moved to cluster ${cluster} after earlier statements were committed; ` +
      `run only the statements after the last commit in that cluster, at ${location}`;
  return new NodeError(error.code, message, error.details, { cause: error });
}
