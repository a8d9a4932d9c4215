/** Rows as CSV, JSON, NDJSON or SQL, piece by piece. Pure. */
import type { SqlRowArray, SqlValue } from "../mod.ts";
import type { TargetTable } from "./tabular_types.ts";
import { looksTyped } from "./target_cells.ts";
import { convertsNothing, findColumn } from "./target_table.ts";
import { csvField, formatValue, jsonLiteral, quoteName, sqlLiteral } from "../../common/value_text.ts";

export type ExportFormat = "csv" | "json" | "ndjson" | "sql";

export interface WriterOptions {
  /** Names of the columns in the first line of CSV. Default: true. */
  readonly header?: boolean;
  readonly delimiter?: string;
  /** What NULL is in CSV. Default: an empty cell; an empty text is `""`. */
  readonly nullText?: string;
  /** CSV for spreadsheets: a `'` before text that they would run as a formula, and a mark that says it is UTF-8. */
  readonly guardsFormulas?: boolean;
  /** Of SQL. */
  readonly table?: string;
  /** The table that the rows come from; undefined for a query or a view. */
  readonly definition?: TargetTable | undefined;
}

export interface RowWriter {
  begin(): string;
  rows(rows: readonly SqlRowArray[]): string;
  end(): string;
}

/** Excel takes text without it for Windows-1252. */
const BYTE_ORDER_MARK = "\ufeff";
/** What spreadsheets take for a formula, which could send away what stands in other cells. */
export const FORMULA = /^[=+\-@\t\r]/;

export function rowWriter(
  format: ExportFormat,
  names: readonly string[],
  options: WriterOptions = {},
): RowWriter {
  switch (format) {
    case "csv":
      return csvWriter(names, options);
    case "json":
      return jsonWriter(names);
    case "ndjson": {
      const toObject = objectWriter(names);
      return {
        begin: () => "",
        rows: (rows) => rows.map((row) => `${toObject(row)}\n`).join(""),
        end: () => "",
      };
    }
    case "sql": {
      const { definition, table = "table" } = options;
      const isStored = names.map((name) =>
        definition === undefined || !findColumn(definition, name)?.isGenerated
      );
      const stored = <T>(values: readonly T[]) => values.filter((_, i) => isStored[i]);
      const start = `INSERT INTO ${quoteName(table)} (${stored(names).map(quoteName).join(", ")}) VALUES (`;
      const toLine = (row: SqlRowArray) => `${start}${stored(row).map(sqlLiteral).join(",")});\n`;
      return { begin: () => "", rows: (rows) => rows.map(toLine).join(""), end: () => "" };
    }
  }
}

/** RFC 4180 with line feeds. */
function csvWriter(
  names: readonly string[],
  { header = true, delimiter = ",", nullText = "", guardsFormulas = false, definition }: WriterOptions,
): RowWriter {
  const kinds = names.map((name) => definition && findColumn(definition, name)?.kind);
  /** Quotes mark text in a column without a type. In a single column, they keep a value from being split. */
  const needsQuotes = (text: string, kind: typeof kinds[number]): boolean =>
    (kind !== undefined && convertsNothing(kind) && looksTyped(text, kind)) ||
    (definition !== undefined && names.length === 1 && /[\t;|,]/.test(text));
  const field = (value: SqlValue, position: number): string => {
    if (value === null) return nullText;
    const isFormula = guardsFormulas && typeof value === "string" && FORMULA.test(value);
    const text = (isFormula ? "'" : "") + formatValue(value);
    const isQuoted = text === nullText || (typeof value === "string" && needsQuotes(text, kinds[position]));
    return isQuoted ? `"${text.replaceAll('"', '""')}"` : csvField(text, delimiter);
  };
  const rows = (rows: readonly SqlRowArray[]) =>
    rows.map((row) => row.map(field).join(delimiter) + "\n").join("");
  const begin = () => (guardsFormulas ? BYTE_ORDER_MARK : "") + (header ? rows([names]) : "");
  return { begin, rows, end: () => "" };
}

/** An array of objects, one a line. */
function jsonWriter(names: readonly string[]): RowWriter {
  const toObject = objectWriter(names);
  let isFirst = true;
  return {
    begin: () => "[",
    rows: (rows) => {
      const text = rows.map(toObject).join(",\n");
      const between = isFirst || text === "" ? "" : ",\n";
      isFirst &&= text === "";
      return between + text;
    },
    end: () => "]\n",
  };
}

/** An object knows a name once: further columns of that name get a number. */
function objectWriter(names: readonly string[]): (row: SqlRowArray) => string {
  const taken = new Set<string>();
  const keys = names.map((name) => {
    let key = name;
    for (let n = 2; taken.has(key); n++) key = `${name}_${n}`;
    taken.add(key);
    return JSON.stringify(key);
  });
  return (row) => `{${row.map((value, i) => `${keys[i]}:${jsonLiteral(value)}`).join(",")}}`;
}
