/** Repeats a mount's start, or a `files` command, that failed only because the cluster was slow. */
import { sleep } from "../../core/base/async/sleep.ts";
import { NodeError } from "../../core/base/errors.ts";
import { isSlownessCode, Unreachable } from "../../core/base/failures/slow_leader.ts";
import { messageOf } from "../../core/base/thrown.ts";
import { SystemClock } from "../../core/host/system_clock.ts";
import type { ClusterQueries } from "../../core/mount/directory/ports.ts";
import { LeaseExpired } from "../../core/mount/lease.ts";
import type { MountContext } from "./mount_options.ts";

const RETRY_MS = 1_000;
/** An operator waits for a command, and each expired lease has taken at least 8 seconds. */
const COMMAND_ATTEMPTS = 3;

/**
 * Once the cluster has responded, a mount starts again after each transient failure, as a standby waits: without a limit.
 * @param start calls `onServe` before the application can see the mount. Any later failure is final.
 */
export async function retryStart(
  context: MountContext,
  start: (context: MountContext, onServe: () => void) => Promise<number>,
): Promise<number> {
  let [hasResponded, isServing] = [false, false];
  const watched = watchResponses(context, () => hasResponded = true);
  while (!context.signal.aborted) {
    try {
      return await start(watched, () => isServing = true);
    } catch (error) {
      if (isServing || !hasResponded || !causesOf(error).some(isTemporary)) throw error;
      context.report(`Starting again, because the cluster was slow or unavailable: ${messageOf(error)}`);
    }
    await sleep(new SystemClock(), RETRY_MS);
  }
  return 0;
}

/** Repeats a command whose lease expired. Its other failures were already retried for its time limit. */
export async function retryCommand<T>({ report }: MountContext, run: () => Promise<T>): Promise<T> {
  for (let attempt = 1;; attempt++) {
    try {
      return await run();
    } catch (error) {
      const hasExpired = causesOf(error).some((each) => each instanceof LeaseExpired);
      if (!hasExpired || attempt === COMMAND_ATTEMPTS) throw error;
      report("Starting again, because the cluster did not renew the lease in time");
    }
  }
}

/** Calls `onContact` whenever the cluster has served a call, which a node without a majority cannot. */
export function watchContact(context: MountContext, onContact: () => void): MountContext {
  const watch = <A extends unknown[], T>(call: (...given: A) => Promise<T>) => (...given: A): Promise<T> => {
    const result = call(...given);
    result.then(onContact, (error) => error?.code === "database_mounted" && onContact());
    return result;
  };
  const { acquireMount, renewMount } = context.cluster;
  return {
    ...withQueries(
      context,
      ({ pageCountOf, query }) => ({ pageCountOf: watch(pageCountOf), query: watch(query) }),
    ),
    cluster: { ...context.cluster, acquireMount: watch(acquireMount), renewMount: watch(renewMount) },
  };
}

function withQueries(context: MountContext, wrap: (queries: ClusterQueries) => ClusterQueries): MountContext {
  const { queries, queriesUntil } = context;
  return {
    ...context,
    queries: wrap(queries),
    queriesUntil: (signal) => wrap(queriesUntil?.(signal) ?? queries),
  };
}

/** Calls `onResponse` when a call shows that the cluster is reachable, and has a leader. */
function watchResponses(context: MountContext, onResponse: () => void): MountContext {
  const { cluster } = context;
  const watch = <T>(call: Promise<T>): Promise<T> => {
    call.then(onResponse, (error) => {
      if (!(error instanceof NodeError) || error instanceof Unreachable) return;
      if (error.code === "database_mounted" || error.code === "timeout") onResponse();
    });
    return call;
  };
  return {
    ...withQueries(
      context,
      (queries) => ({ ...queries, pageCountOf: (name) => watch(queries.pageCountOf(name)) }),
    ),
    cluster: { ...cluster, acquireMount: (...given) => watch(cluster.acquireMount(...given)) },
  };
}

/** Accepts the errors of the mount's calls, and the client's errors from its queries. */
function isTemporary(error: Error): boolean {
  if (error instanceof LeaseExpired) return true;
  if (!("code" in error && "retry" in error) || error.code === "disk_full") return false;
  return error.retry !== "never" || isSlownessCode(error.code);
}

function causesOf(error: unknown): Error[] {
  return error instanceof Error ? [error, ...causesOf(error.cause)] : [];
}
