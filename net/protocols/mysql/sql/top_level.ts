/**
 * Scans the top level of SQLite SQL, outside strings and parentheses. These functions run on the thread that
 * sends heartbeats, so they must take linear time.
 */

/** Splits the text at top-level commas. */
export function splitList(text: string): string[] {
  const parts = [""];
  let depth = 0;
  for (const [chunk] of text.matchAll(/'[^']*'|`[^`]*`|[(),]|[^'`(),]+/g)) {
    if (chunk === "(") depth += 1;
    else if (chunk === ")") depth -= 1;
    if (chunk === "," && depth === 0) parts.push("");
    else parts[parts.length - 1] += chunk;
  }
  return parts.map((part) => part.trim());
}

/** Returns the offset of an uppercase keyword at the top level, or -1 if it is absent. */
export function positionOf(word: string, text: string): number {
  return positionOfAny(new Set([word]), text) ?? -1;
}

/** Returns the offset of the first top-level occurrence of any of the keywords. */
export function positionOfAny(words: ReadonlySet<string>, text: string): number | undefined {
  let depth = 0;
  for (const { 0: chunk, index } of text.matchAll(/'[^']*'|`[^`]*`|[()]|\b[A-Z]+\b/gi)) {
    if (chunk === "(") depth += 1;
    else if (chunk === ")") depth -= 1;
    else if (depth === 0 && words.has(chunk.toUpperCase())) return index;
  }
  return undefined;
}
