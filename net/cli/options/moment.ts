import type { AsOf } from "../../client/mod.ts";
import { DAY_MS } from "./amount.ts";
import { UsageError } from "./usage_error.ts";

/** For messages. */
export const TIME_EXAMPLE = "2026-11-21T10:00:00Z";

/** As nodes take it. */
const EXACT = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;
const AGO = /^(\d+)\s*(s|sec|second|m|min|minute|h|hour|d|day)s?(\s+ago)?$/i;
const UNITS_MS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000, d: DAY_MS };
const TIME =
  /^(?:(\d{4}-\d\d-\d\d|today|yesterday)(?:[T\s]\s*|$))?(?:(\d\d?)(:\d\d(?::\d\d(?:\.\d+)?)?)\s*(Z|[+-]\d\d:?\d\d)?)?$/i;

/**
 * A moment of the past as people type it: a log index, a time with its zone or in that of this machine (`2026-11-21 10:00`, `10:00`,
 * `yesterday 10:00`), or how long ago it was (`10m`, `2 hours ago`). Undefined for what is none.
 */
export function readMoment(text: string, nowMs: number = Date.now()): AsOf | undefined {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  const [, count, unit = ""] = AGO.exec(text.trim()) ?? [];
  const time = count === undefined
    ? readTime(text.trim(), nowMs)
    : new Date(nowMs - Number(count) * (UNITS_MS[unit.charAt(0).toLowerCase()] as number));
  if (time === undefined || Number.isNaN(time.getTime())) return undefined;
  return EXACT.test(text) ? text : time.toISOString();
}

/** Clocks of two machines differ by less; zones differ by more. */
const AHEAD_MS_MAX = 5 * 60_000;

/** Nodes answer a time of the future with the present: a wrong zone or year would pass for a rollback. Throws UsageError. */
export function mustBePast(moment: AsOf, nowMs: number = Date.now()): void {
  if (typeof moment === "number" || new Date(moment).getTime() <= nowMs + AHEAD_MS_MAX) return;
  const [then, now] = [moment, nowMs].map((time) => new Date(time).toISOString());
  throw new UsageError(`Cannot go back to ${then}: it is ${now} now; check the date and the zone`);
}

function readTime(text: string, nowMs: number): Date | undefined {
  const [whole, day = "", hour, minutes = "", zone = ""] = TIME.exec(text) ?? [];
  const isNamedDay = /^[ty]/i.test(day);
  // A day alone begins at midnight; "yesterday" may mean any time of it.
  if (!whole || (hour === undefined && isNamedDay) || (zone !== "" && (isNamedDay || day === ""))) {
    return undefined;
  }
  const clock = `${(hour ?? "00").padStart(2, "0")}${minutes || ":00"}`;
  const on = (date: string): Date => new Date(`${date}T${clock}${zone.toUpperCase()}`);
  if (day !== "" && !isNamedDay) return on(day);
  const today = on(localDate(nowMs));
  const isYesterday = /^y/i.test(day) || (day === "" && today.getTime() > nowMs);
  return isYesterday ? on(localDate(nowMs - DAY_MS)) : today;
}

function localDate(timeMs: number): string {
  const date = new Date(timeMs);
  const parts = [date.getFullYear(), date.getMonth() + 1, date.getDate()];
  return parts.map((part) => String(part).padStart(2, "0")).join("-");
}
