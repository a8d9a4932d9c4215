/** Points at the part of a statement that an error of SQLite speaks of. Pure. */
import { errorPlace } from "../../common/error_position.ts";
import { displayWidth, visible } from "../../common/table_format.ts";

/** Characters of the line that are shown around the place. */
const LINE_WIDTH_MAX = 100;

/**
 * Two lines: the line of the statement and a caret below the place. Undefined where it is not
 * known.
 *
 * @param offsetBytes place in the UTF-8 text of the statement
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
  return `  ${lead}${shown}\n  ${" ".repeat(displayWidth(lead + before))}^`;
}
