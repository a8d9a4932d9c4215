/** Parses durations such as `30s`. Procedure modules bundle this file, so it has no imports. */

export const DAY_MS = 86_400_000;

/** The milliseconds in each unit, from largest to smallest. */
export const TIME_UNITS: Readonly<Record<string, number>> = {
  d: DAY_MS,
  h: 3_600_000,
  m: 60_000,
  s: 1_000,
  ms: 1,
};

/** Returns milliseconds, or undefined unless the text is a whole number followed by a unit. */
export function parseDuration(text: string): number | undefined {
  const [, count, unit = ""] = /^(\d+)(ms|s|m|h|d)$/.exec(text) ?? [];
  const milliseconds = Number(count) * TIME_UNITS[unit]!;
  return Number.isSafeInteger(milliseconds) ? milliseconds : undefined;
}
