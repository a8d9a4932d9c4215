/** Formats text for a terminal: measures widths, aligns columns and escapes control characters. */

/** Table cells are truncated at this width, even if the terminal width is unknown. */
export const CELL_WIDTH_MAX = 200;
/** Columns are never shrunk below this width to fit the terminal. */
const CELL_WIDTH_MIN = 8;

/** Created lazily, because creating it takes 20 ms and every executor loads this file. */
let segmenter: Intl.Segmenter | undefined;
const WIDE =
  /[\u1100-\u115f\u2e80-\u303e\u3041-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6]|\p{Extended_Pictographic}/u;
const CONTROL = /\p{Cc}/gu;
const PLAIN = /^[\u0020-\u007e]*$/;

/** Splits text into user-perceived characters (grapheme clusters). */
function segmentsOf(text: string): Intl.Segments {
  segmenter ??= new Intl.Segmenter();
  return segmenter.segment(text);
}

/** Returns the number of terminal columns that the text occupies. */
export function displayWidth(text: string): number {
  if (PLAIN.test(text)) return text.length;
  let width = 0;
  for (const { segment } of segmentsOf(text)) width += WIDE.test(segment) ? 2 : 1;
  return width;
}

function toSign(control: string): string {
  const code = control.charCodeAt(0);
  return code < 0x20 ? String.fromCharCode(0x2400 + code) : code === 0x7f ? "\u2421" : "\ufffd";
}

/** Replaces control characters with visible symbols, so that data cannot move the cursor or change colors. */
export function visible(text: string): string {
  return text.replace(CONTROL, toSign);
}

/** Like `visible`, but keeps line feeds and tabs. */
export function visibleLines(text: string): string {
  return text.replace(CONTROL, (control) => control === "\n" || control === "\t" ? control : toSign(control));
}

function cut(text: string, width: number): string {
  if (displayWidth(text) <= width) return text;
  let result = "";
  let used = 0;
  for (const { segment } of segmentsOf(text)) {
    const segmentWidth = displayWidth(segment);
    if (used + segmentWidth > width - 1) break;
    result += segment;
    used += segmentWidth;
  }
  return `${result}…`;
}

export function pad(text: string, width: number, right: boolean): string {
  const space = " ".repeat(Math.max(0, width - displayWidth(text)));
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
    (rows[0] ?? []).map((_, i) =>
      rows.reduce((width, row) => Math.max(width, displayWidth(row[i] ?? "")), 1)
    ),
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

/** Formats a size, such as `512 B` or `1.5 MiB`. */
export function formatBytes(bytes: number): string {
  const units = ["KiB", "MiB", "GiB", "TiB"];
  if (bytes < 1024) return `${bytes} B`;
  let value = bytes;
  let unit = -1;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${value.toFixed(1)} ${units[unit]}`;
}
