/**
 * Case-insensitive comparison for all of Unicode. Letters that differ only in case are equal. Accents are
 * ignored for ordering but break ties, so `Émile` sorts before `Emma` and does not equal `Emile`.
 */
import type { AddedCollation } from "../../../../core/sql/engine.ts";
import { isAscii } from "./types.ts";

/** Returns a string in which letters that differ only in case are identical. The number of characters is unchanged. */
export function foldCase(text: string): string {
  if (isAscii(text)) return text.toLowerCase();
  // `toLowerCase` expands İ to two characters, and chooses between two forms of sigma by position.
  return text.replaceAll("İ", "i").toLowerCase().replaceAll("ς", "σ");
}

/** Letters that Unicode does not decompose, with the letters that they sort next to. */
const BASES: Readonly<Record<string, string>> = {
  ß: "ss",
  æ: "ae",
  œ: "oe",
  ø: "o",
  đ: "d",
  ð: "d",
  ł: "l",
  ı: "i",
};

export function withoutAccents(folded: string): string {
  // The Cyrillic й is a letter of its own, although Unicode decomposes it.
  return folded.replace(
    /[^\0-\x7fй]+/g,
    (run) =>
      run.normalize("NFD").replace(/\p{Mn}|[ßæœøđðłı]/gu, (each) => BASES[each] ?? "")
        // Symbols such as emoji sort before digits and letters.
        .replace(/[\p{P}\p{S}\p{Z}]/gu, "/$&"),
  );
}

function compareUnits(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** Compares two UTF-8 strings. For ASCII strings, the result is the same as with SQLite's NOCASE. */
export const compareWithoutCase: AddedCollation["compare"] = (bytes, a, aLength, b, bLength) => {
  const length = Math.min(aLength, bLength);
  for (let at = 0; at < length; at += 1) {
    const left = bytes[a + at]!;
    const right = bytes[b + at]!;
    if ((left | right) >= 0x80) {
      return compareFolded(foldedAt(bytes, a, aLength), foldedAt(bytes, b, bLength));
    }
    const difference = lowerByte(left) - lowerByte(right);
    if (difference !== 0) return difference;
  }
  return aLength - bLength;
};

function foldedAt(bytes: Uint8Array, start: number, length: number): string {
  return foldCase(UTF8.decode(bytes.subarray(start, start + length)));
}

function lowerByte(byte: number): number {
  return byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte;
}

function compareFolded(a: string, b: string): number {
  return a === b ? 0 : compareUnits(withoutAccents(a), withoutAccents(b)) || compareUnits(a, b);
}
