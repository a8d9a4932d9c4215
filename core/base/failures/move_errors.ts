/** The errors of a fleet's fence that the protocols need too. */
import { NodeError } from "../errors.ts";

export function databaseMoved(
  name: string,
  { name: cluster, urls }: { readonly name: string; readonly urls: readonly string[] },
): NodeError {
  const location = urls.join(",");
  return new NodeError(
    "database_moved",
    `Database ${name} is in cluster ${cluster}; the request had no effect; send it to that cluster, at ${location}`,
    { database: name, cluster, location },
  );
}

/** Whether a move stopped the call before it had any effect. */
export function isFenced(error: unknown): error is NodeError {
  return error instanceof NodeError && (error.code === "database_moving" || error.code === "database_moved");
}

/** Completes a sentence that begins with "the cluster". */
export function restoringText(cluster: string): string {
  return `is being restored; finish walraft restore --all, or run walraft fleet join ${cluster} if nothing is left to restore`;
}

export function twoCopiesText(name: string, clusters: readonly string[]): string {
  return `Clusters ${
    clusters.join(" and ")
  } each have their own database ${name}; back up the copies, drop all but ` +
    "one (with --url of each cluster), and run walraft fleet repair";
}
