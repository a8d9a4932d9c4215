/** Formats query results in the selected output mode. */
import type { SqlValue } from "../../client/mod.ts";
import { rowWriter } from "../../tabular/row_writer.ts";
import { formatReal, formatValue, sqlLiteral } from "../../common/value_text.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";
import stringWidth from "string-width";
import { alignCells, alignTable, CELL_WIDTH_MAX, pad } from "../terminal/table_format.ts";
import { visible } from "../../common/visible_text.ts";
import type { OutputMode } from "./output_modes.ts";

export interface ResultStyle {
  readonly mode: OutputMode;
  /** Whether to print column names, in the modes where they are optional. */
  readonly headers: boolean;
  /** The terminal width, or undefined if the output goes to a file. */
  readonly columns: number | undefined;
  /** The separator for `list` and `csv`. If undefined, the mode's default is used. */
  readonly separator?: string | undefined;
  /** The text for NULL. The default is `NULL` in tables, and empty in `list` and `csv`. */
  readonly nullText?: string | undefined;
  /**
   * The column widths in tables. A width of zero sizes the column to its content, and a negative width
   * right-aligns it.
   */
  readonly widths?: readonly number[];
  /** The table name for `insert` mode. */
  readonly table?: string;
}

type Rows = readonly (readonly SqlValue[])[];

/**
 * Formats a value on one line, truncating it if it is long. Blobs are truncated before they are converted to
 * hex.
 */
function formatCell(value: SqlValue, nullText: string): string {
  if (value === null) return nullText;
  if (value instanceof Uint8Array && value.length > CELL_WIDTH_MAX) {
    return `x'${value.subarray(0, CELL_WIDTH_MAX).toHex()}…`;
  }
  if (typeof value === "string" && value.length > 4 * CELL_WIDTH_MAX) {
    return visible(value.slice(0, 4 * CELL_WIDTH_MAX)) + "…";
  }
  return visible(formatValue(value));
}

/** Returns, for each column, whether all its non-NULL values are numbers. */
function numberColumns(names: readonly string[], rows: Rows): boolean[] {
  return names.map((_, i) =>
    rows.some((row) => row[i] !== null) &&
    rows.every((row) => row[i] === null || typeof row[i] === "number" || typeof row[i] === "bigint")
  );
}

function formatTable(names: readonly string[], rows: Rows, style: ResultStyle): string {
  const cells = rows.map((row) => row.map((value) => formatCell(value, style.nullText ?? "NULL")));
  const header = style.headers ? names.map(visible) : undefined;
  return alignTable(header, cells, numberColumns(names, rows), style.columns, style.widths);
}

/** Formats a table with borders, for the `box` and `markdown` modes. */
function formatFrame(names: readonly string[], rows: Rows, style: ResultStyle): string {
  const isBox = style.mode === "box";
  const escape = (text: string) => isBox ? text : text.replaceAll("|", "\\|");
  const all = [
    names.map(visible),
    ...rows.map((row) => row.map((value) => formatCell(value, style.nullText ?? "NULL"))),
  ];
  const space = style.columns === undefined || !isBox ? undefined : style.columns - names.length - 3;
  const right = numberColumns(names, rows);
  const { cells: [header = [], ...body], widths } = alignCells(
    all.map((row) => row.map(escape)),
    right,
    space,
    style.widths,
  );
  const rule = (left: string, middle: string, end: string) =>
    `${left}${widths.map((width) => "─".repeat(width + 2)).join(middle)}${end}\n`;
  if (!isBox) {
    const line = (row: readonly string[]) => `| ${row.join(" | ")} |\n`;
    const dashes = widths.map((width, i) => right[i] ? `${"-".repeat(width + 1)}:` : "-".repeat(width + 2));
    return `${line(header)}|${dashes.join("|")}|\n${body.map(line).join("")}`;
  }
  const line = (row: readonly string[]) => `│ ${row.join(" │ ")} │\n`;
  const inner = `${line(header)}${rule("├", "┼", "┤")}${body.map(line).join("")}`;
  return `${rule("┌", "┬", "┐")}${inner}${rule("└", "┴", "┘")}`;
}

/** Formats rows as a JSON array with one object per line. Values use the HTTP API's encoding. */
function formatJson(names: readonly string[], rows: Rows): string {
  const cell = (value: SqlValue): string => {
    if (typeof value === "bigint") {
      return Number.isSafeInteger(Number(value)) ? String(value) : `{"int64":"${value}"}`;
    }
    if (value instanceof Uint8Array) return `{"base64":"${value.toBase64()}"}`;
    if (typeof value === "number") {
      return Number.isFinite(value) ? formatReal(value) : `{"real":"${value}"}`;
    }
    return JSON.stringify(value);
  };
  const objects = rows.map((row) =>
    `{${row.map((value, i) => `${JSON.stringify(names[i])}:${cell(value)}`).join(",")}}`
  );
  return `[${objects.join(",\n")}]\n`;
}

function formatLines(names: readonly string[], rows: Rows, nullText: string): string {
  const shown = names.map(visible);
  const width = shown.reduce((widest, name) => Math.max(widest, stringWidth(name)), 0);
  const text = (value: SqlValue) => value === null ? nullText : visible(formatValue(value));
  return rows.map((row) =>
    row.map((value, i) => `${pad(shown[i] ?? "", width, true)} = ${text(value)}\n`).join("")
  ).join("\n");
}

const HTML: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
};

function formatHtml(names: readonly string[], rows: Rows, { headers, nullText = "" }: ResultStyle): string {
  const line = (tag: string, texts: readonly string[]) =>
    `<TR>${
      texts.map((text) => `<${tag}>${text.replace(/[&<>"']/g, (sign) => HTML[sign] as string)}</${tag}>`)
        .join("\n")
    }\n</TR>\n`;
  const body = rows.map((row) =>
    line("TD", row.map((value) => value === null ? nullText : formatValue(value)))
  );
  return (headers ? line("TH", names) : "") + body.join("");
}

export function formatRows(names: readonly string[], rows: Rows, style: ResultStyle): string {
  const { mode, headers, separator, nullText = "" } = style;
  switch (mode) {
    case "table":
    case "column":
      return formatTable(names, rows, style);
    case "box":
    case "markdown":
      return formatFrame(names, rows, style);
    case "csv":
    case "spreadsheet": {
      const options = { nullText, guardsFormulas: mode === "spreadsheet" };
      const writer = rowWriter(
        "csv",
        names,
        separator === undefined ? options : { ...options, delimiter: separator },
      );
      return writer.rows(headers ? [names, ...rows] : rows);
    }
    case "json":
      return formatJson(names, rows);
    case "line":
      return formatLines(names, rows, style.nullText ?? "NULL");
    case "list":
    case "tabs": {
      const lines = headers ? [names, ...rows] : rows;
      const field = (value: SqlValue) => value === null ? nullText : formatValue(value);
      return lines.map((row) => row.map(field).join(separator ?? (mode === "tabs" ? "\t" : "|")) + "\n").join(
        "",
      );
    }
    case "insert": {
      const start = `INSERT INTO ${quoteName(style.table ?? "table")}`;
      const columns = headers ? `(${names.map(quoteName).join(",")})` : "";
      return rows.map((row) => `${start}${columns} VALUES(${row.map(sqlLiteral).join(",")});\n`).join("");
    }
    case "quote": {
      const lines = headers ? [names, ...rows] : rows;
      return lines.map((row) => `${row.map(sqlLiteral).join(separator ?? ",")}\n`).join("");
    }
    case "html":
      return formatHtml(names, rows, style);
  }
}
