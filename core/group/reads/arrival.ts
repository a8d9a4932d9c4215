/**
 * A database's history in a cluster begins with the move that brought it there. The cluster's Raft log and archive
 * may also have an earlier stay, which says nothing about the time when another cluster had the database.
 */
import { NodeError } from "../../base/errors.ts";
import type { LogIndex } from "../../base/ids.ts";
import { isFromOtherLog } from "../../base/history/index_range.ts";
import { timeText } from "../../base/text/time_text.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { Arrival } from "../../pages/placements.ts";
import type { AsOf } from "../../service/sql.ts";

/** Neither this cluster's Raft log nor its archive has the requested state. */
export class BeforeArrival extends NodeError {
  constructor(name: string, asOf: AsOf, { from, wallMs }: Arrival) {
    const [point, time] = "index" in asOf
      ? [`index ${asOf.index}`, "TIME"]
      : [timeText(asOf.wallMs), timeText(asOf.wallMs)];
    super(
      "view_expired",
      `Cannot read ${name} as of ${point}: its history in this cluster begins after its move from cluster ${from} ` +
        `at ${
          timeText(wallMs)
        }. To get an earlier state, run walraft restore NEW_NAME ARCHIVE/${name} --as-of ` +
        `${time}, where ARCHIVE is the --archive of the cluster that had the database then`,
      { database: name, cluster: from },
    );
  }
}

export function arrivalOf({ placements, publishedIndex }: PageStore, name: string): Arrival | undefined {
  return placements.at(name, publishedIndex)?.arrival;
}

/** @throws NodeError if another cluster had the database at that point, or has it now */
export function requireOwnPoint(store: PageStore, name: string, asOf: AsOf): void {
  const { placements, publishedIndex } = store;
  if (placements.membership(publishedIndex) === undefined) return;
  // A lost database can still be restored from the archive.
  if (placements.at(name, publishedIndex)?.state !== "lost") placements.requireServed(name, publishedIndex);
  const arrival = arrivalOf(store, name);
  const isAhead = "index" in asOf && asOf.index > publishedIndex &&
    isFromOtherLog(asOf.index, publishedIndex);
  if (arrival !== undefined) {
    const isEarlier = "index" in asOf ? asOf.index <= arrival.index : asOf.wallMs < arrival.wallMs;
    if (isEarlier || isAhead) throw new BeforeArrival(name, asOf, arrival);
  } else if (isAhead) {
    throw new NodeError(
      "bad_request",
      `Cannot use index ${asOf.index}: this cluster's Raft log ends at ${publishedIndex}, and each cluster of a ` +
        "fleet has its own indexes; specify a time such as 2026-11-21T10:00:00Z",
    );
  }
}

/**
 * Checks the state that a point in time resolved to. Just after a move, that can still be the earlier stay.
 * @param index an index at which the state's database had this name, or undefined if no state was found
 */
export function requireOwnState(
  store: PageStore,
  name: string,
  asOf: AsOf,
  index: LogIndex | undefined,
): void {
  const arrival = arrivalOf(store, name);
  if (arrival !== undefined && index !== undefined && index <= arrival.index) {
    throw new BeforeArrival(name, asOf, arrival);
  }
}
