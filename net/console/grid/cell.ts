import type { SqlValue } from "../../client/mod.ts";
import { formatBytes } from "../parts/format.ts";

/** A long text or blob of which only the beginning was fetched. */
export class CutValue {
  constructor(
    readonly kind: "text" | "blob",
    /** Of the whole value. */
    readonly byteCount: number,
    /** The first characters of a text; the first bytes of a blob. */
    readonly beginning: string | Uint8Array,
    /** What stands for the value in the answer, to be compared with later ones. */
    readonly mark: Uint8Array,
  ) {}
}

/** INTEGER is a bigint and REAL a number, so that `3` and `3.0` look different. */
export type Cell = SqlValue | CutValue;

export interface CellText {
  readonly text: string;
  readonly kind: "null" | "number" | "text" | "blob";
}

/** A reason not to store typed text without asking. */
export interface InputWarning {
  readonly text: string;
  /** False if the database would reject the value. */
  readonly canOverride: boolean;
}

/** What fits into a column of a grid; the rest would only slow the page down. */
const SHOWN_MAX = 200;
const BLOB_BYTES_SHOWN = 8;

/** One line for a grid: line ends and the like become signs. */
export function toCellText(cell: Cell): CellText {
  if (cell === null) return { text: "NULL", kind: "null" };
  if (typeof cell === "bigint") return { text: String(cell), kind: "number" };
  if (typeof cell === "number") return { text: realText(cell), kind: "number" };
  if (typeof cell === "string") return { text: oneLine(cell), kind: "text" };
  if (cell instanceof Uint8Array) return { text: blobText(cell, cell.length), kind: "blob" };
  if (typeof cell.beginning === "string") return { text: `${oneLine(cell.beginning)}…`, kind: "text" };
  return { text: blobText(cell.beginning, cell.byteCount), kind: "blob" };
}

/** The whole value, as a person copies it. */
export function toCopyText(cell: SqlValue): string {
  if (cell === null) return "";
  if (typeof cell === "number") return realText(cell);
  return cell instanceof Uint8Array ? toHex(cell) : String(cell);
}

/** What a field shows while its value is changed. A blob is written as SQL does: `x'00ff'`. */
export function toTypedText(value: SqlValue): string {
  if (value === null) return "";
  if (value instanceof Uint8Array) return `x'${toHex(value)}'`;
  return typeof value === "number" ? realText(value) : String(value);
}

/** Always with a point or an exponent, as SQLite prints a REAL. */
export function realText(value: number): string {
  if (!Number.isFinite(value)) return value > 0 ? "Infinity" : "-Infinity";
  const text = Object.is(value, -0) ? "-0" : String(value);
  return /[.e]/.test(text) ? text : `${text}.0`;
}

export function toHex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

function blobText(beginning: Uint8Array, byteCount: number): string {
  if (byteCount === 0) return formatBytes(0);
  const hex = toHex(beginning.subarray(0, BLOB_BYTES_SHOWN));
  return `${formatBytes(byteCount)}  ${hex}${byteCount > BLOB_BYTES_SHOWN ? "…" : ""}`;
}

const SIGNS: Readonly<Record<string, string>> = { "\n": "⏎", "\r": "␍", "\t": "⇥" };

/** Characters that a browser would leave out or break the line at. */
// deno-lint-ignore no-control-regex
const CONTROLS = /[\x00-\x1f]/g;

function oneLine(text: string): string {
  const shown = text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
  return shown.replace(CONTROLS, (sign) => SIGNS[sign] ?? String.fromCharCode(0x2400 + sign.charCodeAt(0)));
}
