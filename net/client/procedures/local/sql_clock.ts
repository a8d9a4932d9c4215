/**
 * Makes SQL's date and time functions follow a test clock. `node:sqlite` cannot replace SQLite's clock, so
 * each function is overridden by one that substitutes the time for `'now'` and calls the original on a second
 * connection. Overrides also apply to `CURRENT_TIMESTAMP`, column defaults, views and triggers.
 */
import { rowsOf, type Sqlite, type SqliteValue } from "../../native/native_sqlite.ts";

/** The positions of each function's time values. */
const TIME_VALUES: Readonly<Record<string, readonly number[]>> = {
  date: [0],
  time: [0],
  datetime: [0],
  julianday: [0],
  unixepoch: [0],
  strftime: [1],
  timediff: [0, 1],
};
const KEYWORDS = { current_date: "date", current_time: "time", current_timestamp: "datetime" };

/** @param originals another connection, whose functions are not overridden */
export function overrideSqlClock(db: Sqlite, originals: Sqlite, nowMs: () => number): void {
  const call = (name: string, given: readonly SqliteValue[]): SqliteValue => {
    const values = withTime(name, given, new Date(nowMs()).toISOString());
    return rowsOf(originals, `SELECT ${name}(${values.map(() => "?").join(", ")})`, values)[0]![0]!;
  };
  // Indexes and generated columns accept only deterministic functions.
  const options = { varargs: true, deterministic: true, useBigIntArguments: true };
  for (const name of Object.keys(TIME_VALUES)) db.function(name, options, (...values) => call(name, values));
  for (const [keyword, name] of Object.entries(KEYWORDS)) db.function(keyword, {}, () => call(name, []));
}

/** Replaces each way to refer to the current time: `'now'`, a leading `'subsec'`, or no time value. */
function withTime(name: string, given: readonly SqliteValue[], now: string): SqliteValue[] {
  const positions = TIME_VALUES[name]!;
  if (given.length === positions[0]) return [...given, now];
  return given.flatMap((value, at) => {
    if (typeof value !== "string" || !positions.includes(at)) return [value];
    if (/^subsec(?:ond)?$/i.test(value)) return name === "timediff" ? [now] : [now, value];
    return [/^now$/i.test(value) ? now : value];
  });
}
