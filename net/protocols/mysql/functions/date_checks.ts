/** Internal functions that reject invalid dates and times in a strict write. See `sql/calls/date_checks.ts`. */
import { MysqlFailure } from "../failure.ts";
import { type Functions, type Given, strict, textOf } from "./arguments.ts";
import { dateTimeOf, realDateTime, timeOf } from "./date_times.ts";

/** A real date has no zero month or day. */
export type Validity = "date" | "real date" | "time";

export function isValidAs(validity: Validity, value: Given): boolean {
  // MySQL does not accept a datetime with a T as a time.
  if (validity === "time") return timeOf(value) !== undefined && !textOf(value).includes("T");
  return (validity === "date" ? dateTimeOf : realDateTime)(value) !== undefined;
}

/** Matches the largest and smallest time, also as a number of seconds. */
const TIME_LIMIT = /^-?(?:838:59:59|3020399)/;

const shown = (values: readonly Given[]): string =>
  values.map((value) => `'${textOf(value).slice(0, 128)}'`).join(", ");

export const DATE_CHECKS: Functions = {
  valid_temporal: strict(2, "inline", ([value, validity]) => {
    if (isValidAs(validity as Validity, value!)) return value!;
    throw new MysqlFailure(
      1292,
      "22007",
      `Incorrect ${validity === "time" ? "time" : "datetime"} value: ${shown([value!])}`,
    );
  }),
  /** Receives the operands of arithmetic that returned NULL. That result is correct for a zero date. */
  date_overflow: strict([1, 3], "inline", (operands) => {
    if (operands.some((value) => /^\d{4}-(?:\d\d-)?00/.test(textOf(value)))) return null;
    throw new MysqlFailure(
      1441,
      "22008",
      `Datetime function: datetime field overflow for ${shown(operands)}`,
    );
  }),
  /** A result at the limit was clamped, unless it is one of the operands and the others are zero. */
  time_in_range: strict([3, 5], "inline", ([result, code, ...operands]) => {
    const nonzero = operands.map(textOf).filter((text) => /[1-9]/.test(text));
    if (!TIME_LIMIT.test(textOf(result)) || (nonzero.length === 1 && TIME_LIMIT.test(nonzero[0]!))) {
      return result!;
    }
    const message = `Time value out of range for ${shown(operands)}; the limit is 838:59:59`;
    throw code === 1441 ? new MysqlFailure(1441, "22008", message) : new MysqlFailure(1292, "22007", message);
  }),
};
