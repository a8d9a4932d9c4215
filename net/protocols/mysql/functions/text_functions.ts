import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { AddedFunction } from "../../../../core/sql/engine.ts";
import type { SqlValue } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { foldCase, latin1Bytes } from "../values/collation.ts";
import {
  bitsOf,
  bytesOf,
  flag,
  type Functions,
  lenient,
  numberOf,
  strict,
  textOf,
  wholeOf,
} from "./arguments.ts";

const SOUNDS: Readonly<Record<string, string>> = {
  ...{ B: "1", F: "1", P: "1", V: "1", C: "2", G: "2", J: "2", K: "2", Q: "2", S: "2", X: "2", Z: "2" },
  ...{ D: "3", T: "3", L: "4", M: "5", N: "5", R: "6" },
};
const BASE64_LINE = 76;
const SHA2: Readonly<Record<number, string>> = {
  0: "sha256",
  224: "sha224",
  256: "sha256",
  384: "sha384",
  512: "sha512",
};

const ESCAPES: Readonly<Record<string, string>> = { "\0": "0", "\x1a": "Z" };

/**
 * Defines a function on strings. If the argument at `subject` is a blob, every byte counts as one character, and
 * the result is a blob too.
 * @param define `strict` or `lenient`
 */
function onStrings(
  count: Parameters<typeof lenient>[0],
  run: (values: readonly SqlValue[], isBinary: boolean) => SqlValue,
  subject = 0,
  define: typeof strict | typeof lenient = strict,
): AddedFunction {
  return define(count, "executor", (values: readonly SqlValue[]) => {
    if (!(values[subject] instanceof Uint8Array) && (subject !== ANY || !values.some(isBlob))) {
      return run(values, false);
    }
    const result = run(
      values.map((value) => typeof value === "string" || isBlob(value) ? byteLetters(value) : value),
      true,
    );
    return typeof result === "string" ? Buffer.from(result, "latin1") : result;
  });
}

/** Pass this as the `subject` of `onStrings` to return a blob if any argument is a blob. */
const ANY = -1;

function isBlob(value: SqlValue): value is Uint8Array {
  return value instanceof Uint8Array;
}

/** Returns a string with one character for each byte. */
export function byteLetters(value: NonNullable<SqlValue>): string {
  return Buffer.from(bytesOf(value)).toString("latin1");
}

