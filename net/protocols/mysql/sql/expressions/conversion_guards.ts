/** Rejects the values that SQLite would convert or store differently from MySQL. See `guards.ts`. */
import { MysqlFailure } from "../../failure.ts";
import {
  BIGINT,
  hasAnyForm,
  isNumeric,
  isTemporal,
  membersOf,
  type MysqlType,
  scaleOf,
} from "../../values/types.ts";
import { quoted, toBinary } from "../literals.ts";
import type { Column } from "../table_facts.ts";
import { guarded, inexact } from "./guards.ts";
import { type Context, operand, sqlValueOf, type Value } from "./value.ts";

/** Guards the portable conversion of `given` to `result`. */
export function guardedConversion(context: Context, given: Value, result: Value): Value {
  const [from, to] = [given.type, result.type];
  const sql = operand(from.kind === "json" ? sqlValueOf(given) : given);
  const rejecting = (condition: string, what: string): Value =>
    guarded(context, result, condition, inexact(what));
  if (from.kind === "unknown") return result;
  if (from.kind === "json" && isNumeric(to) && context.isStrictMode) {
    const failure = new MysqlFailure(3156, "22018", "Invalid JSON value for CAST to a number");
    const checked = guarded(
      context,
      result,
      `json_type(${given.sql}) IN ('null', 'array', 'object')`,
      failure,
    );
    return guardedConversion(context, { ...sqlValueOf(given), type: BIGINT }, checked);
  }
  if (isTemporal(to) && !isTemporal(from)) return guardedDate(context, given, result);
  if (from.kind === "time" && /time|integer|decimal/.test(to.kind) && !("isCompared" in to)) {
    return rejecting(
      `${sql} NOT GLOB '[0-2][0-9]:*' OR ${sql} >= '24' OR ${sql} GLOB '*.*'`,
      "Converting this TIME",
    );
  }
  const isParsed = isNumeric(to) || (to.kind === "datetime" && to.scale < scaleOf(from) && !to.isCompared);
  if (/^date/.test(from.kind) && isParsed && !hasAnyForm(from)) {
    result = rejecting(`${sql} GLOB '*-00*'`, "Converting a date with a zero month or day");
  }
  if (from.kind === "datetime" && from.scale > 0 && /time|integer|decimal|double/.test(to.kind)) {
    if ((to.kind === "datetime" && to.scale === 0) || "isCompared" in to) return result;
    const digits = isTemporal(to) ? Math.min(to.scale, 3) : 0;
    return rejecting(`length(${sql}) > ${20 + digits}`, "Converting this fraction of a second");
  }
  if (from.kind === "double" && (to.kind === "text" || to.kind === "binary")) {
    return rejecting(
      `${result.sql} GLOB '*e*' OR ${result.sql} GLOB '*.0' OR length(${result.sql}) > 14`,
      "Converting this DOUBLE to a string",
    );
  }
  if (to.kind === "integer" && (from.kind === "double" || to.isUnsigned)) {
    return rejecting(
      `${result.sql} NOT BETWEEN ${to.isUnsigned ? 0 : -9e18} AND 9e18`,
      "An integer beyond signed 64 bits",
    );
  }
  return result;
}

/** In strict mode, a string must be a number. SQLite's comparison converts a string only if all of it is one. */
export function guardedNumber(context: Context, given: Value, result: Value): Value {
  const { kind } = result.type;
  const sql = `CAST(${given.sql} AS TEXT)`;
  const isMalformed = `CAST(${sql} AS ${kind === "integer" ? "INTEGER" : "NUMERIC"}) <> ${sql}` +
    (kind === "integer" ? "" : ` OR abs(CAST(${sql} AS REAL)) > ${Number.MAX_VALUE}`);
  const failure = new MysqlFailure(1292, "22007", `Truncated incorrect ${kind.toUpperCase()} value`);
  const own = guardedConversion(context, given, result);
  return guarded(
    context,
    own,
    kind === "double" ? `(${isMalformed}) AND ${sql} <> ''` : isMalformed,
    failure,
  );
}

