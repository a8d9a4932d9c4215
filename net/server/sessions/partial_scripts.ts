import { NodeError } from "../../../core/base/errors.ts";

/**
 * Returns the error for a script that failed after some of its statements were committed. The usual text of
 * `database_moved` would tell the user to run the whole script again.
 */
export function afterCommits(error: unknown): unknown {
  if (!(error instanceof NodeError) || error.code !== "database_moved") return error;
  const { database, cluster, location } = error.details;
  const message =
    `Database ${database} moved to cluster ${cluster} while the script ran; its earlier statements ` +
    `were committed; run only the rest in that cluster, at ${location}`;
  return new NodeError(error.code, message, error.details, { cause: error });
}