export const TEXT_FUNCTIONS: Functions = {
  ascii: strict(1, "executor", ([text]) => bytesOf(text!)[0] ?? 0),
  char: lenient([1, Infinity], "executor", (codes) => textOf(bytesOfCodes(codes))),
  char_bytes: lenient([1, Infinity], "executor", bytesOfCodes),
  char_length: onStrings(1, ([text]) => lengthOf(textOf(text))),
  concat: onStrings([1, Infinity], (texts) => joined(texts, ""), ANY),
  concat_ws: onStrings(
    [2, Infinity],
    ([between, ...texts]) => {
      return between === null ? null : joined(texts.filter((text) => text !== null), textOf(between));
    },
    ANY,
    lenient,
  ),
  crc32: strict(1, "executor", ([text]) => crc32(bytesOf(text!))),
  elt: lenient(
    [2, Infinity],
    "executor",
    ([place, ...texts]) => place === null ? null : texts[wholeOf(place) - 1] ?? null,
  ),
  export_set: onStrings([3, 5], ([bits, on, off, between = ",", count = 64]) => {
    const length = wholeOf(count) < 0 ? 64 : Math.min(64, wholeOf(count));
    const set = bitsOf(bits!);
    return joined(Array.from({ length }, (_, at) => (set >> BigInt(at)) & 1n ? on! : off!), textOf(between));
  }, ANY),
  find_in_set: onStrings([2, 3], ([text, set, isExact], isBinary) => {
    const [item, items] = [text, set].map((each) =>
      isBinary || isExact ? textOf(each) : foldCase(textOf(each))
    );
    const at = items === "" || item!.includes(",") ? -1 : `,${items},`.indexOf(`,${item},`);
    return at < 0 ? 0 : items!.slice(0, at).replace(/[^,]+/g, "").length + 1;
  }, ANY),
  from_base64: strict(1, "executor", ([text]) => {
    const clean = textOf(text).replace(/\s/g, "");
    const isValid = clean.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(clean);
    return isValid ? Buffer.from(clean, "base64") : null;
  }),
  insert: onStrings(4, ([given, start, length, added], isBinary) => {
    const [text, from, count] = [textOf(given), wholeOf(start) - 1, wholeOf(length)];
    // MySQL compares the position with the length in bytes.
    if (from < 0 || from > lengthOf(text) || from >= (isBinary ? text : bytesOf(text)).length) return text;
    return sliced(text, 0, from) + textOf(added) + (count < 0 ? "" : sliced(text, from + count, Infinity));
  }),
  left: onStrings(2, ([text, count]) => sliced(textOf(text), 0, wholeOf(count))),
  locate: onStrings([2, 4], ([given, within, start = 1, isExact], isBinary) => {
    const [part, text] = [given, within].map((each) =>
      isBinary || isExact ? textOf(each) : foldCase(textOf(each))
    );
    const from = wholeOf(start) - 1;
    const found = from < 0 || from > lengthOf(text!) ? -1 : text!.indexOf(part!, offsetOf(text!, from));
    return found < 0 ? 0 : lengthOf(text!.slice(0, found)) + 1;
  }, 1),
  // JavaScript lowercases İ to two characters, and has a special form for a final Σ.
  lower: strict(
    1,
    "executor",
    ([text]) => isBlob(text!) ? text : textOf(text).replaceAll("İ", "i").replaceAll("Σ", "σ").toLowerCase(),
  ),
  lpad: onStrings(
    [2, 3],
    ([text, length, pad = " "]) => padded(textOf(text), wholeOf(length), textOf(pad), true),
  ),
  make_set: onStrings(
    [2, Infinity],
    ([bits = null, ...texts]) => {
      if (bits === null) return null;
      const set = bitsOf(bits);
      return joined(texts.filter((text, at) => text !== null && (set >> BigInt(at)) & 1n), ",");
    },
    ANY,
    lenient,
  ),
  md5: strict(1, "executor", ([text]) => createHash("md5").update(bytesOf(text!)).digest("hex")),
  ord: strict(1, "executor", ([text]) => {
    const first = isBlob(text!) ? text.subarray(0, 1) : bytesOf(sliced(textOf(text), 0, 1));
    return first.reduce((sum, byte) => sum * 256 + byte, 0);
  }),
  quote: onStrings(
    1,
    ([text]) => {
      if (text === null) return "NULL";
      // deno-lint-ignore no-control-regex
      return `'${textOf(text).replace(/[\\'\0\x1a]/g, (each) => `\\${ESCAPES[each] ?? each}`)}'`;
    },
    0,
    lenient,
  ),
  repeat: onStrings(2, ([text, count]) => repeated(textOf(text), wholeOf(count))),
  replace: onStrings(3, (values) => {
    const [text, old, by] = values.map(textOf) as [string, string, string];
    if (old === "") return text;
    let length = text.length;
    for (let at = text.indexOf(old); at >= 0; at = text.indexOf(old, at + old.length)) {
      length += by.length - old.length;
    }
    return length > LIMITS.valueBytesMax ? null : text.replaceAll(old, by.replaceAll("$", "$$$$"));
  }),
  reverse: onStrings(1, ([text]) => {
    const units = Buffer.from(textOf(text), "utf16le").reverse().swap16().toString("utf16le");
    return units.replace(/([\udc00-\udfff])([\ud800-\udbff])/g, "$2$1");
  }),
  right: onStrings(2, ([given, count]) => {
    const text = textOf(given);
    return sliced(text, Math.max(lengthOf(text) - wholeOf(count), 0), wholeOf(count));
  }),
  rpad: onStrings(
    [2, 3],
    ([text, length, pad = " "]) => padded(textOf(text), wholeOf(length), textOf(pad), false),
  ),
  sha1: strict(1, "executor", ([text]) => createHash("sha1").update(bytesOf(text!)).digest("hex")),
  sha2: strict(2, "executor", ([text, bits]) => {
    const name = SHA2[wholeOf(bits)];
    return name === undefined ? null : createHash(name).update(bytesOf(text!)).digest("hex");
  }),
  soundex: strict(1, "executor", ([text]) => soundex(textOf(text))),
  space: strict(1, "executor", ([count]) => repeated(" ", wholeOf(count))),
  substring: onStrings([2, 3], ([given, start, length = Infinity]) => {
    const [text, position] = [textOf(given), wholeOf(start)];
    const from = position > 0 ? position - 1 : lengthOf(text) + position;
    return from < 0 ? "" : sliced(text, from, wholeOf(length));
  }),
  substring_index: onStrings(
    3,
    ([text, between, count]) => delimited(textOf(text), textOf(between), wholeOf(count)),
  ),
  latin1_bytes: strict(1, "executor", ([text]) => isBlob(text!) ? text : latin1Bytes(textOf(text))),
  to_base64: strict(
    1,
    "executor",
    ([text]) =>
      Buffer.from(bytesOf(text!)).toString("base64").match(new RegExp(`.{1,${BASE64_LINE}}`, "g"))
        ?.join("\n") ?? "",
  ),
  trim: onStrings(3, ([side, part, text]) => trimmed(textOf(side), textOf(part), textOf(text)), 2),
  unhex: strict(1, "executor", ([given]) => {
    const text = textOf(given);
    return /[^\da-f]/i.test(text) ? null : Buffer.from(text.length % 2 === 0 ? text : `0${text}`, "hex");
  }),
  upper: strict(1, "executor", ([text]) => isBlob(text!) ? text : upperCase(textOf(text))),
  uuid_to_bin: strict([1, 2], "executor", ([text, swaps = 0]) => {
    const digits = uuidDigits(textOf(text));
    if (digits === undefined) throw wrongString(textOf(text), "uuid_to_bin");
    return Buffer.from(
      numberOf(swaps) === 0
        ? digits
        : digits.slice(12, 16) + digits.slice(8, 12) + digits.slice(0, 8) + digits.slice(16),
      "hex",
    );
  }),
  bin_to_uuid: strict([1, 2], "executor", ([bytes, swaps = 0]) => {
    const hex = Buffer.from(bytesOf(bytes!)).toString("hex");
    if (hex.length !== 32) throw wrongString(`0x${hex}`, "bin_to_uuid");
    const digits = numberOf(swaps) === 0
      ? hex
      : hex.slice(8, 16) + hex.slice(4, 8) + hex.slice(0, 4) + hex.slice(16);
    return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  }),
  is_uuid: strict(1, "executor", ([text]) => flag(uuidDigits(textOf(text)) !== undefined)),
};

