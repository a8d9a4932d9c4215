/** Translates the functions that add to dates and times or subtract them. */
import { syntaxFailure } from "../../failure.ts";
import { movedText, partsOfUnit, UNITS } from "../../functions/date_functions.ts";
import { MICROS } from "../../functions/date_times.ts";
import { ASCII_TEXT, BIGINT, DATE, INT, isTemporal, type MysqlType, scaleOf } from "../../values/types.ts";
import { asSqliteNumber, asString, convert, sqliteTemporal } from "../expressions/conversions.ts";
import {
  added,
  builtIn,
  constant,
  type Context,
  isGiven,
  Level,
  operand,
  type Value,
} from "../expressions/value.ts";
import { type CallForms, form } from "./call_form.ts";
import {
  asDate,
  asDateTime,
  asTime,
  called,
  castScale,
  castToTemporal,
  hasDate,
  isSqliteDate,
  secondsScale,
  temporal,
  timeScale,
} from "./date_arguments.ts";
import { computed } from "./scalar.ts";
import { guarded, inexact } from "../expressions/guards.ts";

/** To do arithmetic on a time, the SQL attaches the time to this arbitrary day and subtracts the day afterward. */
const ANY_DAY = "'2000-01-01 00:00:00'";

export const DATE_ARITHMETIC_CALLS: CallForms = {
  ADDDATE: interval(1),
  DATE_ADD: interval(1),
  DATE_SUB: interval(-1),
  SUBDATE: interval(-1),
  TIMESTAMPADD: form(3, (context, [unit, amount, start]) => moved(context, start!, amount!, unitOf(unit), 1)),
  ADDTIME: timeSum("addtime"),
  SUBTIME: timeSum("subtime"),
  TIMESTAMP: form([1, 2], (context, values) => {
    const type = temporal(
      "datetime",
      values.length === 1 ? castScale(context, values[0]!) : timeScale(...values),
    );
    const start = castToTemporal(context, values[0]!, type);
    return values.length === 1 ? start : called(context, type, "addtime", start, asTime(context, values[1]!));
  }),
  DATEDIFF: form(2, (context, values) => {
    const days = values.map((value) => `julianday(date(${asDate(context, value).sql}))`);
    return { sql: `CAST(${days.join(" - ")} AS INTEGER)`, type: INT };
  }),
  TIMESTAMPDIFF: form(3, (context, [unit, ...values]) => {
    const [from, to] = values.map((value) => asDateTime(context, value));
    const length = UNITS.get(unitOf(unit));
    if (length === undefined) throw syntaxFailure("TIMESTAMPDIFF needs a single unit such as DAY");
    const isWhole = context.isDefinition ||
      [from!, to!].every(({ type }) => hasDate(type) && scaleOf(type) === 0);
    if (!isWhole || !("micros" in length) || length.micros < MICROS) {
      return added(BIGINT, "timestampdiff", unit!, from!, to!);
    }
    const [end, start] = [to!, from!].map(({ sql }) => sql);
    const seconds = context.isKey || timeScale(from!, to!) === 0 || [from!, to!].some(isSqliteDate)
      ? `(unixepoch(${end}) - unixepoch(${start}))`
      : `CAST(unixepoch(substr(${end}, 1, 19)) - unixepoch(substr(${start}, 1, 19)) + ` +
        `(substr(${end}, 20) - substr(${start}, 20)) AS INTEGER)`;
    const sql = `${seconds} / ${length.micros / MICROS}`;
    return { sql, type: { ...BIGINT, bits: 39 }, level: Level.product };
  }),
  TIMEDIFF: form(2, (context, values) => {
    const type = temporal("time", timeScale(...values));
    const [a, b] = values.map((value) => asString(context, value));
    if (!context.isDefinition) return called(context, type, "timediff", a!, b!);
    const text =
      "format('%s%02d:%02d:%02d', iif(s < 0, '-', ''), abs(s) / 3600, abs(s) / 60 % 60, abs(s) % 60)";
    const seconds = `unixepoch(${a!.sql}) - unixepoch(${b!.sql})`;
    return { sql: `(SELECT iif(s IS NULL, NULL, ${text}) FROM (SELECT ${seconds} AS s))`, type };
  }),
  CONVERT_TZ: form(3, (context, [given, ...zones]) => {
    const [type, value] = [temporal("datetime", timeScale(given!)), asDateTime(context, given!)];
    const [from, to] = zones.map((zone) =>
      /^([+-])(\d\d:\d\d)$/.exec(String(zone.constant).replace(/^(?:UTC|GMT|SYSTEM)$/i, "+00:00"))
    );
    // SQLite supports only numeric offsets.
    if (!context.isDefinition || !from || !to) return called(context, type, "convert_tz", value, ...zones);
    return sqliteTemporal(type, value, `'${from[1] === "+" ? "-" : "+"}${from[2]}'`, `'${to[0]}'`);
  }),
};

/** Returns the name of an interval unit. A bare number, as in `ADDDATE(a, 5)`, is a number of days. */
export function unitOf(unit: Value | undefined): string {
  const name = unit === undefined ? "DAY" : String(unit.constant);
  if (partsOfUnit(name).length === 0) throw syntaxFailure("The unit must be one such as DAY or HOUR_MINUTE");
  return name;
}

