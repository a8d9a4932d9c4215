/** The number of characters shown, which is enough to recognize a statement. */
const SHOWN_LENGTH_MAX = 200;
/**
 * The number of characters scanned. It exceeds the number shown because the SQL may start with a long value
 * or comment.
 */
const READ_LENGTH_MAX = 4_000;

/**
 * Matches comments and literals. Parameters, quoted names and words are matched too, so that their digits and
 * quotes are not mistaken for literals.
 */
const PARTS = new RegExp(
  [
    String.raw`(?:--[^\n]*|/\*[^]*?(?:\*/|$)|\s)+`,
    String.raw`([xX]?'[^']*(?:''[^']*)*(?:'|$)|\.?\d[\w.]*)`,
    String
      .raw`([?:@$#]\w+|"[^"]*(?:"|$)|${"`"}[^${"`"}]*(?:${"`"}|$)|\[[^\]]*(?:\]|$)|[\p{L}_][\p{L}\p{N}_$]*)`,
  ].join("|"),
  "gu",
);

/**
 * Returns the start of a statement, to be shown to administrators and in logs. Literals are replaced with `?`
 * because they may be sensitive.
 */
export function textWithoutValues(sql: string): string {
  const read = sql.slice(0, READ_LENGTH_MAX);
  let text = "";
  let at = 0;
  for (const { index, 0: part, 1: value, 2: other } of read.matchAll(PARTS)) {
    text += read.slice(at, index) + (other ?? (value === undefined ? " " : "?"));
    at = index + part.length;
    if (text.length > SHOWN_LENGTH_MAX) break;
  }
  text = (text + read.slice(at, at + SHOWN_LENGTH_MAX)).trim();
  const isWhole = sql.length <= READ_LENGTH_MAX && text.length <= SHOWN_LENGTH_MAX;
  return isWhole ? text : `${text.slice(0, SHOWN_LENGTH_MAX)}…`;
}
