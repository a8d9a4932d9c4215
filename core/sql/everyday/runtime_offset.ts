import { RecentMap } from "../../base/collections/recent_map.ts";

const OFFSET = /GMT([+-])(\d\d):(\d\d)(?::(\d\d))?/;
/** A formatter is slow to create. There are about this many zones. */
const FORMATS = new RecentMap<string, Intl.DateTimeFormat>(600);

/**
 * Returns a zone's offset by the runtime's own rules, which may be outdated. Use it only to correct what `Intl` computes.
 * @throws RangeError if the runtime does not know the zone
 */
export function runtimeOffsetMs(timeZone: string, atMs: number): number {
  const format = FORMATS.get(timeZone) ??
    new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  FORMATS.set(timeZone, format);
  const [, sign, hours = 0, minutes = 0, seconds = 0] = OFFSET.exec(format.format(atMs)) ?? [];
  return (sign === "-" ? -1_000 : 1_000) * (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds));
}
