/** Reads a `Date` of any subclass or realm. It also runs inside modules, so it uses only core JavaScript. */

/**
 * Returns a plain `Date` with the same instant, or undefined if the value is not a `Date`. A subclass can override
 * any method: `TZDate` from date-fns returns its local time from `toISOString()`.
 */
export function plainDate(value: unknown): Date | undefined {
  // This spares other values the cost of an exception.
  if (typeof (value as Partial<Date> | undefined)?.getTime !== "function") return undefined;
  try {
    return new Date(Date.prototype.getTime.call(value));
  } catch {
    // A proxy has no time value of its own.
    return value instanceof Date ? new Date(value.getTime()) : undefined;
  }
}

/** Matches an ISO 8601 time that is followed by `Z`, an offset or the name of a zone. */
const HAS_ZONE = /^[+-]?\d+-\d\d-\d\dT[\d:.,]*[^\d:.,]/;

/** Returns what a valid `Date` becomes in JSON. Its own format stays if that is exact UTC, or has no time zone. */
export function dateJson(own: unknown, plain: Date): unknown {
  if (typeof own !== "string" || !HAS_ZONE.test(own)) return own;
  const iso = plain.toISOString();
  return own.endsWith("Z") && own.startsWith(iso.slice(0, -".000Z".length)) ? own : iso;
}
