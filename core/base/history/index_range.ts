/**
 * Clients keep log indexes, as change feed positions and bookmarks, for longer than a Raft log may exist. A
 * restored or recovered cluster therefore continues in a range of indexes that no earlier log has reached. A
 * backup does not show how far its cluster's log grew later, or how often it was restored, so the range is
 * derived from the time.
 */
import type { LogIndex, Milliseconds } from "../ids.ts";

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

/** The ranges of a fleet's clusters begin here, which the clock reaches in the year 2151. */
const FLEET_START = 4e14;
/** This is not a multiple of `FALLBACK_GAP`, so repeated recoveries do not land on the start of the next range. */
const FLEET_RANGE = 4e12;
const INDEX_LIMIT = 1e15;

/**
 * Returns the start of a range for a cluster that joins a fleet, or undefined if none is left. The clusters run at
 * the same time, so the clock cannot keep them apart.
 * @param highest the highest index at which any of the fleet's clusters began
 */
export function nextFleetRange(highest: LogIndex): LogIndex | undefined {
  const start = Math.max(FLEET_START, (Math.floor(highest / FLEET_RANGE) + 1) * FLEET_RANGE);
  return start < INDEX_LIMIT ? start : undefined;
}

/** Whether an index is so far from the current one that another cluster must have issued it. */
export function isFromOtherLog(index: LogIndex, current: LogIndex): boolean {
  return index > 0 && Math.abs(index - current) > FALLBACK_GAP / 4;
}
