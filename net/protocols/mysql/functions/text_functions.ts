import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { crc32 } from "node:zlib";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { SqlValue } from "../../../../core/sql/values.ts";
import { bytesOf, flag, type Functions, lenient, numberOf, strict, textOf, wholeOf } from "./arguments.ts";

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

export const TEXT_FUNCTIONS: Functions = {
  ascii: strict(1, ([text]) => bytesOf(text!)[0] ?? 0),
  char: lenient([1, Infinity], (codes) => characters(codes)),
  crc32: strict(1, ([text]) => crc32(bytesOf(text!))),
  elt: lenient(
    [2, Infinity],
    ([place, ...texts]) => place === null ? null : texts[wholeOf(place) - 1] ?? null,
  ),
  export_set: strict([3, 5], ([bits, on, off, between = ",", count = 64]) => {
    const set = BigInt.asUintN(64, BigInt(wholeOf(bits)));
    const length = Math.max(0, Math.min(64, wholeOf(count)));
    return Array.from({ length }, (_, at) => textOf((set >> BigInt(at)) & 1n ? on : off))
      .join(textOf(between));
  }),
  find_in_set: strict(
    2,
    ([text, set]) =>
      textOf(set) === "" ? 0 : folded(textOf(set)).split(",").indexOf(folded(textOf(text))) + 1,
  ),
  from_base64: strict(1, ([text]) => {
    const clean = textOf(text).replace(/\s/g, "");
    const isValid = clean.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(clean);
    return isValid ? Buffer.from(clean, "base64") : null;
  }),
  insert: strict(4, ([text, start, length, added]) => {
    const [letters, from, count] = [[...textOf(text)], wholeOf(start) - 1, wholeOf(length)];
    if (from < 0 || from >= letters.length) return textOf(text);
    const end = count < 0 ? letters.length : from + count;
    return letters.slice(0, from).join("") + textOf(added) + letters.slice(end).join("");
  }),
  locate: strict([2, 3], ([part, text, start = 1]) => {
    const from = wholeOf(start) - 1;
    const whole = [...folded(textOf(text))];
    if (from < 0 || from > whole.length) return 0;
    const rest = whole.slice(from).join("");
    const found = rest.indexOf(folded(textOf(part)));
    return found < 0 ? 0 : from + [...rest.slice(0, found)].length + 1;
  }),
  lpad: strict(
    [2, 3],
    ([text, length, pad = " "]) => padded(textOf(text), wholeOf(length), textOf(pad), true),
  ),
  make_set: lenient([2, Infinity], ([bits, ...texts]) => {
    if (bits === null) return null;
    return texts.filter((text, at) => text !== null && (wholeOf(bits) >> at) & 1).map(textOf).join(",");
  }),
  md5: strict(1, ([text]) => createHash("md5").update(bytesOf(text!)).digest("hex")),
  ord: strict(1, ([text]) => {
    const [first = ""] = textOf(text);
    return Buffer.from(first, "utf8").reduce((sum, byte) => sum * 256 + byte, 0);
  }),
  repeat: strict(2, ([text, count]) => repeated(textOf(text), wholeOf(count))),
  reverse: strict(1, ([text]) => [...textOf(text)].reverse().join("")),
  rpad: strict(
    [2, 3],
    ([text, length, pad = " "]) => padded(textOf(text), wholeOf(length), textOf(pad), false),
  ),
  sha1: strict(1, ([text]) => createHash("sha1").update(bytesOf(text!)).digest("hex")),
  sha2: strict(2, ([text, bits]) => {
    const name = SHA2[wholeOf(bits)];
    return name === undefined ? null : createHash(name).update(bytesOf(text!)).digest("hex");
  }),
  soundex: strict(1, ([text]) => soundex(textOf(text))),
  space: strict(1, ([count]) => repeated(" ", wholeOf(count))),
  substring_index: strict(3, ([text, between, count]) => {
    const [whole, separator, places] = [textOf(text), textOf(between), wholeOf(count)];
    if (separator === "" || places === 0) return "";
    const parts = whole.split(separator);
    return (places > 0 ? parts.slice(0, places) : parts.slice(places)).join(separator);
  }),
  to_base64: strict(
    1,
    ([text]) =>
      Buffer.from(bytesOf(text!)).toString("base64").match(new RegExp(`.{1,${BASE64_LINE}}`, "g"))
        ?.join("\n") ?? "",
  ),
  trim: strict(3, ([side, part, text]) => trimmed(textOf(side), textOf(part), textOf(text))),
  uuid_to_bin: strict([1, 2], ([text, swaps = 0]) => {
    const digits = uuidDigits(textOf(text));
    if (digits === undefined) {
      throw new Error(`Incorrect string value: '${textOf(text)}' for function uuid_to_bin`);
    }
    return Buffer.from(
      numberOf(swaps) === 0
        ? digits
        : digits.slice(12, 16) + digits.slice(8, 12) + digits.slice(0, 8) + digits.slice(16),
      "hex",
    );
  }),
  bin_to_uuid: strict([1, 2], ([bytes, swaps = 0]) => {
    const hex = Buffer.from(bytesOf(bytes!)).toString("hex");
    if (hex.length !== 32) throw new Error("Incorrect string value for function bin_to_uuid");
    const digits = numberOf(swaps) === 0
      ? hex
      : hex.slice(8, 16) + hex.slice(4, 8) + hex.slice(0, 4) + hex.slice(16);
    return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  }),
  is_uuid: strict(1, ([text]) => flag(uuidDigits(textOf(text)) !== undefined)),
};

/** Folds case for case-insensitive comparisons. */
function folded(text: string): string {
  return text.toLowerCase();
}

function uuidDigits(text: string): string | undefined {
  const isValid =
    /^(?:\{[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\}|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[\da-f]{32})$/i
      .test(text);
  return isValid ? text.replace(/[{}-]/g, "") : undefined;
}

/** Implements CHAR() by concatenating the big-endian bytes of each number. */
function characters(codes: readonly SqlValue[]): string {
  const bytes = codes.filter((code) => code !== null).flatMap((code) => {
    const hex = (wholeOf(code) >>> 0).toString(16);
    return [...Buffer.from(hex.padStart(hex.length + hex.length % 2, "0"), "hex")];
  });
  return Buffer.from(bytes).toString("utf8");
}

/** Returns null if the result would exceed the maximum value size. */
function repeated(text: string, count: number): string | null {
  if (count <= 0 || text === "") return "";
  return text.length * count > LIMITS.valueBytesMax ? null : text.repeat(count);
}

function padded(text: string, length: number, pad: string, isLeft: boolean): string | null {
  const letters = [...text];
  if (length < 0 || length > LIMITS.valueBytesMax) return null;
  if (letters.length >= length) return letters.slice(0, length).join("");
  const pads = [...pad];
  if (pads.length === 0) return null;
  const missing = length - letters.length;
  const added = pad.repeat(Math.floor(missing / pads.length)) + pads.slice(0, missing % pads.length).join("");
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
  const letters = [...text.toUpperCase()].filter((letter) => /\p{L}/u.test(letter));
  let result = letters[0] ?? "";
  let last = SOUNDS[result];
  for (const letter of letters.slice(1)) {
    const code = SOUNDS[letter];
    // Standard Soundex merges equal codes that are separated only by H or W. MySQL also merges codes that are
    // separated by vowels.
    if (code === undefined) continue;
    if (code !== last) result += code;
    last = code;
  }
  return result === "" ? "" : result.padEnd(4, "0");
}
