/** Handles the character sets other than UTF-8, although SQLite holds all text as UTF-8. */
import { unsupported } from "../../failure.ts";
import { LATIN1_SYMBOLS } from "../../values/collation.ts";
import { BINARY } from "../../values/types.ts";
import { quoted, toBinary } from "../literals.ts";
import { guarded, inexact, rejecting } from "./guards.ts";
import { hasPortableUnicode } from "./portable_spellings.ts";
import { added, type Context, operand, type Value } from "./value.ts";

/** Converts the argument of a function that reads a string's bytes. */
export function inOwnBytes(context: Context, value: Value): Value {
  const { type } = value;
  if (type.kind !== "text" || type.order !== "latin1" || type.isAscii === true) return value;
  if (context.isPortable) {
    return guarded(
      context,
      value,
      hasPortableUnicode(value.sql),
      inexact("Reading the bytes of non-ASCII latin1 text"),
    );
  }
  return added(BINARY, "latin1_bytes", value);
}

/**
 * Rejects the strings that MySQL would change when it converts them to a character set.
 * @param charset the uppercase name
 * @param isDecoded whether the string was binary, so that MySQL reads its bytes in that character set
 */
export function inCharset(context: Context, string: Value, charset: string, isDecoded: boolean): Value {
  const isWide = /^(?:UTF16|UTF32|UCS2)/.test(charset);
  if (/^(?:UTF8|DEFAULT$)/.test(charset) || (isWide && !isDecoded) || context.isStored) return string;
  const failure = unsupported(`Converting this string to ${charset.toLowerCase()} (use utf8mb4)`);
  if (isWide) throw failure;
  if (string.type.kind === "text" && string.type.isAscii === true) return string;
  const kept = charset === "LATIN1" && !isDecoded ? `\x01-\xff${LATIN1_SYMBOLS}` : "\x01-\x7f";
  return rejecting(context, string, `${operand(string)} GLOB ${quoted(toBinary(`*[^${kept}]*`))}`, failure);
}
