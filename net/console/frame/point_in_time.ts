/** Parses and formats points in time for form fields. */
import { formatDay, formatTime } from "../parts/format.ts";

/** Formats a time for `<input type="datetime-local">`. */
export function toLocalInput(time: Date): string {
  return formatTime(time).replace(" ", "T");
}

/**
 * Returns the field's initial value: the time currently being viewed or, by default, one minute ago. The
 * result is clamped to the available history.
 */
export function proposePointInTime(
  shown: string | number | undefined,
  oldest: Date | undefined,
  now: Date,
): string {
  if (typeof shown === "string") return toLocalInput(new Date(shown));
  const minuteAgo = new Date(now.getTime() - 60_000);
  return toLocalInput(oldest !== undefined && oldest > minuteAgo ? secondAfter(oldest) : minuteAgo);
}

/**
 * Adds one second to `time`. An input field drops milliseconds, so without the extra second, the field's
 * value could be earlier than `time`.
 */
export function secondAfter(time: Date): Date {
  return new Date(time.getTime() + 1_000);
}

/** @returns the time in UTC, or a message if the input is invalid or in the future */
export function readPointInTime(
  input: string,
  now: Date,
): { readonly asOf: string } | { readonly problem: string } {
  const time = new Date(input);
  if (input === "" || Number.isNaN(time.getTime())) return { problem: "Enter a date and time." };
  if (time > now) return { problem: "This time is in the future. Choose an earlier one." };
  return { asOf: time.toISOString() };
}

/** Omits the date if it is today. */
export function describePointInTime(pointInTime: string | number, now: Date): string {
  if (typeof pointInTime === "number") return `log entry ${pointInTime}`;
  const text = formatTime(new Date(pointInTime));
  return text.startsWith(formatDay(now)) ? text.slice(formatDay(now).length + 1) : text;
}
