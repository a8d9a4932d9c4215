/** A textarea converts every line ending to LF. This module restores the original ones. */

const LINE_ENDING = /\r\n|\r|\n/g;

/**
 * Applies the original line endings to the edited text. Returns undefined if the original has mixed line
 * endings and the edit added, removed or moved lines.
 */
export function restoreLineEndings(edited: string, original: string): string | undefined {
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
