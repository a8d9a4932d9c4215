import { TOKEN, TRUNCATED, valueAliasTest } from "./statistics/normalized_text.ts";

/** The number of characters shown, which is enough to recognize a statement. */
const SHOWN_LENGTH_MAX = 200;
/**
 * The number of characters scanned. It exceeds the number shown because the SQL may start with a long value
 * or comment.
 */
const READ_LENGTH_MAX = 4_000;
/** Distinguishes strings, blobs and numbers from parameters and booleans. */
const LITERAL = /^[x'.\d]/i;

/**
 * Returns the start of a statement, to be shown to administrators and in logs. Literals are replaced with `?`
 * because they may be sensitive. Unlike `normalizedText`, it keeps parameter names and list lengths.
 */
export function textWithoutValues(sql: string): string {
  const read = sql.slice(0, READ_LENGTH_MAX);
  const namesValue = valueAliasTest(read);
  let [text, at] = ["", 0];
  while (at < read.length && text.length <= SHOWN_LENGTH_MAX) {
    TOKEN.lastIndex = at;
    const { 0: token, 1: blank, 2: value = "" } = TOKEN.exec(read)!;
    at += token.length;
    if (blank !== undefined) text &&= `${text} `;
    else text += LITERAL.test(value) ? "?" : namesValue(token, text) ? '"?"' : token;
    // After a wrongly escaped quote, as in 'it's' or 'it\'s', the rest of the string would appear as SQL.
    if (value.endsWith("'") && (/\p{L}/u.test(read[at] ?? "") || /\w\\'$/.test(value))) break;
  }
  text = text.trimEnd();
  return at === sql.length && text.length <= SHOWN_LENGTH_MAX
    ? text
    : text.slice(0, SHOWN_LENGTH_MAX) + TRUNCATED;
}