/** SQLite reads only ISO dates and times. It would return NULL for `2020/01/02`, and March 2 for `2026-02-30`. */
export function guardedDate(context: Context, given: Value, result: Value, kind = result.type.kind): Value {
  if (given.constant !== undefined || isTemporal(given.type) || /unknown|null/.test(given.type.kind)) {
    return result;
  }
  const sql = operand(given.type.kind === "json" ? sqlValueOf(given) : given);
  const [length, form] = kind === "time" ? [8, "03:04:05"] : [19, "2026-01-02 or 2026-01-02 03:04:05"];
  const start = `replace(substr(${sql}, 1, ${length}), 'T', ' ')`;
  const valid = kind === "time" ? `time(${start})` : `datetime(${start}, '+0 days')`;
  const fraction = `'.' || substr(${sql}, ${length + 2}, ${
    kind === "time" || scaleOf(result.type) > 0 ? Math.min(scaleOf(result.type), 3) : 6
  })`;
  const isValid = `${start} IN (${valid}, substr(${valid}, 1, 10), substr(${valid}, 1, 16)) AND ` +
    `substr(${sql}, ${length + 1}) IN ('', ${fraction}) AND substr(${sql}, ${
      length + 2
    }) NOT GLOB '*[^0-9]*'`;
  const message =
    `Incorrect ${kind} value: a trigger, check or generated column can convert only the form ${form}`;
  return guarded(
    context,
    result,
    `${sql} IS NOT NULL AND (${isValid}) IS NOT 1`,
    new MysqlFailure(1292, "22007", message),
  );
}

/** Guards the assignment of `given` to a column of a marked table, after its conversion to `result`. */
export function guardedAssignment(context: Context, given: Value, result: Value, column: Column): Value {
  if (given.column?.isMarked === true && given.column.declared === column.declared) return result;
  const rejecting = (
    value: Value,
    condition: string | undefined,
    number: number,
    state: string,
    reason: string,
  ): Value =>
    condition === undefined ? value : guarded(
      context,
      value,
      condition,
      new MysqlFailure(number, state, `${reason} for column '${column.name}'`),
    );
  const { type, declared } = column;
  const sql = operand(result);
  if (type.kind === "text" && type.members !== undefined) {
    const members = membersOf(declared).map((member) => quoted(toBinary(member)));
    return rejecting(result, `${sql} COLLATE BINARY NOT IN (${members})`, 1265, "01000", "Data truncated");
  }
  if (type.kind === "double" && given.type.kind === "double" && given.constant === undefined) {
    const isInfinite = `abs(${sql}) > ${Number.MAX_VALUE}`;
    result = rejecting(result, isInfinite, 1690, "22003", "DOUBLE value is out of range");
  }
  const [, name, size] = /^(\w*)(?:\((\d+))?/.exec(declared)!;
  if (/char$|binary$/.test(name!) && size !== undefined) {
    const isLong = `length(${sql}) ${name === "binary" ? "<>" : ">"} ${size}`;
    return rejecting(
      result,
      isLong,
      1406,
      "22001",
      name === "binary" ? "Wrong data length" : "Data too long",
    );
  }
  return rejecting(
    result,
    outOfRange(result, given.type, column, Number(size ?? 1)),
    1264,
    "22003",
    "Out of range value",
  );
}

/** Returns a condition for the values outside a column's range, unless every value of type `from` fits. */
function outOfRange(
  value: Value,
  from: MysqlType,
  { type, declared, isId }: Column,
  size: number,
): string | undefined {
  const sql = operand(value);
  const isUnsigned = /unsigned(?: zerofill)?$/.test(declared);
  if (declared.startsWith("year")) return `${sql} NOT BETWEEN 1901 AND 2155 AND ${sql} <> 0`;
  if (declared.startsWith("bit")) return `${sql} >> ${Math.min(size, 63)} <> 0`;
  if (type.kind === "decimal") {
    return `abs(${sql}) >= 1e${size - type.scale}${isUnsigned ? ` OR ${sql} < 0` : ""}`;
  }
  if (declared.startsWith("timestamp")) {
    return `${sql} > '0001' AND ${sql} NOT BETWEEN '1970-01-01 00:00:01' AND '2038-01-19 03:14:08'`;
  }
  if (type.kind !== "integer") return isUnsigned ? `${sql} < 0` : undefined;
  const fits = from.kind === "integer" && (from.bits < type.bits || type.bits === 63) &&
    (from.isUnsigned || !type.isUnsigned);
  if (fits || (isId && declared === "integer")) return undefined;
  const limit = 2n ** BigInt(type.bits);
  return `${sql} NOT BETWEEN ${type.isUnsigned ? 0 : -limit} AND ${limit - 1n}`;
}
