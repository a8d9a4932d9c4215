import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { nextRangeStart } from "../../base/history/index_range.ts";
import type { Clock, EventSink } from "../../base/ports.ts";
import { sleep } from "../../base/async/sleep.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { Driver } from "../driver.ts";
import type { Checkpoints } from "./checkpoints.ts";
import type { SnapshotInstall } from "./snapshot_install.ts";

interface RangeChangeDeps {
  readonly clock: Clock;
  readonly events: EventSink;
  readonly driver: Driver;
  readonly store: PageStore;
  readonly storage: { readonly checkpoints: Checkpoints; readonly install: SnapshotInstall };
}

/** Much shorter than an election timeout, so that the change starts before any node campaigns. */
const POLL_MS = 5;

/**
 * Makes the cluster continue its Raft log in an unused index range. Call on the leader. Like any snapshot, the
 * change discards the history in the log. It is safe to retry.
 * @param start the start of the range, which is otherwise derived from the time
 * @returns the index at which the range starts
 * @throws NodeError `not_leader` if the change was abandoned
 */
export async function beginIndexRange(
  deps: RangeChangeDeps,
  deadlineMs: Milliseconds,
  start?: LogIndex,
): Promise<LogIndex> {
  const { clock, events, driver, store, storage: { checkpoints, install } } = deps;
  const { raft } = driver;
  // Most of the copying, and the wait for older views, happens while the cluster still accepts writes.
  for (const database of [...store.uncheckpointed]) {
    if (database.droppedAt === undefined) await checkpoints.checkpoint(database, "full", deadlineMs);
  }
  if (!raft.seal()) throw abandoned("this node is not the leader, or the membership is changing");
  driver.schedule();
  while (raft.isSealing && clock.nowMs() < deadlineMs) await sleep(clock, POLL_MS);
  const from = raft.lastIndex;
  const index = start ?? nextRangeStart(from, clock.wallMs());
  if (!await install.skipTo(index)) {
    throw abandoned("the leader changed, or a query, transaction or branch still uses the Raft log");
  }
  events.event("index_range_started", { from, index });
  return index;
}

function abandoned(reason: string): NodeError {
  return new NodeError("not_leader", `Cannot start a new range of log indexes: ${reason}; try again`);
}
