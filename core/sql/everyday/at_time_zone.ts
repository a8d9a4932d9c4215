// deno-lint-ignore-file walraft/pure-core -- `Date` only converts the given time here, and never reads the clock
import { RecentMap } from "../../base/collections/recent_map.ts";
import type { SqlValue } from "../values.ts";

/** SQLite's text formats that include a date. Without an offset, the time is in UTC. */
const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?:(:\d\d)(\.\d+)?)? ?(Z|[+-]\d\d:\d\d)?)?$/;
const OFFSET = /GMT([+-])(\d\d):(\d\d)(?::(\d\d))?/;
/** `Intl` accepts these abbreviations, but not with their usual meaning: it reads BST as the time in Bangladesh. */
export const MISLEADING_ZONE: RegExp = /^(?:ACT|ART|AST|BST|ECT|MIT|NST|SST)$/i;
/** A formatter is slow to create. There are about this many zones. */
const FORMATS = new RecentMap<string, Intl.DateTimeFormat>(600);

/** Returns the local time in a named zone, in the format of `datetime()`, with any fraction of a second. */
export function atTimeZone(time: SqlValue, zone: SqlValue): string | null {
  if (time === null || zone === null) return null;
  const parts = typeof time === "string" ? TIME.exec(time) : null;
  const [, date, minutes = "00:00", seconds = ":00", fraction = "", offset = "Z"] = parts ?? [];
  const ms = Date.parse(`${date}T${minutes}${seconds}${offset}`);
  if (parts === null || Number.isNaN(ms)) {
    throw new Error(
      `at_time_zone() cannot read the time ${
        String(time).slice(0, 40)
      }; pass ISO 8601 text, datetime('now') or ` +
        "datetime(seconds, 'unixepoch')",
    );
  }
  return new Date(ms + offsetMs(ms, String(zone))).toISOString().replace("T", " ").replace(".000Z", fraction);
}

function offsetMs(ms: number, zone: string): number {
  const [, sign, hours = 0, minutes = 0, seconds = 0] = OFFSET.exec(formatOf(zone).format(ms)) ?? [];
  return (sign === "-" ? -1_000 : 1_000) * (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds));
}

function formatOf(timeZone: string): Intl.DateTimeFormat {
  if (MISLEADING_ZONE.test(timeZone)) throw unknownZone(timeZone);
  try {
    const format = FORMATS.get(timeZone) ??
      new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
    FORMATS.set(timeZone, format);
    return format;
  } catch {
    throw unknownZone(timeZone);
  }
}

function unknownZone(zone: string): Error {
  return new Error(
    `at_time_zone() does not know the zone ${zone.slice(0, 40)}; use a name such as Europe/Oslo`,
  );
}
