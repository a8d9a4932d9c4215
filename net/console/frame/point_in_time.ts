/** Times of the past as the page's fields have them. Pure. */
import { formatDay, formatTime } from "../parts/format.ts";

/** For `<input type="datetime-local">`. */
export function toLocalInput(time: Date): string {
  return formatTime(time).replace(" ", "T");
}

/** What the field has before somebody chooses: a minute ago, or the oldest time that can be shown. */
export function proposePointInTime(
  shown: string | number | undefined,
  oldest: Date | undefined,
  now: Date,
): string {
  if (typeof shown === "string") return toLocalInput(new Date(shown));
  const minuteAgo = new Date(now.getTime() - 60_000);
  return toLocalInput(oldest !== undefined && oldest > minuteAgo ? secondAfter(oldest) : minuteAgo);
}

/** Fields have no parts of seconds. */
export function secondAfter(time: Date): Date {
  return new Date(time.getTime() + 1_000);
}

/** @returns the time in UTC, or why it cannot be shown */
export function readPointInTime(
  input: string,
  now: Date,
): { readonly moment: string } | { readonly problem: string } {
  const time = new Date(input);
  if (input === "" || Number.isNaN(time.getTime())) return { problem: "Give a day and a time." };
  if (time > now) return { problem: "This time is still to come: choose one of the past." };
  return { moment: time.toISOString() };
}

/** Without the day when it is today. */
export function describePointInTime(pointInTime: string | number, now: Date): string {
  if (typeof pointInTime === "number") return `log entry ${pointInTime}`;
  const text = formatTime(new Date(pointInTime));
  return text.startsWith(formatDay(now)) ? text.slice(formatDay(now).length + 1) : text;
}
