/**
 * Chooses the editor for a column. SQLite has no boolean, date or JSON types, so the format comes from a
 * value that the column already holds. The declared type decides only if the column has no value in sight.
 */
import { unquote } from "../../../../core/sql_text/sql_tokens.ts";
import type { SqlValue } from "../../../client/mod.ts";
import { CutValue, toTypedText } from "../../grid/cell.ts";
import { booleanPairOf, kindOf } from "../column_fit.ts";
import type { Row } from "../row_edit.ts";
import type { ForeignKey, Table, TableColumn } from "../table_schema.ts";
import { compactJson, isJsonDocument, jsonError } from "./json_text.ts";
import { type TimeFormat, timeFormatOf } from "./time_format.ts";

export type Editor =
  | { readonly kind: "reference"; readonly key: ForeignKey }
  | { readonly kind: "choice"; readonly choices: readonly string[] }
  | { readonly kind: "boolean"; readonly pair: readonly [no: string, yes: string] }
  | { readonly kind: "time"; readonly format: TimeFormat }
  | { readonly kind: "json"; readonly isCompact: boolean };

/** An integer is taken for a Unix time only if its column's name or type suggests a time. */
const TIME_NAME = /(?:^|_)(?:at|date|time|timestamp)(?:_ms)?$|[a-z](?:At|Date|Time)$/;

/**
 * @param value the value being edited; null in a new row
 * @param rows the displayed rows, which supply an example if the value is NULL
 */
export function editorOf(
  table: Table,
  column: TableColumn,
  value: SqlValue,
  rows: readonly Row[],
): Editor | undefined {
  const { name, choices } = column;
  const key = table.foreignKeys.find(({ columns }) => columns.length === 1 && columns[0] === name);
  const at = table.columns.indexOf(column);
  const example = value ?? rows.find(({ cells }) => cells[at] !== null)?.cells[at] ?? exampleOf(column);
  const kind = kindOf(column.type);
  if (example instanceof Uint8Array || (example instanceof CutValue && kind !== "json")) return undefined;
  if (example instanceof CutValue) return { kind: "json", isCompact: false };
  if (key !== undefined) return { kind: "reference", key };
  if (choices?.toSorted().join() === "0,1") return { kind: "boolean", pair: ["0", "1"] };
  if (choices !== undefined) return { kind: "choice", choices };
  if (kind === "boolean") {
    const pair = booleanPairOf(toTypedText(example ?? 0n));
    return pair && { kind: "boolean", pair };
  }
  if (kind === "json" || isJsonDocument(example)) {
    return { kind: "json", isCompact: isJsonDocument(value) && compactJson(value) === value };
  }
  const mayBeTime = typeof example === "string" || kind === "date" || TIME_NAME.test(name);
  const format = mayBeTime ? timeFormatOf(example) : undefined;
  return format && { kind: "time", format };
}

/** Returns the text to store. JSON that was compact stays compact, however it was indented for editing. */
export function storedText(editor: Editor | undefined, text: string): string {
  return editor?.kind === "json" && editor.isCompact && jsonError(text) === undefined
    ? compactJson(text)
    : text;
}

const [DAY, TIME] = ["2000-01-01", "00:00:00"];
const DEFAULTS: readonly (readonly [RegExp, SqlValue])[] = [
  [/^(?:current_timestamp|datetime\('now'\))$/i, `${DAY} ${TIME}`],
  [/^(?:current_date|date\('now'\))$/i, DAY],
  [/^(?:current_time|time\('now'\))$/i, TIME],
  [/^unixepoch\((?:'now')?\)$/i, 1_000_000_000n],
];

/** Returns a value in the format that the column's default or declared type implies, or null. */
function exampleOf({ type, defaultValue }: TableColumn): SqlValue {
  if (defaultValue !== null && !/^null$/i.test(defaultValue)) {
    if (/^'[^']*'$/.test(defaultValue)) return unquote(defaultValue);
    return DEFAULTS.find(([pattern]) => pattern.test(defaultValue))?.[1] ?? null;
  }
  if (kindOf(type) === "time") return TIME;
  return kindOf(type) !== "date" ? null : /time/i.test(type) ? `${DAY} ${TIME}` : DAY;
}
