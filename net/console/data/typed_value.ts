/** Converts the text of a form field to the value to store. */
import type { SqlParameter, SqlValue } from "../../client/mod.ts";
import type { InputWarning } from "../grid/cell.ts";
import { findMismatch } from "./column_fit.ts";
import type { Editor } from "./editors/editor_kind.ts";
import { isJsonDocument, jsonError } from "./editors/json_text.ts";
import { isLossyText } from "./row_edit.ts";
import { parseNumber } from "./row_filter.ts";
import { affinityOf, type TableColumn } from "./table_schema.ts";

const LINE_ENDING = /\r\n|\r|\n/g;

interface FieldContext {
  readonly isStrict: boolean;
  /** The value being replaced; null in a new row. */
  readonly before: SqlValue;
  readonly editor?: Editor | undefined;
}

/** Whether an empty field means the empty string rather than NULL. */
export function holdsText({ type }: Pick<TableColumn, "type">, { isStrict, before }: FieldContext): boolean {
  const affinity = affinityOf(type, isStrict);
  return affinity === "text" || /^string/i.test(type) || (affinity === "none" && typeof before === "string");
}

/**
 * Converts user input to the value to store. For most columns, the text is passed unchanged and SQLite
 * converts it. If a column has no affinity, SQLite does no conversion, so this function parses numbers and
 * blobs itself. If the previous value was text, the input stays text.
 */
export function fromTypedText(
  text: string,
  column: Pick<TableColumn, "type">,
  context: FieldContext,
): SqlParameter {
  const { isStrict, before } = context;
  if (!holdsText(column, context)) {
    if (text.trim() === "") return null;
    // The grid displays infinite numbers as `Infinity`, so accept that spelling.
    if (/^-?Infinity$/.test(text) && typeof before === "number") return { real: Number(text) };
  }
  const affinity = affinityOf(column.type, isStrict);
  const hex = /^x'((?:[0-9a-f]{2})*)'$/i.exec(text.trim())?.[1];
  const takesBlob = before instanceof Uint8Array || (affinity === "none" && typeof before !== "string");
  if (hex !== undefined && takesBlob) return Uint8Array.fromHex(hex);
  if (typeof before === "string") return restoreLineEndings(text, before) ?? text;
  return affinity === "none" ? parseNumber(text) ?? text : text;
}

/** The maximum length of the input that is quoted in a warning. */
const QUOTED_MAX = 40;

/**
 * Returns a warning that the user must confirm before the text is stored, or undefined if it can be stored as
 * typed.
 */
export function checkTypedText(
  text: string,
  column: Pick<TableColumn, "name" | "type">,
  context: FieldContext,
): InputWarning | undefined {
  if (context.editor?.kind === "boolean" && context.editor.pair.includes(text)) return undefined;
  const value = fromTypedText(text, column, context);
  const isInfinity = typeof value === "object" && /^-?Infinity$/.test(text);
  if (value === null || value instanceof Uint8Array || isInfinity) return undefined;
  const mismatch = findMismatch(text, column.type, context);
  const warnings = lossesOf(text, context.before, mismatch !== undefined);
  if (mismatch !== undefined) {
    const { expected, storedAs, hint } = mismatch;
    const quoted = text.length > QUOTED_MAX ? `${text.slice(0, QUOTED_MAX)}…` : text;
    const problem = `“${quoted}” is not ${expected}.`;
    const name = `${column.name}${column.type === "" ? "" : ` (${column.type})`}`;
    // Even in a STRICT table, a REAL column accepts a number that it must round, and an ANY column accepts
    // every value.
    const isAccepted = /^any$/i.test(column.type) || (/^real$/i.test(column.type) && storedAs !== "text");
    if (context.isStrict && !isAccepted) {
      return { text: `${problem} A STRICT table cannot store it in ${name}. ${hint}`, canOverride: false };
    }
    warnings.unshift(`${problem} Column ${name} would store it as ${storedAs}. ${hint}`);
  }
  return warnings.length === 0 ? undefined : { text: warnings.join(" "), canOverride: true };
}

/** Describes what the old value would lose if it were edited in a text field. */
function lossesOf(text: string, before: SqlValue, hasMismatch: boolean): string[] {
  if (typeof before !== "string") return [];
  const losses: string[] = [];
  if (restoreLineEndings(text, before) === undefined) {
    losses.push("The stored text mixes different line endings. Saving converts all of them to LF.");
  }
  if (isJsonDocument(before) && jsonError(text) !== undefined && !hasMismatch) {
    losses.push("The stored text is valid JSON, but the new text is not.");
  }
  if (isLossyText(before) && isLossyText(text)) {
    losses.push("Each \ufffd may stand for bytes that are not valid Unicode. Saving discards those bytes.");
  }
  return losses;
}

/**
 * Applies the original line endings to the edited text, because a textarea converts them all to LF. Returns
 * undefined if the original has mixed line endings and the edit added, removed or moved lines.
 */
function restoreLineEndings(edited: string, original: string): string | undefined {
  const endings = original.match(LINE_ENDING) ?? [];
  const lines = edited.split(LINE_ENDING);
  if (lines.length === 1 || new Set(endings).size <= 1) return lines.join(endings[0] ?? "\n");
  const originalLines = original.split(LINE_ENDING);
  const known = new Set(originalLines);
  const hasMoved = lines.some((line, i) => line !== originalLines[i] && known.has(line));
  if (lines.length !== originalLines.length || hasMoved) return undefined;
  const restored = lines.map((line, i) => line + (endings[i] ?? "")).join("");
  // Check that no line was lost. If the edit emptied a line between a CR and an LF, those characters now form
  // a single CRLF.
  return restored.split(LINE_ENDING).length === lines.length ? restored : undefined;
}
