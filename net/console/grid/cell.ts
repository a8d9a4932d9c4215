import type { SqlValue } from "../../client/mod.ts";
import { formatBytes } from "../../common/format_bytes.ts";

/** A long text or blob value that was truncated when it was fetched. */
export class CutValue {
  constructor(
    readonly kind: "text" | "blob",
    /** The size of the full value. */
    readonly byteCount: number,
    /** The first characters of the text, or the first bytes of the blob. */
    readonly beginning: string | Uint8Array,
    /** The raw truncated value from the query, used to detect later changes. */
    readonly mark: Uint8Array,
  ) {}
}

/** INTEGER values are bigints and REAL values are numbers, so that `3` and `3.0` can be displayed differently. */
export type Cell = SqlValue | CutValue;

interface CellText {
  readonly text: string;
  readonly kind: "null" | "number" | "text" | "blob";
}

/** A warning that the user must see before the input is stored. */
export interface InputWarning {
  readonly text: string;
  /** False if the database would reject the value. */
  readonly canOverride: boolean;
}

/** The blob columns in which a mount stores file names. */
export const FILE_NAME_COLUMNS: readonly string[] = ["path", "target"];

/** The maximum number of characters rendered in a cell. More would not fit and would slow the page down. */
const SHOWN_MAX = 200;
const BLOB_BYTES_SHOWN = 8;

/** Formats a cell as a single line, replacing control characters with visible symbols. */
export function toCellText(cell: Cell): CellText {
  if (cell === null) return { text: "NULL", kind: "null" };
  if (typeof cell === "bigint") return { text: String(cell), kind: "number" };
  if (typeof cell === "number") return { text: realText(cell), kind: "number" };
  if (typeof cell === "string") return { text: oneLine(cell), kind: "text" };
  if (cell instanceof Uint8Array) return { text: blobText(cell, cell.length), kind: "blob" };
  if (typeof cell.beginning === "string") return { text: `${oneLine(cell.beginning)}…`, kind: "text" };
  return { text: blobText(cell.beginning, cell.byteCount), kind: "blob" };
}

/** Formats the full value for the clipboard. */
export function toCopyText(cell: SqlValue): string {
  if (cell === null) return "";
  if (typeof cell === "number") return realText(cell);
  return cell instanceof Uint8Array ? cell.toHex() : String(cell);
}

/** Formats a value for editing. Blobs use SQL notation, such as `x'00ff'`. */
export function toTypedText(value: SqlValue): string {
  if (value === null) return "";
  if (value instanceof Uint8Array) return `x'${value.toHex()}'`;
  return typeof value === "number" ? realText(value) : String(value);
}

/** Always includes a decimal point or an exponent, as SQLite does for a REAL. */
export function realText(value: number): string {
  if (!Number.isFinite(value)) return value > 0 ? "Infinity" : "-Infinity";
  const text = Object.is(value, -0) ? "-0" : String(value);
  return /[.e]/.test(text) ? text : `${text}.0`;
}

function blobText(beginning: Uint8Array, byteCount: number): string {
  if (byteCount === 0) return formatBytes(0);
  const hex = beginning.subarray(0, BLOB_BYTES_SHOWN).toHex();
  return `${formatBytes(byteCount)}  ${hex}${byteCount > BLOB_BYTES_SHOWN ? "…" : ""}`;
}

const SIGNS: Readonly<Record<string, string>> = { "\n": "⏎", "\r": "␍", "\t": "⇥" };

/** Control characters, which a browser would hide or render as line breaks. */
// deno-lint-ignore no-control-regex
const CONTROLS = /[\x00-\x1f]/g;

function oneLine(text: string): string {
  const shown = text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
  return shown.replace(CONTROLS, (sign) => SIGNS[sign] ?? String.fromCharCode(0x2400 + sign.charCodeAt(0)));
}
