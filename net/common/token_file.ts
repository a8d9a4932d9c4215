/** The format of the file that `--token-file` names: one token per line. */

export interface TokenFile {
  readonly path: string;
  /** The tokens at startup. A node accepts all of them, and a client sends the first. */
  readonly tokens: readonly string[];
}

/** The maximum length of a secret file, in characters. If a file is longer, the path is probably wrong. */
export const SECRET_LENGTH_MAX = 4_096;

/**
 * A rotation needs only the old and the new token. The limit also keeps each line of an unrelated file from
 * becoming an admin token.
 */
const TOKENS_MAX = 2;

/**
 * Returns the tokens in a file, ignoring blank lines.
 * @throws Error if there is no token or a line is invalid. The message never contains the file's text.
 */
export function parseTokenFile(text: string): readonly string[] {
  const tokens = text.split("\n").map((line) => line.trim()).filter((line) => line !== "");
  // Reject characters that an HTTP header or a shell would alter, because such a token could never match.
  const isPrintable = tokens.every((token) => /^[\x21-\x7e]+$/.test(token));
  if (tokens.length > 0 && text.trim().length <= SECRET_LENGTH_MAX && isPrintable) {
    if (tokens.length <= TOKENS_MAX) return tokens;
    throw new Error(`it has ${tokens.length} lines, but may contain at most ${TOKENS_MAX} tokens`);
  }
  throw new Error(
    `it must contain 1 to ${SECRET_LENGTH_MAX} printable ASCII characters without spaces, with one token per line`,
  );
}
