/**
 * The offsets of named time zones. They come from one pinned data package, because the runtime's rules can be a year old.
 */
import data from "moment-timezone/data/packed/latest.json" with { type: "json" };

/** The release of the IANA database, such as `2026f`. */
export const ZONE_DATA_VERSION: string = data.version;

/** A stretch of time in which a zone has one offset. */
export interface ZonePeriod {
  /** What is added to UTC to get the local time. */
  readonly offsetMs: number;
  readonly fromMs: number;
  /** The first instant of the next period. */
  readonly untilMs: number;
}

/** Returns the period that contains an instant. */
export type ZoneRules = (atMs: number) => ZonePeriod;

const MINUTE_MS = 60_000;
/** The data ends in 2499. The calendar repeats every 400 years, so later times use the rules of an earlier cycle. */
const CYCLE_MS = 146_097 * 86_400_000;
/** The start of 2099. */
const LAST_CYCLE_MS = 4_070_908_800_000;
const DIGITS = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWX";
const OFFSET = /^([+-])(\d\d):(\d\d)$/;

/** The names that have been used, in lower case. There are about 600 zones and 6,000 ways to write an offset. */
const known = new Map<string, ZoneRules>();

/** Returns undefined unless the name is an IANA zone in any case, an offset, or another name that `Intl` has for one. */
export function zoneRules(name: string): ZoneRules | undefined {
  const key = name.toLowerCase();
  const rules = known.get(key) ?? namedRules(key) ?? aliasRules(name);
  if (rules !== undefined) known.set(key, rules);
  return rules;
}

function aliasRules(timeZone: string): ZoneRules | undefined {
  let name: string;
  try {
    name = new Intl.DateTimeFormat("en-US", { timeZone }).resolvedOptions().timeZone;
  } catch {
    return undefined;
  }
  const [, sign, hours, minutes] = OFFSET.exec(name) ?? [];
  if (sign === undefined) return namedRules(name.toLowerCase());
  const offsetMs = Number(`${sign}1`) * (60 * Number(hours) + Number(minutes)) * MINUTE_MS;
  return () => ({ offsetMs, fromMs: -Infinity, untilMs: Infinity });
}

function namedRules(key: string): ZoneRules | undefined {
  const link = (data.links as string[]).find((each) => each.toLowerCase().endsWith(`|${key}`));
  const name = link === undefined ? key : link.split("|")[0]!.toLowerCase();
  const packed = (data.zones as string[]).find((zone) => zone.split("|", 1)[0]!.toLowerCase() === name);
  return packed === undefined ? undefined : unpack(packed);
}

/** Reads the package's documented format. Its own reader would load all of Moment.js into every process. */
function unpack(packed: string): ZoneRules {
  const [, , offsets, indexes, lengths] = packed.split("|") as [string, string, string, string, string];
  const minutesWest = offsets.split(" ").map(fromBase60);
  let untilMs = 0;
  const untils = lengths === ""
    ? []
    : lengths.split(" ").map((length) => untilMs += toMs(fromBase60(length)));
  return (atMs) => {
    const skippedMs = Math.max(0, Math.floor((atMs - LAST_CYCLE_MS) / CYCLE_MS)) * CYCLE_MS;
    const at = countUpTo(untils, atMs - skippedMs);
    return {
      offsetMs: 0 - toMs(minutesWest[fromBase60(indexes[at]!)]!),
      fromMs: (untils[at - 1] ?? -Infinity) + skippedMs,
      untilMs: (untils[at] ?? Infinity) + skippedMs,
    };
  };
}

function toMs(minutes: number): number {
  return Math.round(minutes * MINUTE_MS);
}

function fromBase60(text: string): number {
  const [whole = "", fraction = ""] = text.replace("-", "").split(".");
  const value = [...whole + fraction].reduce((sum, digit) => 60 * sum + DIGITS.indexOf(digit), 0);
  return (text.startsWith("-") ? -value : value) / 60 ** fraction.length;
}

/** Counts the sorted numbers that do not exceed the limit. */
function countUpTo(sorted: readonly number[], limit: number): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! <= limit) low = middle + 1;
    else high = middle;
  }
  return low;
}
