/** Interprets CSV cells for a column of an existing table. */
import { DATES, INTEGERS, NUMBERS, SHAPE, shapeOf, SQLITE_NUMBER } from "./cell_shape.ts";
import { type ColumnProfile, cut } from "./column_types.ts";
import type { Place, TargetKind } from "./tabular_types.ts";
import { convertsNothing } from "./target_table.ts";
import { formatReal } from "../common/value_text.ts";

/** The boolean literals that PostgreSQL accepts. */
const BOOLEANS: ReadonlyMap<string, 0 | 1> = new Map([
  ...["true", "t", "yes", "y", "on"].map((word) => [word, 1] as const),
  ...["false", "f", "no", "n", "off"].map((word) => [word, 0] as const),
]);

export const booleanOf = (cell: string): 0 | 1 | undefined => BOOLEANS.get(cell.trim().toLowerCase());

/** Returns the hex digits of `x'00ff'` or PostgreSQL's `\x00ff`, or undefined for other text. */
export function blobDigits(cell: string): string | undefined {
  const [, sqlite, postgres] = /^(?:x'([0-9a-f]*)'|\\x([0-9a-f]*))$/i.exec(cell) ?? [];
  const digits = sqlite ?? postgres;
  return digits !== undefined && digits.length % 2 === 0 ? digits : undefined;
}

/** Classifies a cell. Returns `other` if its class depends on the rest of the column. */
export function classifyCell(
  cell: string,
  kind: TargetKind,
  isQuoted: boolean,
): "text" | "blob" | "boolean" | "other" {
  if (kind === "text" || (isQuoted && convertsNothing(kind))) return "text";
  if (blobDigits(cell) !== undefined && (kind === "blob" || !cell.startsWith("\\"))) return "blob";
  return kind === "boolean" && booleanOf(cell) !== undefined ? "boolean" : "other";
}

/** Whether unquoted text could be mistaken for a number or a blob in a column of this kind. */
export function looksTyped(text: string, kind: TargetKind): boolean {
  const trimmed = text.trim();
  return trimmed === "" || classifyCell(text, kind, false) !== "other" ||
    (shapeOf(trimmed) & NUMBERS) !== 0 ||
    SQLITE_NUMBER.test(trimmed);
}

const isPlainReal = (text: string): boolean =>
  text === formatReal(Number(text)) || text === String(Number(text));

/**
 * Classifies the cells destined for one column of an existing table. Only cells that could be numbers or
 * dates are added to the column's profile.
 */
export class TargetCells {
  /**
   * The first cell of each class. A `coerced` cell is text that SQLite would convert to a number, such as
   * `0049`. A `respelled` cell is a number that would look different once stored, such as `1.10`. Cells count
   * as `respelled` only in columns that are not meant for numbers. A `formatted` cell is a number or date that
   * SQLite would not convert, such as `1,234.5`.
   */
  readonly first: Partial<
    Record<"text" | "blob" | "boolean" | "coerced" | "respelled" | "formatted", Place>
  > = {};
  /** The number of cells that are not stored as NULL. */
  count = 0;
  readonly #kind: TargetKind;
  readonly #profile: ColumnProfile;

  constructor(kind: TargetKind, profile: ColumnProfile) {
    this.#kind = kind;
    this.#profile = profile;
  }

  add(cell: string, line: number, isQuoted: boolean): void {
    const kind = this.#kind;
    const found = classifyCell(cell, kind, isQuoted);
    const text = cell.trim();
    if (found === "other" && text === "") return;
    this.count++;
    if (kind === "text") return this.#profile.add(cell, line);
    if (found !== "other") return this.#remember(found, cell, line);
    const shape = kind === "date" ? shapeOf(text) & ~SHAPE.version : shapeOf(text);
    const isCoerced = !(shape & (INTEGERS | SHAPE.point | SHAPE.pointOrGroup)) && SQLITE_NUMBER.test(text);
    if (isCoerced) this.#remember("coerced", cell, line);
    const mayBeRespelled = (kind === "numeric" || convertsNothing(kind)) && shape & NUMBERS &&
      !/^-?\d+$/.test(text);
    if (mayBeRespelled && shape !== SHAPE.infinity && !isPlainReal(text)) {
      this.#remember("respelled", cell, line);
    }
    if (isCoerced || shape & NUMBERS || (kind === "date" && shape & DATES)) {
      this.#profile.add(cell, line, shape);
      if (this.first.formatted === undefined && !SQLITE_NUMBER.test(text)) {
        this.#remember("formatted", cell, line);
      }
    } else this.#remember("text", cell, line);
  }

  #remember(found: keyof TargetCells["first"], cell: string, line: number): void {
    this.first[found] ??= { line, value: cut(cell) };
  }
}
