/** Formats a diff as text, with one line per row and values as SQL literals. */
import type { Diff, DiffSide, DiffValue, RowDiff, SchemaDiff, TableDiff } from "../../client/mod.ts";
import { changedLines } from "../../client/values/changed_lines.ts";
import { formatBytes } from "../../common/format_bytes.ts";
import { visible } from "../../common/visible_text.ts";

/** An output format for diffs. Every method returns complete lines. */
export interface DiffFormat {
  /** Describes the two sides and their schema differences. */
  head(diff: Diff, from: string, to: string): string;
  table(table: TableDiff): string;
  row(table: TableDiff, row: RowDiff): string;
  /** Returns the line that is printed in place of omitted rows. */
  more(count: number): string;
}

/** The maximum number of characters shown for a string, or of hex digits for a blob. */
const SHOWN_LENGTH_MAX = 80;
/** When two long values differ, this many characters are shown before the first difference. */
const CONTEXT_LENGTH = 20;

export const AS_TEXT: DiffFormat = {
  head({ from, to, schema, tables }, fromName, toName) {
    const sides = `--- ${describeSide(fromName, from)}\n+++ ${describeSide(toName, to)}\n`;
    return sides +
      (schema.length + tables.length === 0 ? "No differences.\n" : schema.map(describeSchema).join(""));
  },
  table(table) {
    const counts = (["added", "changed", "removed"] as const).filter((change) => table[change] > 0)
      .map((change) => `${count(table[change])} ${change}`);
    const note = table.key.length > 0 ? "" : " (no key in common: rows are matched by all their values)";
    return `\nrows of ${formatName(table.table)}: ${counts.join(", ")}${note}\n`;
  },
  row: formatRow,
  more: (more) => `… and ${count(more)} more; use --all-rows to show them\n`,
};

export function formatRow(
  { columns, key }: Pick<TableDiff, "columns" | "key">,
  { change, before, after, differs }: RowDiff,
): string {
  const values = (after ?? before)!;
  const field = (column: number): string => `${formatName(columns[column]!)}=${literal(values[column]!)}`;
  if (change !== "changed") {
    return `${change === "added" ? "+" : "-"} ${columns.map((_, column) => field(column)).join(" ")}\n`;
  }
  const found = (key.length > 0 ? key : [...columns.keys()]).map(field).join(" ");
  const changes = differs.map((column) => {
    const start = startOfDifference(before![column]!, values[column]!);
    return `${formatName(columns[column]!)}: ${literal(before![column]!, start)} → ${
      literal(values[column]!, start)
    }`;
  });
  return `~ ${found}  ${changes.join(", ")}\n`;
}

function describeSide(database: string, { time, index, source }: DiffSide): string {
  const facts = [
    time && `last change at ${time.toISOString()}`,
    index && `index ${index}`,
    source === "archive" && "from the archive",
  ];
  return `${database}  ${facts.filter(Boolean).join(", ")}`.trimEnd();
}

function describeSchema({ type, name: what, before, after }: SchemaDiff): string {
  const lines = changedLines(before, after).map(([sign, line]) =>
    `${sign} ${visible(line.replaceAll("\t", "  "))}\n`
  );
  const change = before === null ? "added" : after === null ? "removed" : "changed";
  return `\n${type} ${formatName(what)}: ${change}\n${lines.join("")}`;
}

function count(number: number): string {
  return number.toLocaleString("en-US");
}

export function formatName(text: string): string {
  return /^[\p{L}_][\p{L}\d_]*$/u.test(text) ? text : visible(`"${text.replaceAll('"', '""')}"`);
}

/** Returns a string's characters or a blob's hex digits. Returns "" for other types. */
function spelled(value: DiffValue): string {
  if (typeof value === "string") return value;
  if (value instanceof Uint8Array) return value.toHex();
  return typeof value === "object" && value !== null && "begins" in value ? spelled(value.begins) : "";
}

/**
 * Returns the offset at which to start showing two values so that their difference is visible. The offset is
 * even, because each byte of a blob takes two hex digits.
 */
function startOfDifference(before: DiffValue, after: DiffValue): number {
  const [a, b] = [spelled(before), spelled(after)];
  let same = 0;
  while (same < a.length && a[same] === b[same]) same++;
  return same < SHOWN_LENGTH_MAX ? 0 : same - same % 2 - CONTEXT_LENGTH;
}

function literal(value: DiffValue, start = 0): string {
  if (value === null) return "NULL";
  if (typeof value === "number" || typeof value === "bigint") return String(value);
  if (typeof value === "object" && "real" in value) {
    return `${Object.is(value.real, -0) ? "-0" : value.real}.0`;
  }
  const [begins, bytes] = typeof value === "object" && "begins" in value
    ? [value.begins, value.bytes]
    : [value];
  const whole = spelled(begins);
  const end = start + SHOWN_LENGTH_MAX;
  const isCut = bytes !== undefined || end < whole.length;
  const shown = visible(whole.slice(start, end).toWellFormed().replaceAll("'", "''"));
  const quoted = `${typeof begins === "string" ? "" : "x"}'${start > 0 ? "…" : ""}${shown}${
    isCut ? "…" : ""
  }'`;
  if (!isCut) return quoted;
  const size = bytes ?? (typeof begins === "string" ? new TextEncoder().encode(begins) : begins).length;
  return `${quoted} (${formatBytes(size)})`;
}
