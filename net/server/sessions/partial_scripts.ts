import { NodeError } from "../../../core/base/errors.ts";

/**
 * Returns the error for a request that failed after it had committed statements. The usual text of
 * `database_moved` would tell the user to run those again.
 */
export function afterCommits(error: unknown): unknown {
  if (!(error instanceof NodeError) || error.code !== "database_moved") return error;
  const { database, cluster, location } = error.details;
  const message =
    `Database ${database} moved to cluster ${cluster} after earlier statements were committed; ` +
    `run only the statements after the last commit in that cluster, at ${location}`;
  return new NodeError(error.code, message, error.details, { cause: error });
}
