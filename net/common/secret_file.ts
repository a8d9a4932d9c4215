/** The rules that all files of tokens, secrets and keys share. */
import type { EventSink } from "../../core/base/ports.ts";

/** A shorter secret could be guessed, and is often a label that was not meant as a secret. */
export const STRONG_LENGTH_MIN = 16;

/** Generates a token or a cluster secret, like `openssl rand -hex 32`. */
export function randomSecret(): string {
  return crypto.getRandomValues(new Uint8Array(32)).toHex();
}

/** Returns the non-blank lines, without surrounding whitespace or a byte order mark. */
export function linesOf(text: string): string[] {
  return text.split(/[\r\n]/).map((line) => line.trim()).filter((line) => line !== "");
}

export function isComment(line: string): boolean {
  return line.startsWith("#");
}

/** Whether a file has only one word. That word is the secret even if it starts with `#`, as a password can. */
export function isSingleWord(text: string): boolean {
  return /^\S+$/.test(text.trim());
}

/** Removes everything from a word that starts with `#` to the end of its line, unless it is the only word. */
export function withoutComments(text: string): string {
  if (isSingleWord(text)) return text.trim();
  return linesOf(text.replace(/(?<!\S)#[^\r\n]*/g, "")).join("\n");
}

/** Logs a warning for each secret that is short or looks like a comment. The warning omits the secret. */
export function warnAboutWeakSecrets(kind: string, secrets: readonly string[], events: EventSink): void {
  for (const [index, secret] of secrets.entries()) {
    if (!isComment(secret) && secret.length >= STRONG_LENGTH_MIN) continue;
    const problem = isComment(secret)
      ? 'starts with "#", so it is read as a comment at startup if its file has another line'
      : `has fewer than ${STRONG_LENGTH_MIN} characters`;
    events.event("secret_weak", {
      reason: `${kind} ${index + 1} ${problem}`,
      advice: 'replace it with the output of "openssl rand -hex 32"',
    });
  }
}

/** The TLS library skips a PEM block that follows a byte order mark. Concatenated files can have several. */
export function withoutByteOrderMarks(pem: string): string {
  return pem.replaceAll("\ufeff", "");
}
