import { LIMITS } from "../limits.ts";

/** The end of a message is preserved because it contains the source line or the fix. */
const TAIL_LENGTH = 1_000;
/** Space reserved for the "characters omitted" note. */
const NOTE_LENGTH_MAX = 64;

/** Removes the middle of a string that is longer than `LIMITS.messageLengthMax`. */
export function truncate(text: string): string {
  if (text.length <= LIMITS.messageLengthMax) return text;
  const head = text.slice(0, LIMITS.messageLengthMax - TAIL_LENGTH - NOTE_LENGTH_MAX);
  const omitted = text.length - head.length - TAIL_LENGTH;
  const short = `${head} [… ${omitted} characters omitted …] ${text.slice(-TAIL_LENGTH)}`;
  // Copy the string by encoding and decoding it, because a slice would keep the whole original in memory.
  // This also replaces any surrogate pair that the truncation split.
  return new TextDecoder().decode(new TextEncoder().encode(short));
}

/** Returns a copy in which every string is truncated, including strings in nested plain objects. */
export function truncateStrings<T>(value: T): T {
  if (typeof value === "string") return truncate(value) as T;
  if (typeof value !== "object" || value === null || Object.getPrototypeOf(value) !== Object.prototype) {
    return value;
  }
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, truncateStrings(each)])) as T;
}
