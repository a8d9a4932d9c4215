/** Formats rows incrementally as CSV, JSON, NDJSON or SQL. */
import type { SqlRowArray, SqlValue } from "../client/mod.ts";
import type { TargetTable } from "./tabular_types.ts";
import { looksTyped } from "./target_cells.ts";
import { convertsNothing, findColumn } from "./target_table.ts";
import { csvField, formatValue, jsonLiteral, sqlLiteral } from "../common/value_text.ts";
import { quoteName } from "../../core/sql_text/quote_name.ts";

export type ExportFormat = "csv" | "json" | "ndjson" | "sql";

export interface WriterOptions {
  /** Whether CSV output starts with a row of column names. Default: true. */
  readonly header?: boolean;
  readonly delimiter?: string;
  /** The CSV text for NULL. Defaults to an empty cell; an empty string is written as `""`. */
  readonly nullText?: string;
  /**
   * Makes CSV safe for spreadsheets by prefixing formula-like text with `'` and adding a UTF-8 byte order
   * mark.
   */
  readonly guardsFormulas?: boolean;
  /** The table name for SQL output. */
  readonly table?: string;
  /** The table that the rows come from; undefined for a query or a view. */
  readonly definition?: TargetTable | undefined;
}

interface RowWriter {
  begin(): string;
  rows(rows: readonly SqlRowArray[]): string;
  end(): string;
}

/** Without this mark, Excel assumes Windows-1252. */
const BYTE_ORDER_MARK = "\ufeff";
/**
 * Match the positions where a spreadsheet would start a formula, which could leak the contents of other cells. A
 * spreadsheet may split rows at another delimiter than the file's, and then disregards the file's quotes.
 */
const FORMULA = /^(?=[=+\-@\t\r])|(?<=[;\t\r\n])(?="*[=+\-@])/g;
const FORMULA_AFTER_COMMA = /(?<=,)(?="*[=+\-@])/g;

/** Inserts `'` before anything that a spreadsheet could run as a formula. */
export function guardFormulas(text: string, delimiter = ","): string {
  const guarded = text.replace(FORMULA, "'");
  return delimiter === "," ? guarded : guarded.replace(FORMULA_AFTER_COMMA, "'");
}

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

/** Writes RFC 4180 CSV, but with LF line endings. */
function csvWriter(
  names: readonly string[],
  { header = true, delimiter = ",", nullText = "", guardsFormulas = false, definition }: WriterOptions,
): RowWriter {
  const kinds = names.map((name) => definition && findColumn(definition, name)?.kind);
  /**
   * Whether text needs quotes in order to load back unchanged. In an untyped column, unquoted text could be
   * loaded as another type. In a single-column file, a character in unquoted text could be mistaken for the
   * delimiter.
   */
  const needsQuotes = (text: string, kind: typeof kinds[number]): boolean =>
    (kind !== undefined && convertsNothing(kind) && looksTyped(text, kind)) ||
    (definition !== undefined && names.length === 1 && /[\t;|,]/.test(text));
  const field = (value: SqlValue, position: number): string => {
    if (value === null) return nullText;
    const text = guardsFormulas && typeof value === "string"
      ? guardFormulas(value, delimiter)
      : formatValue(value);
    const isQuoted = text === nullText || (typeof value === "string" && needsQuotes(text, kinds[position]));
    return isQuoted ? `"${text.replaceAll('"', '""')}"` : csvField(text, delimiter);
  };
  const rows = (rows: readonly SqlRowArray[]) =>
    rows.map((row) => row.map(field).join(delimiter) + "\n").join("");
  const begin = () => (guardsFormulas ? BYTE_ORDER_MARK : "") + (header ? rows([names]) : "");
  return { begin, rows, end: () => "" };
}

/** Writes an array with one object per line. */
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

/** Formats rows as objects. Duplicate column names get a numeric suffix, since keys must be unique. */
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
