/**
 * Shrinks a bundle. Every process keeps two copies of its source text, and V8's copy doubles in size if a single
 * character is outside Latin-1.
 */
import { parse, type Token, tokTypes } from "acorn";

/** The bundler's comment above each module, such as `// core/raft/raft.ts`, and license notices. */
const KEPT_COMMENT = /^\/\/ \S+\.(?:[cm]?js|tsx?|json)$|^\/\*!|@license/;
/** Pairs of characters that could merge two tokens, or start a comment. */
const NEEDS_SPACE = /^(?:[\w$][\w$\\#]|\d\.|\+\+|--|\/[\w$\\/*]|<!|->)$/;
const LINE_BREAK = /[\n\r\u2028\u2029]/;
const NOT_ASCII = /(\\*)([^\0-\x7f])/g;

/**
 * Returns an equivalent module in ASCII, without comments and spaces. Names, line breaks and the comment that names
 * each source file remain, so that a stack trace still identifies a statement in that file.
 */
export function compact(source: string): string {
  const parts: string[] = [];
  let [end, last] = [0, ""];
  const add = (piece: Pick<Token, "start" | "end">, text: string): void => {
    const gap = source.slice(end, piece.start);
    if (LINE_BREAK.test(gap)) parts.push("\n");
    else if (gap !== "" && NEEDS_SPACE.test(last + text.charAt(0))) parts.push(" ");
    parts.push(text);
    [end, last] = [piece.end, text.slice(-1)];
  };
  const onComment = (_isBlock: boolean, _text: string, start: number, end: number): void => {
    const text = source.slice(start, end);
    if (KEPT_COMMENT.test(text)) add({ start, end }, inAscii(text));
  };
  const onToken = (token: Token): void => {
    if (token.type !== tokTypes.eof) add(token, inAscii(source.slice(token.start, token.end), token));
  };
  // Only the parser can always distinguish a regular expression from a division.
  parse(source, { ecmaVersion: "latest", sourceType: "module", onComment, onToken });
  return parts.join("");
}

function inAscii(text: string, token?: Token): string {
  if (!/[^\0-\x7f]/.test(text)) return text;
  // The bundler escapes all other templates. A tag such as `String.raw` would see the escape instead of its character.
  if (token?.type === tokTypes.template) {
    throw new Error(
      `Cannot convert the tagged template \`${text}\` to ASCII; write the character as \${"…"}`,
    );
  }
  // An odd backslash only quoted the character.
  return text.replace(
    NOT_ASCII,
    (_, backslashes: string, unit: string) => backslashes.slice(backslashes.length % 2) + escapeOf(unit),
  );
}

function escapeOf(unit: string): string {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
