/** Parses and formats the durations and sizes of options, such as `90m` and `256MiB`. */
import { parseDuration, TIME_UNITS } from "../common/duration.ts";

/** Ordered from largest to smallest, as `format` requires. */
const SIZE_UNITS: Readonly<Record<string, number>> = {
  TiB: 2 ** 40,
  GiB: 2 ** 30,
  MiB: 2 ** 20,
  KiB: 2 ** 10,
};

/** Like `parseDuration`, but the unit may be in any case, and 0 needs none. */
export function parseDurationOption(text: string): number | undefined {
  return text === "0" ? 0 : parseDuration(text.toLowerCase());
}

/**
 * Returns bytes, or undefined for invalid input. A number without a unit is in bytes. A number with a unit can have
 * a fraction, and the unit can be written as in Kubernetes: `1.5Gi`.
 */
export function parseSize(text: string): number | undefined {
  const [, count, prefix = ""] = /^(\d+(?:\.\d+)?)([a-z])ib?$/i.exec(text) ?? [];
  const bytes = /^\d+$/.test(text)
    ? Number(text)
    : Math.ceil(Number(count) * SIZE_UNITS[`${prefix.toUpperCase()}iB`]!);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Uses the largest unit that gives a whole number, so the result round-trips through `parseDurationOption`. */
export function formatDuration(milliseconds: number): string {
  return format(milliseconds, TIME_UNITS);
}

export function formatSize(bytes: number): string {
  return format(bytes, SIZE_UNITS);
}

function format(value: number, units: Readonly<Record<string, number>>): string {
  const unit = value === 0 ? undefined : Object.entries(units).find(([, factor]) => value % factor === 0);
  return unit === undefined ? String(value) : `${value / unit[1]}${unit[0]}`;
}
