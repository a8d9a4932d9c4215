import { fixedLimits } from "../calls/call_limits.ts";
import type { CallRunner } from "../calls/call_runner.ts";
import type { ClusterLink } from "../calls/cluster_link.ts";
import { FleetPolls } from "../fleet/fleet_polls.ts";
import { isWalraftError } from "../walraft_error.ts";

/** Resolves when a job may be available, the long poll times out or the signal aborts. */
export type WaitForJobs = (names: string | readonly string[], signal: AbortSignal) => Promise<void>;

/** Resolves with up to `limit` databases that may have a due job, or with none if the long poll times out. */
export type WaitForDatabases = (
  names: string | readonly string[],
  limit: number,
  signal: AbortSignal,
) => Promise<readonly string[]>;

const WAIT_MS = 20_000;
/** Extra time for the response to arrive after the long poll ends. */
const RESPONSE_MS = 5_000;
const PATIENCE_MS = 5_000;

/**
 * Returns a function that waits for jobs by long polling. Any node can serve the poll from its local replica.
 * `path` is the database's URL path.
 */
export function waitingAt(runner: CallRunner, path: string): WaitForJobs {
  return async (names, signal) => {
    try {
      await runner.run({
        method: "POST",
        path: `${path}/call/jobs/next?level=stale&wait_ms=${WAIT_MS}`,
        body: () => JSON.stringify({ names }),
        isWrite: false,
        repeat: "always",
        purpose: "any",
        ...fixedLimits(WAIT_MS + RESPONSE_MS, signal),
        patienceMs: PATIENCE_MS,
        waits: true,
      });
    } catch (error) {
      if (isWalraftError(error, "cancelled")) return;
      // The database may not exist until its first job is added.
      if (!isWalraftError(error, "database_not_found")) throw error;
      await runner.runtime.sleep(1_000, signal);
    }
  };
}

/**
 * Returns a function that waits for jobs in any database that matches the patterns. Any node can serve the
 * poll. The client prefers the leader, so that only one node has to track the databases. The function serves one
 * worker, and must always get the same signal.
 */
export function waitingAcross(runner: CallRunner, databases: readonly string[]): WaitForDatabases {
  let fleet: FleetPolls | undefined;
  return async (names, limit, signal) => {
    const poll = async (cluster?: ClusterLink): Promise<string[]> => {
      const response = await runner.run({
        method: "POST",
        path: "/v1/jobs/ready",
        body: () => JSON.stringify({ names: [names].flat(), databases, limit, wait_ms: WAIT_MS }),
        isWrite: false,
        repeat: "always",
        purpose: "leader",
        cluster,
        isScoped: cluster !== undefined,
        ...fixedLimits(WAIT_MS + RESPONSE_MS, signal),
        patienceMs: PATIENCE_MS,
        waits: true,
      });
      return response.databases as string[];
    };
    try {
      if (fleet === undefined) return await poll();
    } catch (error) {
      if (!isWalraftError(error, "fleet_refused")) throw error;
    }
    return await (fleet ??= new FleetPolls(runner, signal)).next(poll);
  };
}
