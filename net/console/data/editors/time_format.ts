/** Converts between a stored date or time and the value of a browser's picker, in the stored format. */
import type { SqlValue } from "../../../client/mod.ts";

export interface TimeFormat {
  readonly input: "date" | "time" | "datetime-local";
  readonly hasSeconds: boolean;
  /** The time zone or unit, for display next to the picker. */
  readonly note: string;
  /** Returns "" if the text is not in this format. */
  toPicker(text: string): string;
  /** @param current the field's text, whose fractional seconds are kept */
  fromPicker(picked: string, current: string): string;
}

const TEXT = /^(?:(\d{4}-\d\d-\d\d)([ T](?=\d)|$))?(?:(\d\d:\d\d)(:\d\d)?(\.\d+)?( ?(?:Z|[+-]\d\d:\d\d))?)?$/;
/** Unix times in seconds from 1973 to 5138. The next three orders of magnitude are taken as milliseconds. */
const [SECONDS_MIN, SECONDS_MAX] = [1e8, 1e11];

/** Returns the format of `example`, or undefined if a picker cannot reproduce it. */
export function timeFormatOf(example: SqlValue): TimeFormat | undefined {
  if (typeof example === "string") return textFormat(example);
  if (typeof example !== "bigint" || example < SECONDS_MIN || example >= SECONDS_MAX * 1_000) {
    return undefined;
  }
  return unixFormat(example < SECONDS_MAX ? 1 : 1_000);
}

/** The picker shows the time as it is stored. It never converts to the browser's time zone. */
function textFormat(example: string): TimeFormat | undefined {
  const [, day, separator = "", minutes, seconds, fraction = "", zone = ""] = TEXT.exec(example) ?? [];
  if (day === undefined && minutes === undefined) return undefined;
  const length = example.length - fraction.length - zone.length;
  return {
    input: day === undefined ? "time" : minutes === undefined ? "date" : "datetime-local",
    hasSeconds: seconds !== undefined,
    note: zone.trim() === "Z" ? "UTC" : zone.trim(),
    toPicker: (text) => TEXT.test(text) ? text.slice(0, length).replace(" ", "T") : "",
    fromPicker(picked, current) {
      // A picker omits zero seconds.
      const whole = `${picked}:00`.slice(0, length).replace("T", separator);
      return whole + (TEXT.exec(current)?.[5] ?? fraction.replace(/\d/g, "0")) + zone;
    },
  };
}

function unixFormat(perSecond: number): TimeFormat {
  return {
    input: "datetime-local",
    hasSeconds: true,
    note: `UTC, stored as Unix ${perSecond === 1 ? "seconds" : "milliseconds"}`,
    toPicker: (text) =>
      /^-?\d+$/.test(text) ? new Date(Number(text) * (1_000 / perSecond)).toJSON()?.slice(0, 19) ?? "" : "",
    fromPicker: (picked, current) =>
      String(Date.parse(`${picked}Z`) / 1_000 * perSecond + (Math.trunc(Number(current)) % perSecond || 0)),
  };
}
