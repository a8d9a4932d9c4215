import type { Milliseconds } from "../ids.ts";

/** Formats a timestamp as ISO 8601 for use in messages. */
export function timeText(wallMs: Milliseconds): string {
  // deno-lint-ignore walraft/pure-core -- it does not tell the time
  return new Date(wallMs).toISOString();
}

/** Whether a `YYYY-MM-DD` date exists. `Date.parse` does not check this: it reads November 31 as December 1. */
export function isCalendarDay(day: string): boolean {
  // deno-lint-ignore walraft/pure-core -- it does not read the clock
  const wallMs = Date.parse(day);
  return !Number.isNaN(wallMs) && timeText(wallMs).startsWith(day);
}
