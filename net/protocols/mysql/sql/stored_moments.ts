/**
 * Days and moments as tables keep them, and as values are compared with them: SQLite compares texts. A DATE is `2026-01-02`. A DATETIME
 * is `2026-01-02 03:04:05`, with three or six decimals where there is a part of a second.
 */
import { dateText, type Moment, momentAt, momentOf, secondsOf, timeText } from "../functions/moments.ts";

export type MomentKind = "date" | "datetime";

const WHOLE = /^\s*\d{4}-\d\d?-\d\d?(?:[T ]+[\d:.]+\s*(?:Z|[+-]\d\d:?\d\d)?)?\s*$/;
const STORED: Readonly<Record<MomentKind, RegExp>> = {
  date: /^\d{4}-\d\d-\d\d$/,
  datetime: /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/,
};
const OFFSET = /:\d\d(?:\.\d+)?\s*([+-])(\d\d):?(\d\d)$/;

/** @param declared a column's type */
export function momentKind(declared: string): MomentKind | undefined {
  const [word = ""] = /^\w+/.exec(declared.toLowerCase()) ?? [];
  return word === "date" ? "date" : word === "datetime" || word === "timestamp" ? "datetime" : undefined;
}

export function mayBeMoment(text: string): boolean {
  return text[4] === "-" && WHOLE.test(text);
}

/** The text of the same moment in a column of this kind. What is no moment stays as it is, and so does a time in a column of days. */
export function comparedMoment(given: string, kind: MomentKind): string {
  if (STORED[kind].test(given) || !mayBeMoment(given)) return given;
  const found = momentOf(given);
  if (found === undefined) return given;
  const text = dateTimeText(inUtc(found, given));
  return kind === "date" ? text.replace(/ 00:00:00$/, "") : text;
}

export function dateTimeText(moment: Moment): string {
  const { micros } = moment;
  const fraction = micros === 0 ? "" : `.${String(micros).padStart(6, "0").replace(/000$/, "")}`;
  return `${dateText(moment)} ${timeText({ ...moment, micros: 0 })}${fraction}`;
}

/** `…+02:00`: the time elsewhere. */
export function inUtc(found: Moment, given: string): Moment {
  const [, sign, hours, minutes] = OFFSET.exec(given) ?? [];
  if (sign === undefined) return found;
  const offset = Number(hours) * 3_600 + Number(minutes) * 60;
  return momentAt(secondsOf(found) + (sign === "-" ? offset : -offset), found.micros);
}
