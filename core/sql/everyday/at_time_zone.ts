// deno-lint-ignore-file walraft/pure-core -- `Date` only converts the given time here, and never reads the clock
import type { SqlValue } from "../values.ts";
import { zoneRules } from "./zone_rules.ts";

/** SQLite's text formats that include a date. Without an offset, the time is in UTC. */
const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?:(:\d\d)(\.\d+)?)? ?(Z|[+-]\d\d:\d\d)?)?$/;
/** `Intl` accepts these abbreviations, but not with their usual meaning: it reads BST as the time in Bangladesh. */
export const MISLEADING_ZONE: RegExp = /^(?:ACT|ART|AST|BST|ECT|MIT|NST|SST)$/i;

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

function offsetMs(ms: number, name: string): number {
  const zone = MISLEADING_ZONE.test(name) ? undefined : zoneRules(name);
  if (zone === undefined) throw unknownZone(name);
  return zone(ms).offsetMs;
}

function unknownZone(zone: string): Error {
  return new Error(
    `at_time_zone() does not know the zone ${zone.slice(0, 40)}; use a name such as Europe/Oslo`,
  );
}
