/**
 * Corrects the due times that releases before 0.14 stored. Their runtime's time zone rules lacked the changes
 * of 2026. The stored row never changes before its run, so no correction can be applied twice.
 */
import type { Milliseconds } from "../../../base/ids.ts";
import { type ZoneRules, zoneRules } from "../../everyday/zone_rules.ts";
import { nextCronTime } from "./cron_times.ts";
import { formerOffsetMs } from "./former_zone_rules.ts";

export interface StoredRun {
  readonly cron: string;
  readonly time_zone: string;
  readonly due_ms: Milliseconds;
  /** The time after which `due_ms` was the first match. */
  readonly scheduled_ms: Milliseconds;
  readonly ran_ms: Milliseconds | null;
}

/** A run that starts within this time of a match is taken to belong to it. */
const PUNCTUAL_MS = 60_000;

/** Returns the instant that has the local time for which a run was scheduled. */
export function dueTimeOf(run: StoredRun): Milliseconds {
  if (run.time_zone === "UTC") return run.due_ms;
  try {
    const zone = zoneRules(run.time_zone);
    return zone === undefined ? run.due_ms : run.due_ms + shiftOf(run, zone);
  } catch {
    // An invalid schedule fails when it runs.
    return run.due_ms;
  }
}

function shiftOf(
  { cron, time_zone, due_ms, scheduled_ms, ran_ms }: StoredRun,
  zone: ZoneRules,
): Milliseconds {
  const shiftAt = (atMs: Milliseconds): Milliseconds => {
    const { offsetMs } = zone(atMs);
    return (formerOffsetMs(time_zone, atMs) ?? offsetMs) - offsetMs;
  };
  const matchesNear = (atMs: Milliseconds): boolean => nextCronTime(cron, zone, atMs - PUNCTUAL_MS) <= atMs;
  const shiftMs = shiftAt(due_ms);
  if (shiftMs === 0 || !matchesNear(due_ms + shiftMs)) return 0;
  if (nextCronTime(cron, zone, scheduled_ms) !== due_ms) return shiftMs;
  // Both rules explain the time, as they can with runs in consecutive hours. The last run shows which one applied.
  const ranByFormerRules = ran_ms !== null && !matchesNear(ran_ms) && matchesNear(ran_ms + shiftAt(ran_ms));
  return ranByFormerRules ? shiftMs : 0;
}
