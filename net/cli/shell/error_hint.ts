/** Draws a caret under the part of a statement that a SQLite error refers to. */
import { errorPlace } from "../../common/error_position.ts";
import stringWidth from "string-width";
import { visible } from "../../common/visible_text.ts";

/** The maximum number of characters shown around the error position. */
const LINE_WIDTH_MAX = 100;

/**
 * Returns the line of the statement that contains the error, with a caret below the error. Returns undefined
 * if the position is unknown.
 * @param offsetBytes the error's offset in the statement's UTF-8 encoding
 */
export function caretHint(sql: string, message: string, offsetBytes?: number): string | undefined {
  const at = errorPlace(sql, message, offsetBytes);
  return at === undefined ? undefined : drawCaret(sql, at);
}

function drawCaret(sql: string, at: number): string {
  const lineStart = sql.lastIndexOf("\n", at - 1) + 1;
  const lineEnd = sql.indexOf("\n", at);
  const line = sql.slice(lineStart, lineEnd < 0 ? sql.length : lineEnd);
  const start = Math.max(0, at - lineStart - LINE_WIDTH_MAX / 2);
  const before = visible(line.slice(start, at - lineStart));
  const shown = visible(line.slice(start, start + LINE_WIDTH_MAX));
  const lead = start > 0 ? "…" : "";
  return `  ${lead}${shown}\n  ${" ".repeat(stringWidth(lead + before))}^`;
}
