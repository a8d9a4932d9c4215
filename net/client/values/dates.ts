/** Converts `Date` parameters as the client option `dates` specifies. */
import { invalidArgument } from "../walraft_error.ts";
import type { SqlParameter, SqlStatement } from "./row_types.ts";
import { plainDate } from "../../common/plain_date.ts";

export const DATE_FORMATS = ["iso", "sqlite", "milliseconds", "seconds"] as const;
export type DateFormat = typeof DATE_FORMATS[number];

/** SQLite's date functions accept no other years, and their text would not sort in order. */
const FOUR_DIGIT_YEAR = /^\d{4}-/;

/** Without a format, dates stay in place, so that encoding them fails. Throws `invalid_argument`. */
export function withStoredDates(statement: SqlStatement, format: DateFormat | undefined): SqlStatement {
  const { params } = statement;
  if (format === undefined || !params) return statement;
  const stored = (value: SqlParameter | Date): SqlParameter => {
    const date = plainDate(value);
    return date === undefined ? value as SqlParameter : toStored(date, format);
  };
  return {
    ...statement,
    params: Array.isArray(params)
      ? params.map(stored)
      : Object.fromEntries(Object.entries(params).map(([name, value]) => [name, stored(value)])),
  };
}

function toStored(date: Date, format: DateFormat): string | number {
  const ms = date.getTime();
  if (Number.isNaN(ms)) {
    throw invalidArgument("Cannot bind an invalid Date: check how it was created, or use null");
  }
  if (format === "milliseconds") return ms;
  if (format === "seconds") return Math.floor(ms / 1_000);
  const iso = date.toISOString();
  if (!FOUR_DIGIT_YEAR.test(iso)) {
    throw invalidArgument(
      `Cannot bind the Date ${iso} as text: its year must be from 0 to 9999; bind a number`,
    );
  }
  // A whole second has no fraction, so that it equals the result of datetime() and CURRENT_TIMESTAMP.
  return format === "iso" ? iso : iso.replace("T", " ").replace(/(\.000)?Z$/, "");
}
