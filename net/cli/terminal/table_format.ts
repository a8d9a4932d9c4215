/**
 * Aligns tables for a terminal. Command files import this file dynamically, because loading its Unicode tables
 * would delay the start of every node.
 */
import stringWidth from "string-width";

/** Table cells are truncated at this width, even if the terminal width is unknown. */
export const CELL_WIDTH_MAX = 200;
/** Columns are never shrunk below this width to fit the terminal. */
const CELL_WIDTH_MIN = 8;

const SEGMENTER = new Intl.Segmenter();

function cut(text: string, width: number): string {
  if (stringWidth(text) <= width) return text;
  let result = "";
  let used = 0;
  for (const { segment } of SEGMENTER.segment(text)) {
    const segmentWidth = stringWidth(segment);
    if (used + segmentWidth > width - 1) break;
    result += segment;
    used += segmentWidth;
  }
  return `${result}…`;
}

export function pad(text: string, width: number, right: boolean): string {
  const space = " ".repeat(Math.max(0, width - stringWidth(text)));
  return right ? space + text : text + space;
}

/** Shrinks the widest columns until the table fits. */
function fitWidths(widths: readonly number[], columns: number | undefined): number[] {
  const fitted = widths.map((width) => Math.min(width, CELL_WIDTH_MAX));
  if (columns === undefined) return fitted;
  const capacity = Math.max(columns - 2 * (fitted.length - 1), fitted.length);
  for (let excess = sum(fitted) - capacity; excess > 0; excess = sum(fitted) - capacity) {
    const widest = fitted.reduce((a, b) => Math.max(a, b), 0);
    const next = fitted.filter((width) => width < widest).reduce((a, b) => Math.max(a, b), CELL_WIDTH_MIN);
    const count = fitted.filter((width) => width === widest).length;
    if (widest <= CELL_WIDTH_MIN) break;
    const step = Math.min(widest - next, Math.max(1, Math.floor(excess / count)));
    for (let i = 0; i < fitted.length; i++) {
      if (fitted[i] === widest) fitted[i] = widest - step;
    }
  }
  return fitted;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

/**
 * Pads or truncates cells to their column's width. `right` specifies which columns are right-aligned. A
 * nonzero entry in `fixed` sets a column's width explicitly. If the entry is negative, the column is also
 * right-aligned.
 */
export function alignCells(
  rows: readonly (readonly string[])[],
  right: readonly boolean[],
  columns: number | undefined,
  fixed: readonly number[] = [],
): { readonly cells: readonly (readonly string[])[]; readonly widths: readonly number[] } {
  const fitted = fitWidths(
    (rows[0] ?? []).map((_, i) => rows.reduce((width, row) => Math.max(width, stringWidth(row[i] ?? "")), 1)),
    columns,
  );
  const widths = fitted.map((width, i) => Math.abs(fixed[i] ?? 0) || width);
  const isRight = (i: number) => fixed[i] ? (fixed[i] as number) < 0 : right[i] ?? false;
  const cells = rows.map((row) => widths.map((width, i) => pad(cut(row[i] ?? "", width), width, isRight(i))));
  return { cells, widths };
}

/** Formats rows as a table with aligned columns. See `alignCells` for the options. */
export function alignTable(
  header: readonly string[] | undefined,
  rows: readonly (readonly string[])[],
  right: readonly boolean[],
  columns: number | undefined,
  fixed: readonly number[] = [],
): string {
  const { cells, widths } = alignCells(
    header === undefined ? rows : [header, ...rows],
    right,
    columns,
    fixed,
  );
  const lines = cells.map((row) => row.join("  ").trimEnd());
  if (header !== undefined) lines.splice(1, 0, widths.map((width) => "-".repeat(width)).join("  "));
  return lines.map((line) => `${line}\n`).join("");
}
