/** Compares a server's outcome with MySQL's. */
import { ColumnType } from "../../../net/protocols/mysql/packets/protocol.ts";
import type { Result } from "../packet_client.ts";
import type { Shape } from "./grammar.ts";
import type { Row, Table } from "./tables.ts";

export interface Outcome {
  readonly result: Result;
  /** The table that the statement wrote to, with the rows that it has afterward. */
  readonly table?: Table;
}

export interface Comparison {
  /** The statement and its parameters. */
  readonly text: string;
  readonly expected: Outcome;
  readonly actual: Outcome;
}

/** Errors that mean that the generator or the shrinker produced an invalid statement. */
const INVALID = [1052, 1054, 1055, 1056, 1064, 1111, 1140, 1146, 1210, 1253, 1267, 1270, 1271, 3995];
/** Errors from evaluating an expression for one row. In a filter, the query plan decides whether they occur. */
const PER_ROW = [1292, 1365, 1366, 1411, 1441, 1525, 1690, 3140, 3141, 3146, 3854];
/** Errors for a value that a column or a constraint rejects. */
const REJECTED_VALUE = [1048, 1062, 1264, 1265, 1292, 1364, 1366, 1406, 1452, 3140];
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
  if (!isSame(expected.table?.rows, actual.table?.rows)) return "wrong stored rows";
  if ("changes" in wanted) {
    return "changes" in got && got.changes === wanted.changes ? undefined : "wrong affected row count";
  }
  if (!("rows" in wanted)) return undefined;
  const normalize = (rows: readonly Row[]): string[] => {
    const texts = rows.map((row) =>
      JSON.stringify(row.map((value, at) => {
        // The last digits of a floating-point sum depend on the order of the rows.
        const isInexact = wanted.columns[at]?.type === ColumnType.double && /\.\d{9}/.test(value ?? "");
        if (isInexact && shape.ignoresCase) return String(Number(Number(value).toPrecision(12)));
        return shape.ignoresCase ? value?.toLowerCase() : value;
      }))
    );
    return shape.isOrdered ? texts : texts.sort();
  };
  return "rows" in got && isSame(normalize(wanted.rows), normalize(got.rows)) ? undefined : "wrong result";
}

/** The accepted differences, keyed by their row in the table "Differences from MySQL" in docs/mysql.md. */
export const DOCUMENTED: Readonly<Record<string, (comparison: Comparison) => boolean>> = {
  "Large numbers": ({ text, expected, actual: { result, table } }) => {
    if ("error" in result && result.message === "integer overflow") return text.includes("SUM(");
    if (!("error" in result) || result.error !== 1264) return false;
    const stored = table?.rows.flat() ?? [];
    const values = ("rows" in expected.result ? expected.result : expected.table)?.rows.flat() ?? [];
    const involved = [text, result.message, ...values.filter((value) => !stored.includes(value))];
    return /(?:\d\.?){16}|15 (?:significant )?digits/.test(involved.join(" "));
  },
  "Trailing zeros": ({ text, expected, actual }) => {
    const trimmed = ({ result }: Outcome): string[] | undefined =>
      "rows" in result
        ? result.rows.map((row) =>
          JSON.stringify(
            row.map((value) => value?.replace(/\.0+$|(?<=\.\d*[1-9])0+$/, "").replace(/^-0$/, "0")),
          )
        ).sort()
        : undefined;
    const isPossible = /\bIF\(|\bCASE\b/.test(text) || JSON.stringify(expected.result).includes('"-0"');
    return isPossible && "rows" in expected.result &&
      !isSame(expected.result.rows, "rows" in actual.result && actual.result.rows) &&
      isSame(trimmed(expected), trimmed(actual));
  },
  "Malformed dates": ({ text }) =>
    // MySQL misreads a datetime with a T as a number when it expects a time.
    /\b(?:\w*TIME\w*|HOUR|MINUTE|\w*SECOND|EXTRACT)\([^()]*'[\d-]+T/.test(text) ||
    /\b(?:IN|BETWEEN)\b.*-- parameters: .*"2026-(?:13-01|02-30)/.test(text),
  // Both servers reject the statement and store nothing, but they notice different problems first.
  "Choice of error": ({ expected, actual }) =>
    [expected, actual].every(({ result }) => REJECTED_VALUE.includes(errorOf(result))) &&
    [expected, actual].some(({ result }) => [1062, 1452].includes(errorOf(result))) &&
    isSame(expected.table?.rows, actual.table?.rows),
  // A unique key folds only ASCII letters, so walraft stores a value that is a duplicate in MySQL.
  "Non-ASCII letters": ({ actual: { table } }) =>
    table !== undefined && table.columns.some(({ name, type }, at) => {
      const key = table.keys.find((key) => key.startsWith(`UNIQUE (${name}`));
      if (key === undefined || !/CHAR|TEXT/.test(type) || type.includes("_bin")) return false;
      const values = table.rows.flatMap((row) =>
        row[at]?.slice(0, Number(/\d+/.exec(key) ?? Infinity)) ?? []
      );
      const asciiFolded = new Set(
        values.map((value) => value.replace(/[A-Z]/g, (letter) => letter.toLowerCase())),
      );
      return new Set(values.map((value) => value.toLowerCase())).size < asciiFolded.size;
    }),
};

export function describe({ result, table }: Outcome): string {
  const stored = table === undefined ? "" : `; stored ${JSON.stringify(table.rows)}`;
  if ("error" in result) return `error ${result.error} (${result.message})${stored}`;
  return "rows" in result ? JSON.stringify(result.rows) : `${result.changes} affected${stored}`;
}
