/**
 * Converts the values of an INSERT or UPDATE to their column types, or rejects them, depending on the
 * client's `sql_mode`.
 */
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { type Fitter, fitterOf, ValueFitting, type Warning } from "../sql/fitted_values.ts";
import { type InsertHead, mapAssignments, mapRows, rowsOf } from "../sql/stored_values.ts";
import type { TableColumn } from "./table_columns.ts";

export interface FittedWrite {
  readonly text: string;
  readonly parameters: readonly SqlParameter[];
  readonly warnings: readonly Warning[];
}

interface Fitters {
  readonly byPlace: readonly (Fitter | undefined)[];
  readonly byName: ReadonlyMap<string, Fitter>;
}

const STRICT = /STRICT_|TRADITIONAL/i;
const IGNORES = /^INSERT\s+OR\s+IGNORE\b/i;
/** Caches the fitters for as long as the table's column list is cached, which is one second. */
const KNOWN = new WeakMap<readonly TableColumn[], Map<boolean, Fitters>>();

function fittersOf(columns: readonly TableColumn[], allowsZeroDates: boolean): Fitters {
  let known = KNOWN.get(columns);
  if (known === undefined) KNOWN.set(columns, known = new Map());
  let fitters = known.get(allowsZeroDates);
  if (fitters === undefined) {
    const byPlace = columns.map((column) => column.isId ? undefined : fitterOf(column, allowsZeroDates));
    const byName = new Map(
      byPlace.filter((each) => each !== undefined).map((each) => [each.column.name, each]),
    );
    known.set(allowsZeroDates, fitters = { byPlace, byName });
  }
  return fitters;
}

/**
 * @param head undefined for an UPDATE
 * @throws MysqlFailure in strict mode if a value does not fit
 */
export function fittedWrite(
  text: string,
  head: InsertHead | undefined,
  columns: readonly TableColumn[],
  parameters: readonly SqlParameter[],
  mode: string,
): FittedWrite {
  const isStrict = STRICT.test(mode) && !IGNORES.test(text);
  const { byPlace, byName } = fittersOf(columns, !isStrict || !/NO_ZERO_DATE|TRADITIONAL/i.test(mode));
  const fitting = new ValueFitting(isStrict, parameters);
  const set = (part: string): string =>
    mapAssignments(part, (name, value) => {
      const fitter = byName.get(name);
      return fitter === undefined ? undefined : fitting.fitted(value, fitter);
    });
  if (head === undefined) {
    return { text: set(text), parameters: fitting.parameters, warnings: fitting.warnings };
  }
  // If the value count is wrong, values cannot be matched to columns, so let SQLite reject the statement.
  const count = head.columns === undefined ? rowsOf(head.rest).next().value?.length : undefined;
  if (head.source !== "VALUES" || (count ?? columns.length) !== columns.length) {
    return { text, parameters, warnings: [] };
  }
  const fitters = head.columns?.map((name) => byName.get(name)) ?? byPlace;
  const missing = isStrict ? [] : missingOf(head, columns);
  const last = (head.columns ?? columns).length - 1;
  const values = missing.map((column) => `, ${emptyOf(column)}`).join("");
  const rest = mapRows(head.rest, (place, value, row) => {
    fitting.row = row;
    const fitter = fitters[place];
    const own = fitter === undefined ? undefined : fitting.fitted(value, fitter);
    return place === last && values !== "" ? (own ?? value) + values : own;
  });
  const start = text.slice(0, text.length - head.rest.length);
  const named = missing.length === 0 ? start : start.replace(
    /\)(\s*VALUES)$/i,
    `${missing.map(({ name }) => `, "${name.replaceAll('"', '""')}"`).join("")})$1`,
  );
  return { text: named + rest, parameters: fitting.parameters, warnings: fitting.warnings };
}

/** Returns the omitted columns that require a value. */
function missingOf({ columns: named }: InsertHead, columns: readonly TableColumn[]): readonly TableColumn[] {
  if (named === undefined) return [];
  return columns.filter(({ name, needsValue, isId }) => needsValue && !isId && !named.includes(name));
}

/** Returns MySQL's implicit default for the column's type. */
function emptyOf({ type }: TableColumn): string {
  if (/^date\b/.test(type)) return "'0000-00-00'";
  if (/^(?:datetime|timestamp)\b/.test(type)) return "'0000-00-00 00:00:00'";
  return /char|text|blob|clob|json/.test(type) ? "''" : "0";
}
