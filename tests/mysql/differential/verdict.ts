/** Compares a server's outcome with MySQL's. */
import { ColumnType } from "../../../net/protocols/mysql/packets/protocol.ts";
import type { Result } from "../packet_client.ts";
import type { Shape } from "./grammar.ts";
import type { Row, Table } from "./tables.ts";

export interface Outcome {
  readonly result: Result;
  /** All tables, with the rows that they have after a write. */
  readonly tables?: readonly Table[];
}

/** Errors that mean that the generator or the shrinker produced an invalid statement. */
const INVALID = [1052, 1054, 1055, 1056, 1064, 1111, 1140, 1146, 1210, 1253, 1267, 1270, 1271, 3995];
/** Errors from evaluating an expression for one row. In a filter, the query plan decides whether they occur. */
const PER_ROW = [1292, 1365, 1366, 1411, 1441, 1525, 1690, 3140, 3141, 3146, 3854];
const UNSUPPORTED = [1235, 1305];

export const errorOf = (result: Result): number => "error" in result ? result.error : 0;
export const isUnsupported = (result: Result): boolean => UNSUPPORTED.includes(errorOf(result));
export const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b);

/** Whether MySQL's result is the only correct one. Other statements are discarded. */
export function isDefinite(shape: Shape, result: Result): boolean {
  return !INVALID.includes(errorOf(result)) && (shape.hasFixedErrors || !PER_ROW.includes(errorOf(result)));
}

/** Returns the way in which the outcomes differ, or undefined if they are equal. */
export function differenceOf(shape: Shape, expected: Outcome, actual: Outcome): string | undefined {
  const [wanted, got] = [expected.result, actual.result];
  if (errorOf(wanted) !== errorOf(got)) {
    const [a, b] = [got, wanted].map((result) => "error" in result ? `error ${result.error}` : "success");
    return `${a} instead of ${b}`;
  }
  if (!isSame(expected.tables, actual.tables)) return "wrong stored rows";
  if ("changes" in wanted) {
    return "changes" in got && got.changes === wanted.changes ? undefined : "wrong affected row count";
  }
  if (!("rows" in wanted)) return undefined;
  const normalize = (rows: readonly Row[]): string[] => {
    const texts = rows.map((row) =>
      JSON.stringify(row.map((value, at) => {
        // The last digits of a floating-point sum depend on the order of the rows.
        const isInexact = wanted.columns[at]?.type === ColumnType.double &&
          /\.\d{9}|^-?(?=.*\.)[\d.]{13}/.test(value ?? "");
        if (isInexact && shape.ignoresCase) return String(Number(Number(value).toPrecision(12)));
        return shape.ignoresCase ? value?.toLowerCase() : value;
      }))
    );
    return shape.isOrdered ? texts : texts.sort();
  };
  return "rows" in got && isSame(normalize(wanted.rows), normalize(got.rows)) ? undefined : "wrong result";
}

/** Compares two results of EXPLAIN. Plans are used because release 0.4 does not count the rows that it scans. */
export function hasNewScan(before: Result, after: Result): boolean {
  // SQLite reports MIN or MAX without a usable index as a search that has no key.
  const isScan = ([, , table, , type, , key]: Row): boolean =>
    /^(?:main\.)?[stu]\b/.test(table ?? "") &&
    (type === "ALL" || type === "index" || key === null);
  return "rows" in before && "rows" in after &&
    after.rows.filter(isScan).length > before.rows.filter(isScan).length;
}

export function describe({ result, tables = [] }: Outcome): string {
  const stored = tables.filter(({ rows }) => rows.length > 0)
    .map(({ name, rows }) => `; ${name} has ${JSON.stringify(rows)}`).join("");
  if ("error" in result) return `error ${result.error} (${result.message})${stored}`;
  return "rows" in result ? JSON.stringify(result.rows) : `${result.changes} affected${stored}`;
}
