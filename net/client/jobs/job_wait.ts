import type { CallRunner } from "../calls/call_runner.ts";
import { isWalraftError } from "../walraft_error.ts";

/** Resolves when there may be a job, after some time at the latest, or when the signal fires. */
export type WaitForJobs = (names: string | readonly string[], signal: AbortSignal) => Promise<void>;

const WAIT_MS = 20_000;
/** For the answer to come back. */
const RESPONSE_MS = 5_000;
const PATIENCE_MS = 5_000;

/** Has some node look for jobs in its own copy. @param path of the database */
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
        timeoutMs: WAIT_MS + RESPONSE_MS,
        patienceMs: PATIENCE_MS,
        signal,
      });
    } catch (error) {
      if (isWalraftError(error, "cancelled")) return;
      // The database is made with its first job.
      if (!isWalraftError(error, "database_not_found")) throw error;
      await runner.runtime.sleep(1_000, signal);
    }
  };
}
