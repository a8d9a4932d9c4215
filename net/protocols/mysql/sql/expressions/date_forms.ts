/**
 * Compares dates in tables without `TABLE_MARKER`. Such a table may store the same time as `2026-01-02`,
 * `2026-01-02 00:00:00`, `2026-01-02 00:00:00.000` or `2026-01-02T00:00:00Z`. The comparisons use built-in
 * SQL, so they also work in definitions.
 */
import { BOOLEAN, COMPARED_DATETIME, hasAnyForm, scaleOf, TEXT, TIME } from "../../values/types.ts";
import type { Query } from "../forms/query.ts";
import { convert } from "./conversions.ts";
import { type Context, isGiven, Level, operand, type Value } from "./value.ts";

/**
 * The formats that an index lookup tries. Each has a separator, a length and a suffix. Length 0 leaves the
 * value unchanged.
 */
const FORMS = [
  "(' ', 0, ''), (' ', 10, ''), (' ', 16, ''), ('T', 16, '')",
  ...[" ", "T"].flatMap((separator) =>
    [19, 23, 26].flatMap((length) =>
      ["", "Z", "+00:00"].map((zone) => `('${separator}', ${length}, '${zone}')`)
    )
  ),
].join(", ");

function isLegacyTime({ type, column }: Value): boolean {
  return type.kind === "time" && column?.isMarked === false;
}

/** Converts a TIME column of an unmarked table, which may hold `9:05` for `09:05:00`. Other values are unchanged. */
export function canonicalTime(context: Context, value: Value): Value {
  if (!isLegacyTime(value) || context.isPortable) return value;
  return convert(
    context,
    { ...value, type: TEXT },
    { ...TIME, scale: scaleOf(value.type), isCompared: true },
  );
}

/** Returns an expression that is the same for all forms of a date. */
export function dateKey(context: Context, value: Value): Value {
  const kind = value.type.kind === "date" ? "date" : "datetime";
  return convert(context, value, { kind, scale: scaleOf(value.type), isCompared: true });
}

/**
 * Adds a condition that finds candidate rows through an index. The comparison itself cannot use the index,
 * because it converts the column.
 * @param values the value to compare the subject with; if `sign` is `=`, this may also be the items of an IN
 *   list
 */
export function withDateIndex(
  context: Context,
  exact: Value,
  subject: Value,
  sign: string,
  values: readonly Value[],
): Value {
  if (subject.items !== undefined && sign !== "<=>" && values.every(({ items }) => items !== undefined)) {
    // Only the first item of a row bounds a range.
    return subject.items.slice(0, sign === "=" ? undefined : 1).reduce(
      (all, item, at) => withDateIndex(context, all, item, sign, values.map(({ items }) => items![at]!)),
      exact,
    );
  }
  const isEqual = sign === "=" || sign === "<=>";
  if (isLegacyTime(subject) && subject.column!.isIndexed && isEqual && values.every(isGiven)) {
    const forms = values.flatMap((
      value,
    ) => [value.sql, convert(context, value, { ...TIME, isCompared: true }).sql]);
    const found = `${subject.sql} IN (${forms.join(", ")})`;
    return both(sign === "=" ? found : `(${subject.sql} IS NULL OR ${found})`, exact);
  }
  if (sign === "<>" || values.length === 0 || !needsIndex(context, subject, values)) return exact;
  const { sql } = subject;
  const keys = values.map((value) => convert(context, value, COMPARED_DATETIME).sql);
  // A subquery cannot repeat an aggregate of the outer query, so a computed value is looked up as a range.
  const isListed = isEqual && values.every((value) => isGiven(value) || value.column !== undefined);
  if (!isListed && keys.length > 1) return exact;
  const rows = keys.map((key, at) => `(${key}, ${values[at]!.sql})`).join(", ");
  const found = isListed ? `${sql} IN (${formsOf(`VALUES ${rows}`)})` : [
    // A bare date sorts before all other forms of a time, and the forms with T sort after them.
    ...sign === "<" || sign === "<=" ? [] : [`${sql} >= replace(substr(${keys[0]}, 1, 16), ' 00:00', '')`],
    ...sign === ">" || sign === ">=" ? [] : [`${sql} <= replace(substr(${keys[0]}, 1, 19), ' ', 'T') || '~'`],
  ].join(" AND ");
  return both(sign === "<=>" ? `(${sql} IS NULL OR ${found})` : found, exact);
}

/** Like `withDateIndex`, for IN with a subquery. */
export function withQueryDateIndex(context: Context, exact: Value, subject: Value, query: Query): Value {
  if (query.columns?.length !== 1 || !needsIndex(context, subject, query.columns)) return exact;
  const keys = query.text((value) => convert(context, value, COMPARED_DATETIME));
  const rows = `WITH walraft_keys (k) AS (${keys}) SELECT k, k FROM walraft_keys`;
  return both(`${subject.sql} IN (${formsOf(rows)})`, exact);
}

function needsIndex(context: Context, subject: Value, values: readonly Pick<Value, "type">[]): boolean {
  return subject.column?.isIndexed === true && hasAnyForm(subject.type) && !context.isDefinition &&
    values.every(({ type }) => /^(?:date|datetime|text|null)$/.test(type.kind));
}

function both(found: string, exact: Value): Value {
  return { sql: `${found} AND ${operand(exact, Level.and)}`, type: BOOLEAN, level: Level.and };
}

/** @param rows a query that returns each canonical datetime together with the value as it was given */
function formsOf(rows: string): string {
  const padded = "replace(k, ' ', column1) || iif(length(k) = 19, '.', '') || '000000'";
  return `WITH walraft_dates (k, v) AS (${rows}) ` +
    `SELECT iif(column2 = 0, v, substr(${padded}, 1, column2) || column3) FROM walraft_dates, (VALUES ${FORMS})`;
}