function wrongString(text: string, name: string): MysqlFailure {
  return new MysqlFailure(
    1411,
    "HY000",
    `Incorrect string value: '${text.slice(0, 128)}' for function ${name}`,
  );
}

const SURROGATE = /[\ud800-\udbff]/;

/** Counts characters. JavaScript's `length` counts a character such as an emoji twice. */
export function lengthOf(text: string): number {
  return SURROGATE.test(text) ? text.replace(/[\ud800-\udbff]/g, "").length : text.length;
}

/** Returns the offset at which the first `count` characters end. */
export function offsetOf(text: string, count: number): number {
  if (count >= text.length || !SURROGATE.test(text)) return Math.min(count, text.length);
  let offset = 0;
  for (let left = count; left > 0 && offset < text.length; left -= 1) {
    offset += text.codePointAt(offset)! > 0xffff ? 2 : 1;
  }
  return offset;
}

function sliced(text: string, from: number, count: number): string {
  return count <= 0 ? "" : text.slice(offsetOf(text, from), offsetOf(text, from + count));
}

/** As in MySQL, a letter such as ß stays unchanged, because its uppercase form has several characters. */
function upperCase(text: string): string {
  const upper = text.toUpperCase();
  if (upper.length === text.length) return upper;
  return text.replace(/[a-z]+|[^\0-\x7f]/gu, (part) => {
    const own = part.toUpperCase();
    return own.length === part.length ? own : part;
  });
}

