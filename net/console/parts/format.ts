/** Formats numbers, durations and times for display. */

const COUNT = new Intl.NumberFormat("en");

/** Example: `12,345`. */
export function formatCount(value: number | bigint): string {
  return COUNT.format(value);
}

/** Examples: `1 row`, `12,345 rows`. */
export function formatNumberOf(value: number, noun: string, plural = `${noun}s`): string {
  return `${formatCount(value)} ${value === 1 ? noun : plural}`;
}

/** Examples: `0`, `0.4`, `12.3`, `4,200`. Rates change too quickly for more digits to be useful. */
export function formatRate(value: number): string {
  if (value === 0) return "0";
  return value < 100 ? String(Number(value.toFixed(1))) : formatCount(Math.round(value));
}

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

/** Examples: `0.4 ms`, `85 ms`, `1.2 s`, `42 s`, `3 min 5 s`, `2 h 10 min`, `30 d`. */
export function formatDuration(ms: number): string {
  if (ms < 9.95) return `${Number(ms.toFixed(1))} ms`;
  if (ms < SECOND - 0.5) return `${Math.round(ms)} ms`;
  if (ms < 9.95 * SECOND) return `${(ms / SECOND).toFixed(1)} s`;
  if (ms < 59.5 * SECOND) return `${Math.round(ms / SECOND)} s`;
  const rounded = Math.round(ms / SECOND) * SECOND;
  if (rounded < HOUR) return inTwo(rounded, MINUTE, "min", SECOND, "s");
  if (rounded < DAY) return inTwo(rounded, HOUR, "h", MINUTE, "min");
  return inTwo(rounded, DAY, "d", HOUR, "h");
}

function inTwo(ms: number, large: number, largeUnit: string, small: number, smallUnit: string): string {
  const whole = Math.floor(ms / large);
  const rest = Math.floor((ms % large) / small);
  return rest === 0 ? `${whole} ${largeUnit}` : `${whole} ${largeUnit} ${rest} ${smallUnit}`;
}

const pad = (value: number): string => String(value).padStart(2, "0");

/** Formats in local time, such as `14:03:05`. */
export function formatClock(time: Date): string {
  return [time.getHours(), time.getMinutes(), time.getSeconds()].map(pad).join(":");
}

/** Formats in local time, such as `2026-11-21 14:03:05`. */
export function formatTime(time: Date): string {
  return `${formatDay(time)} ${formatClock(time)}`;
}

/** Formats the local date, such as `2026-11-21`. */
export function formatDay(time: Date): string {
  return [time.getFullYear(), pad(time.getMonth() + 1), pad(time.getDate())].join("-");
}
