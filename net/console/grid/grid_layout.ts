/** Computes the grid's layout. Rows have a fixed height, and columns are sized to their contents. */
import { type Cell, toCellText } from "./cell.ts";

export const ROW_HEIGHT = 29;
const PADDING = 22;
/** Factors that scale the measured text width, for bold column names and for the smaller notes below them. */
const BOLD = 1.12;
const SMALL = 0.8;
/** The width of the sort arrow. */
const SIGN_WIDTH = 18;
/** A safety margin, because the string with the most characters is not always the widest. */
const SPARE = 1.06;
const WIDTH_MIN = 40;
const WIDTH_MAX = 340;
/** The number of rows sampled to size a column. */
const ROWS_MEASURED = 100;
/** Extra rows rendered above and below the viewport, so that scrolling a little shows no gap. */
const ROWS_AROUND = 12;

export interface Visible {
  readonly first: number;
  /** The exclusive end index. */
  readonly end: number;
}

/** Returns the range of rows to render. */
export function visibleRows(scrollTop: number, height: number, count: number): Visible {
  const first = Math.max(0, Math.floor(scrollTop / ROW_HEIGHT) - ROWS_AROUND);
  const end = Math.min(count, Math.ceil((scrollTop + height) / ROW_HEIGHT) + ROWS_AROUND);
  return { first: Math.min(first, end), end };
}

/** @param widthOf measures text in the cell font, in pixels */
export function columnWidths(
  columns: readonly { readonly name: string; readonly note?: string }[],
  rows: readonly (readonly Cell[])[],
  widthOf: (text: string) => number,
): number[] {
  return columns.map(({ name, note = "" }, column) => {
    let longest = "";
    for (const row of rows.slice(0, ROWS_MEASURED)) {
      const { text } = toCellText(row[column] ?? null);
      if (text.length > longest.length) longest = text;
    }
    const head = Math.max(widthOf(name) * BOLD + SIGN_WIDTH, widthOf(note) * SMALL);
    return Math.round(Math.min(WIDTH_MAX, Math.max(WIDTH_MIN, head, widthOf(longest) * SPARE) + PADDING));
  });
}

export interface GridPlace {
  /** The row index, or -1 for the header. */
  readonly row: number;
  readonly column: number;
}

interface GridSize {
  readonly rows: number;
  readonly columns: number;
  /** The number of rows that PageUp and PageDown move by. */
  readonly pageRows: number;
}

/** Returns the cell that a key moves to, or undefined if it is not a navigation key. */
export function moveBy(
  { key, isControl }: { readonly key: string; readonly isControl: boolean },
  { row, column }: GridPlace,
  { rows, columns, pageRows }: GridSize,
): GridPlace | undefined {
  const to = (row: number, column: number): GridPlace => ({
    row: Math.min(rows - 1, Math.max(-1, row)),
    column: Math.min(columns - 1, Math.max(0, column)),
  });
  switch (key) {
    case "ArrowUp":
      return to(isControl ? 0 : row - 1, column);
    case "ArrowDown":
      return to(isControl ? rows - 1 : row + 1, column);
    case "ArrowLeft":
      return to(row, isControl ? 0 : column - 1);
    case "ArrowRight":
      return to(row, isControl ? columns - 1 : column + 1);
    case "PageUp":
      return to(Math.max(0, row - pageRows), column);
    case "PageDown":
      return to(row + pageRows, column);
    case "Home":
      return to(isControl ? 0 : row, 0);
    case "End":
      return to(isControl ? rows - 1 : row, columns - 1);
    default:
      return undefined;
  }
}