/** Returns null if the result would exceed the maximum value size. */
function joined(values: readonly SqlValue[], between: string): string | null {
  const texts = values.map(textOf);
  const length = texts.reduce((sum, text) => sum + text.length + between.length, -between.length);
  return length > LIMITS.valueBytesMax ? null : texts.join(between);
}

/**
 * Returns the text before occurrence number `count` of the delimiter. If `count` is negative, counts from the
 * end and returns the text after the delimiter.
 */
function delimited(text: string, delimiter: string, count: number): string {
  if (delimiter === "" || count === 0) return "";
  const step = delimiter.length;
  let left = count;
  // Like MySQL, always search from the start. The direction matters if delimiters overlap.
  if (count < 0) {
    for (let at = text.indexOf(delimiter); at >= 0; at = text.indexOf(delimiter, at + step)) left += 1;
    left += 1;
  }
  if (left <= 0) return text;
  let at = text.indexOf(delimiter);
  for (; left > 1 && at >= 0; left -= 1) at = text.indexOf(delimiter, at + step);
  return at < 0 ? text : count > 0 ? text.slice(0, at) : text.slice(at + step);
}

function uuidDigits(text: string): string | undefined {
  const isValid =
    /^(?:\{[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\}|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[\da-f]{32})$/i
      .test(text);
  return isValid ? text.replace(/[{}-]/g, "") : undefined;
}

/** Implements CHAR() by concatenating the big-endian bytes of each number. */
function bytesOfCodes(codes: readonly SqlValue[]): Uint8Array {
  const bytes = codes.filter((code) => code !== null).flatMap((code) => {
    const hex = (wholeOf(code) >>> 0).toString(16);
    return [...Buffer.from(hex.padStart(hex.length + hex.length % 2, "0"), "hex")];
  });
  return Buffer.from(bytes);
}

/** Returns null if the result would exceed the maximum value size. */
function repeated(text: string, count: number): string | null {
  if (count <= 0 || text === "") return "";
  return text.length * count > LIMITS.valueBytesMax ? null : text.repeat(count);
}

function padded(text: string, length: number, pad: string, isLeft: boolean): string | null {
  if (length < 0 || length > LIMITS.valueBytesMax) return null;
  const missing = length - lengthOf(text);
  if (missing <= 0) return sliced(text, 0, length);
  if (pad === "") return "";
  const added = sliced(pad.repeat(Math.ceil(missing / lengthOf(pad))), 0, missing);
  return isLeft ? added + text : text + added;
}

function trimmed(side: string, part: string, text: string): string {
  let [start, end] = [0, text.length];
  if (part === "") return text;
  if (side !== "RTRIM") { while (text.startsWith(part, start)) start += part.length; }
  if (side !== "LTRIM") {
    while (end - part.length >= start && text.endsWith(part, end)) end -= part.length;
  }
  return text.slice(start, end);
}

function soundex(text: string): string {
  const letters = upperCase(text).replace(/\P{L}+/gu, "");
  let result = sliced(letters, 0, 1);
  let last = SOUNDS[result];
  for (const letter of letters.slice(result.length)) {
    const code = SOUNDS[letter];
    // Standard Soundex merges equal codes that are separated only by H or W. MySQL also merges codes that are
    // separated by vowels.
    if (code === undefined) continue;
    if (code !== last) result += code;
    last = code;
  }
  return result === "" ? "" : result.padEnd(4, "0");
}
