/**
 * Clients keep log indexes, as change feed positions and bookmarks, for longer than a Raft log may exist. A
 * restored or recovered cluster therefore continues in a range of indexes that no earlier log has reached. A
 * backup does not show how far its cluster's log grew later, or how often it was restored, so the range is
 * derived from the time.
 */
import type { LogIndex, Milliseconds } from "./ids.ts";

/** The start of 2025. */
const EPOCH_MS = 1_735_689_600_000;
/** No Raft log sustains this many entries per millisecond, so a later range begins above every earlier log. */
const INDEXES_PER_MS = 100;
/** Positions and batons have at most 15 digits for an index. Ranges reach this limit in the year 2310. */
const START_MAX = 9e14;
/** The distance to the next range if the clock is wrong. It is more than any log can have lost. */
const FALLBACK_GAP = 2 ** 40;

/** Returns the index after which a Raft log continues, if it ends at `lastIndex` and starts a new range now. */
export function nextRangeStart(lastIndex: LogIndex, wallMs: Milliseconds): LogIndex {
  const byClock = (Math.floor(wallMs) - EPOCH_MS) * INDEXES_PER_MS;
  const isPlausible = byClock > Math.max(lastIndex, FALLBACK_GAP) && byClock <= START_MAX;
  return isPlausible ? byClock : lastIndex + FALLBACK_GAP;
}
