/** Parses and formats durations and sizes, such as `90m` and `256MiB`. */

export const DAY_MS = 86_400_000;

interface Unit {
  readonly name: string;
  readonly factor: number;
}

/** Ordered from largest to smallest, as `format` requires. */
const TIME_UNITS: readonly Unit[] = [
  { name: "d", factor: DAY_MS },
  { name: "h", factor: 3_600_000 },
  { name: "m", factor: 60_000 },
  { name: "s", factor: 1_000 },
  { name: "ms", factor: 1 },
];
const SIZE_UNITS: readonly Unit[] = [
  { name: "TiB", factor: 2 ** 40 },
  { name: "GiB", factor: 2 ** 30 },
  { name: "MiB", factor: 2 ** 20 },
  { name: "KiB", factor: 2 ** 10 },
];

/** Returns milliseconds, or undefined for invalid input. Every value except 0 needs a unit. */
export function parseDuration(text: string): number | undefined {
  const [, count, unit] = /^(\d+)([a-z]+)$/i.exec(text) ?? [];
  return text === "0" ? 0 : scale(count, unit, TIME_UNITS);
}

/**
 * Returns bytes, or undefined for invalid input. A number without a unit is in bytes. A number with a unit can have
 * a fraction, and the unit can be written as in Kubernetes: `1.5Gi`.
 */
export function parseSize(text: string): number | undefined {
  if (/^\d+$/.test(text)) return exact(Number(text));
  const [, count, prefix] = /^(\d+(?:\.\d+)?)([a-z]i)b?$/i.exec(text) ?? [];
  return scale(count, `${prefix}B`, SIZE_UNITS);
}

/** Uses the largest unit that gives a whole number, so the result round-trips through `parseDuration`. */
export function formatDuration(milliseconds: number): string {
  return format(milliseconds, TIME_UNITS);
}

export function formatSize(bytes: number): string {
  return format(bytes, SIZE_UNITS);
}

function scale(
  count: string | undefined,
  name: string | undefined,
  units: readonly Unit[],
): number | undefined {
  const unit = units.find((each) => each.name.toLowerCase() === name?.toLowerCase());
  return unit === undefined ? undefined : exact(Math.ceil(Number(count) * unit.factor));
}

function exact(value: number): number | undefined {
  return Number.isSafeInteger(value) ? value : undefined;
}

function format(value: number, units: readonly Unit[]): string {
  const unit = value === 0 ? undefined : units.find(({ factor }) => value % factor === 0);
  return unit === undefined ? String(value) : `${value / unit.factor}${unit.name}`;
}
