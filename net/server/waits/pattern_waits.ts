import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { CancelSignal, Clock } from "../../../core/base/ports.ts";
import { forbidden, mayCall } from "../../common/principal.ts";
import { grantedRanges } from "../access/granted_ranges.ts";
import { LongPolls } from "./long_polls.ts";
import { type JobSelection, ReadyDatabases } from "./ready_databases.ts";

/** The state that all workers with the same token and selection share. */
interface Shared {
  readonly owner: string;
  readonly ready: ReadyDatabases;
  readonly waiters: LongPolls;
  cancelExpiry: () => void;
}

/**
 * How long a selection is tracked after its last long poll began. A busy worker does not poll, and tracking
 * the selection again would cost one query per database.
 */
const KEPT_MS = 300_000;

/** Implements long polling for jobs in many databases. */
export class PatternWaits {
  readonly #clock: Clock;
  readonly #selections = new Map<string, Shared>();
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns up to `limit` selected databases that have a due job, waiting for one if necessary. The list is
   * empty if the wait times out or the signal aborts. Consecutive calls rotate through the databases.
   *
   * @throws NodeError
   */
  async wait(
    selection: JobSelection,
    limit: number,
    waitMs: Milliseconds,
    signal: CancelSignal | undefined,
  ): Promise<string[]> {
    if (this.#isStopped) throw new NodeError("stopping", "Cannot wait for jobs: the node is stopping");
    requireSomePermission(selection);
    const shared = this.#find(selection);
    const { ready, waiters } = shared;
    shared.cancelExpiry();
    shared.cancelExpiry = this.#clock.after(KEPT_MS, () => ready.stop());
    if (ready.isEmpty && waitMs > 0 && signal?.aborted !== true) await waiters.start(waitMs, signal).ended;
    if (signal?.aborted === true || this.#isStopped) return [];
    const names = ready.next(limit);
    // The listing fails if the token was revoked during the wait. If there are no jobs, it also fails on a
    // node that is cut off from the leader, so that the worker moves to another node.
    await selection.node.listDatabases(names.length > 0 ? "stale" : "linearizable", { limit: 1 });
    return names;
  }

  /** Ends all long polls so that they do not delay shutdown. */
  stop(): void {
    this.#isStopped = true;
    for (const { ready } of this.#selections.values()) ready.stop();
  }

  #find(selection: JobSelection): Shared {
    const owner = JSON.stringify(selection.principal);
    const key = owner + JSON.stringify([selection.names, selection.databases]);
    const known = this.#selections.get(key);
    if (known !== undefined) return known;
    this.#makeSpace(owner);
    const waiters = new LongPolls(this.#clock);
    const ready = new ReadyDatabases(selection, this.#clock, {
      // One worker is enough. Its take changes the database, and the next poll wakes another if jobs remain.
      onReady: () => waiters.endOldest(),
      onEnd: () => {
        this.#selections.delete(key);
        shared.cancelExpiry();
        waiters.stop();
      },
    });
    const shared = { owner, ready, waiters, cancelExpiry: () => {} };
    this.#selections.set(key, shared);
    return shared;
  }

  /** At the limit, drops a selection that no worker is waiting for. One token may use half of the limit. */
  #makeSpace(owner: string): void {
    const limit = { name: "job_selections", value: LIMITS.jobSelectionsMax };
    const all = [...this.#selections.values()];
    const own = all.filter((shared) => shared.owner === owner);
    const full = own.length >= limit.value / 2 ? own : all.length >= limit.value ? all : undefined;
    if (full === undefined) return;
    const unused = full.find(({ waiters }) => waiters.size === 0);
    if (unused !== undefined) return unused.ready.stop();
    const message =
      `Cannot wait for jobs: this node already tracks ${full.length} combinations of job names and ` +
      `databases${full === own ? " for this token" : ""}; use fewer, broader patterns`;
    throw new NodeError("queue_full", message, { limit });
  }
}

/** Rejects a worker that could never receive a job. */
function requireSomePermission({ principal, databases }: JobSelection): void {
  if (principal.role === "admin") return;
  const grants = principal.grants.filter(({ database }) => mayCall(principal, "jobs", database));
  const mayMatch = (pattern: string): boolean =>
    pattern.includes("*")
      ? grantedRanges(grants, { prefix: pattern.split("*")[0] }).length > 0
      : mayCall(principal, "jobs", pattern);
  if (databases.some(mayMatch)) return;
  throw forbidden(`take jobs from ${databases.join(", ")}`, "write permission on any of those databases");
}
