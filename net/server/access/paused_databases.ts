import { NodeError } from "../../../core/base/errors.ts";
import { replacing } from "../../../core/base/replacing.ts";
import type { NodeService } from "../../../core/service/node_service.ts";

/**
 * Returns a node on which a claim selects no paused database. The name of a tenant's copy, such as
 * `team-red-copy`, can be another tenant's name.
 * @param isClaimed whether end users reach the database through a claim, not by its exact name
 */
export function withoutPaused(node: NodeService, isClaimed: (database: string) => boolean): NodeService {
  const whenLive = async <T>(database: string, call: () => T | Promise<T>): Promise<T> => {
    // This node may not have received a new copy yet.
    const isPaused = node.isPaused(database) ?? (await node.describeDatabase(database)).isPaused;
    if (isPaused) throw paused(database);
    return await call();
  };
  const run = <T>(database: string, call: () => T): T | Promise<Awaited<T>> =>
    !isClaimed(database) || node.isPaused(database) === false
      ? call()
      : whenLive(database, call) as Promise<Awaited<T>>;
  return replacing(node, {
    query: (request) => run(request.database, () => node.query(request)),
    write: (request) => run(request.database, () => node.write(request)),
    live(request, listener) {
      const { database } = request;
      if (!isClaimed(database)) return node.live(request, listener);
      const stop = node.live(request, (update) => {
        if (!node.isPaused(database)) return listener(update);
        stop();
        listener(paused(database));
      });
      return stop;
    },
  });
}

function paused(database: string): NodeError {
  return new NodeError(
    "forbidden",
    `Cannot use database ${database}: it is a paused copy, which no claim selects; an operator can run walraft resume ${database}`,
  );
}