function interval(direction: 1 | -1): CallForms[string] {
  return form(
    [2, 3],
    (context, [start, amount, unit]) => moved(context, start!, amount!, unitOf(unit), direction),
  );
}

function timeSum(name: string): CallForms[string] {
  return form(2, (context, [start, length]) => {
    const [own, scale] = [start!.type, timeScale(start!, length!)];
    const type = isTemporal(own) ? temporal(hasDate(own) ? "datetime" : "time", scale) : ASCII_TEXT;
    const values = [start!, length!].map((value) => timeOperand(context, value));
    return (type === ASCII_TEXT && computed(context, type, name, values)) ||
      called(context, type, name, ...values);
  });
}

/** ADDTIME and SUBTIME read a string as a datetime only if it includes a time of day. */
function timeOperand(context: Context, value: Value): Value {
  if (value.type.kind !== "text" || isSqliteDate(value) || context.isPortable) {
    return asString(context, value);
  }
  return isGiven(value) ? asTime(context, value) : added(value.type, "leading_time", value);
}

/** Adding an interval to anything but a date or time gives a string. */
function movedType(start: MysqlType, amount: Value, unit: string): MysqlType {
  if (!isTemporal(start)) return ASCII_TEXT;
  if (start.kind === "date" && !/HOUR|MINUTE|SECOND/.test(unit)) return DATE;
  const scale = unit.endsWith("MICROSECOND") ? 6 : unit === "SECOND" ? secondsScale(amount) : 0;
  const isTime = start.kind === "time" && /^(?:HOUR|MINUTE|SECOND|MICRO|DAY_MICRO)/.test(unit);
  return temporal(isTime ? "time" : "datetime", Math.max(start.scale, scale));
}

export function moved(context: Context, given: Value, count: Value, unit: string, direction: 1 | -1): Value {
  const type = movedType(given.type, count, unit);
  const start = given.type.kind === "time" && type.kind !== "time"
    ? asDateTime(context, given)
    : isTemporal(given.type)
    ? given
    : asString(context, given);
  const amount = unit.includes("_")
    ? asString(context, count)
    : unit === "SECOND"
    ? asSqliteNumber(context, count)
    : convert(context, count, BIGINT);
  const isNow = start.constant !== undefined && isSqliteDate(start);
  if (
    type === ASCII_TEXT && !isNow && start.constant && amount.constant !== undefined &&
    amount.constant !== null
  ) {
    return constant(context, movedText(start.constant, amount.constant, unit, direction), type);
  }
  const isExact = hasDate(type) && scaleOf(type) === 0 && amount.type.kind === "integer";
  const modifiers = isExact || isNow || context.isDefinition
    ? modifiersOf(amount, unit, direction)
    : undefined;
  if (modifiers !== undefined) {
    if (type.kind === "time") {
      // SQLite wraps around at midnight.
      const day = builtIn(DATE, "date", `'2000-01-01 ' || ${operand(start)}`, ...modifiers);
      const isWrong = `${day.sql} <> '2000-01-01' OR length(${start.sql}) > 12`;
      return guarded(
        context,
        sqliteTemporal(type, start, ...modifiers),
        isWrong,
        inexact("Adding to this TIME"),
      );
    }
    if (
      type.kind === "datetime" && type.scale > 0 && amount.type.kind === "integer" &&
      context.guards !== undefined
    ) {
      // SQLite would drop the microseconds.
      const whole = builtIn(type, "datetime", `substr(${start.sql}, 1, 19)`, ...modifiers);
      return { sql: `(${whole.sql} || substr(${start.sql}, 20))`, type };
    }
    if (isTemporal(type)) return sqliteTemporal(type, start, ...modifiers);
    const [date, dateTime] = ["date", "datetime"].map((name) => builtIn(type, name, start, ...modifiers));
    if (/HOUR|MINUTE|SECOND/.test(unit)) return dateTime!;
    return builtIn(type, "iif", `length(${start.sql}) = 10`, date!, dateTime!);
  }
  const name = direction > 0 ? "date_add" : "date_sub";
  if (type.kind !== "time") return called(context, type, name, start, amount, `'${unit}'`);
  const end = added(type, name, added(type, "addtime", ANY_DAY, start), amount, `'${unit}'`);
  return called(context, type, "timediff", end, ANY_DAY);
}

/** Returns the arguments that make SQLite's date functions add an interval, if SQLite supports the unit. */
function modifiersOf(amount: Value, unit: string, direction: 1 | -1): readonly string[] | undefined {
  const length = UNITS.get(unit);
  if (length === undefined || unit === "MICROSECOND") return undefined;
  const [size, name] = "months" in length ? [length.months, "month"] : [length.micros / MICROS, "second"];
  const step = typeof amount.constant === "number" || typeof amount.constant === "bigint"
    ? `'${direction * size * Number(amount.constant)} ${name}'`
    : `(${direction * size} * ${operand(amount)}) || ' ${name}'`;
  // With `floor`, one month after January 31 is the last day of February.
  return name === "month" ? [step, "'floor'"] : [step];
}
