import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";

/**
 * A whole number that the request encoded as a REAL (`3.0`, `1e3` or a msgpack float64). Only SQL parameters
 * distinguish REAL from INTEGER. In all other fields, `plainNumbers` converts this wrapper to a number.
 */
export class RealLiteral {
  constructor(readonly value: number) {}

  toJSON(): number {
    return this.value;
  }
}

const strictUtf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Parses a JSON body. Integers beyond 2^53 become bigints. Whole numbers written as REALs, such as `3.0`,
 * become RealLiteral.
 * @throws NodeError bad_request for invalid UTF-8, invalid JSON or nesting deeper than `requestDepthMax`
 * @throws NodeError body_too_large for more than `requestValuesMax` values
 */
export function decodeJsonBody(bytes: Uint8Array): unknown {
  return decodeJsonText(decodeUtf8(bytes));
}

/** Like `decodeJsonBody`, for a part of a body. */
export function decodeJsonText(text: string): unknown {
  const plain = parsePlain(text);
  if (plain !== undefined) return plain;
  const reader = new JsonReader(text, new ValueBudget());
  const value = reader.read(0);
  reader.end();
  return value;
}

/** Matches every number that `JSON.parse` would read differently, and harmlessly some text in strings. */
const SPECIAL_NUMBER = /[:,[]\s*-?(?:\d+[.eE]|\d{16})/;
/** A body of this length is far below the limit on values. */
const PLAIN_LENGTH_MAX = 16 * 1024;

/** `JSON.parse` is several times faster than `JsonReader`. Returns undefined unless both would give the same result. */
function parsePlain(text: string): object | undefined {
  if (text.length > PLAIN_LENGTH_MAX || (text[0] !== "{" && text[0] !== "[") || SPECIAL_NUMBER.test(text)) {
    return undefined;
  }
  try {
    const value: object = JSON.parse(text);
    const isShallow = text.length <= 2 * LIMITS.requestDepthMax ||
      isWithinDepth(value, LIMITS.requestDepthMax);
    return isShallow ? value : undefined;
  } catch {
    return undefined;
  }
}

function isWithinDepth(value: unknown, depth: number): boolean {
  if (typeof value !== "object" || value === null) return true;
  return depth > 0 && Object.values(value).every((inner) => isWithinDepth(inner, depth - 1));
}

/** Up to this length, copying characters is faster than a call to the runtime's decoder. */
const SHORT_BYTES_MAX = 48;
const isAscii = (byte: number): boolean => byte < 0x80;

/** Throws NodeError bad_request if the body is empty or is not valid UTF-8. */
export function decodeUtf8(bytes: Uint8Array): string {
  if (bytes.length === 0) {
    throw new NodeError("bad_request", "Cannot read the body: it is empty; send a JSON object");
  }
  if (bytes.length <= SHORT_BYTES_MAX && bytes.every(isAscii)) {
    return String.fromCharCode.apply(null, bytes as unknown as number[]);
  }
  try {
    return strictUtf8.decode(bytes);
  } catch {
    throw new NodeError("bad_request", "Cannot read the body: it is not UTF-8");
  }
}

/**
 * V8 copies string slices up to this length. A longer slice references the original string, and so would keep
 * the whole body in memory.
 */
const SLICE_COPIED_MAX = 12;
const NUMBER = /^-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?$/;
/**
 * The maximum number of digits that are converted exactly. A longer number fits in neither a REAL nor an
 * INTEGER.
 */
const DIGITS_MAX = 400;
const BEYOND_ANY_NUMBER = 10n ** BigInt(DIGITS_MAX);

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const BACKSLASH = 0x5c;
const LIST = 0x5b;
const LIST_END = 0x5d;
const OBJECT = 0x7b;
const OBJECT_END = 0x7d;

export class JsonReader {
  readonly #text: string;
  readonly #budget: ValueBudget;
  #at = 0;

  constructor(text: string, budget: ValueBudget) {
    this.#text = text;
    this.#budget = budget;
    // Some editors and libraries put a byte order mark first.
    if (text.charCodeAt(0) === 0xfeff) this.#at = 1;
  }

  end(): void {
    if (!Number.isNaN(this.#next())) throw this.#broken();
  }

  read(depth: number): unknown {
    this.#budget.take(1);
    const code = this.#next();
    if (code === QUOTE) return this.#string();
    if (code === LIST) return this.#list(depth + 1);
    if (code === OBJECT) return this.#object(depth + 1);
    if (code === 0x6e) return this.#word("null", null);
    if (code === 0x74) return this.#word("true", true);
    if (code === 0x66) return this.#word("false", false);
    return this.#number();
  }

  /**
   * Parses the whole input. If the top-level field `name` is an array, its items are passed to `take` one at
   * a time instead of being stored.
   */
  async readWithList(name: string, take: (item: unknown) => Promise<void>): Promise<unknown> {
    if (this.#next() !== OBJECT) return this.#whole(this.read(0));
    const map: Record<string, unknown> = {};
    this.#at++;
    if (this.#next() === OBJECT_END) this.#at++;
    else {
      do {
        const key = this.#key();
        // Reject a duplicate of the list field. The duplicate cannot replace the earlier list, because `take`
        // has already received its items.
        if (key === name && Object.hasOwn(map, name)) {
          throw new NodeError("bad_request", `Cannot read the body: it has the field "${name}" twice`);
        }
        if (key !== name || this.#next() !== LIST) setField(map, key, this.read(1));
        else {
          map[name] = [];
          await this.#takeList(take);
        }
      } while (this.#continues(OBJECT_END));
    }
    return this.#whole(map);
  }

  async #takeList(take: (item: unknown) => Promise<void>): Promise<void> {
    this.#at++;
    if (this.#next() === LIST_END) this.#at++;
    else do await take(this.read(2)); while (this.#continues(LIST_END));
  }

  #whole<T>(value: T): T {
    this.end();
    return value;
  }

  /** Skips whitespace and returns the next character code, or NaN at the end of the input. */
  #next(): number {
    for (;;) {
      const code = this.#text.charCodeAt(this.#at);
      if (code !== 0x20 && code !== 0x0a && code !== 0x0d && code !== 0x09) return code;
      this.#at++;
    }
  }

  #list(depth: number): unknown[] {
    checkDepth(depth);
    const items: unknown[] = [];
    this.#at++;
    if (this.#next() === LIST_END) this.#at++;
    else do items.push(this.read(depth)); while (this.#continues(LIST_END));
    return items;
  }

  /** If a key is duplicated, the last value wins. */
  #object(depth: number): Record<string, unknown> {
    checkDepth(depth);
    const map: Record<string, unknown> = {};
    this.#at++;
    if (this.#next() === OBJECT_END) this.#at++;
    else do this.#field(map, depth); while (this.#continues(OBJECT_END));
    return map;
  }

  #field(map: Record<string, unknown>, depth: number): void {
    const key = this.#key();
    setField(map, key, this.read(depth));
  }

  #key(): string {
    if (this.#next() !== QUOTE) throw this.#broken();
    const key = this.#string();
    if (this.#next() !== COLON) throw this.#broken();
    this.#at++;
    return key;
  }

  /** Consumes a comma or the closing bracket, and returns whether another item follows. */
  #continues(end: number): boolean {
    const code = this.#next();
    if (code !== COMMA && code !== end) throw this.#broken();
    this.#at++;
    return code === COMMA;
  }

  #word<T>(word: string, value: T): T {
    if (!this.#text.startsWith(word, this.#at)) throw this.#broken();
    this.#at += word.length;
    return value;
  }

  #string(): string {
    const text = this.#text;
    const start = this.#at;
    for (let at = start + 1; at <= start + SLICE_COPIED_MAX; at++) {
      const code = text.charCodeAt(at);
      if (code === QUOTE) {
        this.#at = at + 1;
        return text.slice(start + 1, at);
      }
      if (code === BACKSLASH || !(code >= 0x20)) break;
    }
    this.#at = this.#stringEnd(start);
    try {
      return JSON.parse(text.slice(start, this.#at));
    } catch {
      this.#at = start;
      throw this.#broken();
    }
  }

  /** Returns the position after the closing quote of the string that opens at `start`. */
  #stringEnd(start: number): number {
    const text = this.#text;
    for (let end = start;;) {
      end = text.indexOf('"', end + 1);
      if (end < 0) {
        this.#at = text.length;
        throw this.#broken();
      }
      let backslashes = 0;
      while (text.charCodeAt(end - 1 - backslashes) === BACKSLASH) backslashes++;
      if (backslashes % 2 === 0) return end + 1;
    }
  }

  #number(): number | bigint | RealLiteral {
    const text = this.#text;
    const start = this.#at;
    let at = start;
    while (isNumberCharacter(text.charCodeAt(at))) at++;
    const source = text.slice(start, at);
    if (!NUMBER.test(source)) throw this.#broken();
    this.#at = at;
    const value = Number(source);
    if (/[.eE]/.test(source)) return Number.isInteger(value) ? new RealLiteral(value) : value;
    return Number.isSafeInteger(value) ? value : exactInteger(source);
  }

  #broken(): NodeError {
    const place = this.#at < this.#text.length
      ? `unexpected character at position ${this.#at + 1}`
      : "unexpected end of input";
    return new NodeError("bad_request", `Cannot parse the body as JSON: ${place}`);
  }
}

/** Matches digits, signs, the decimal point, e and E. */
function isNumberCharacter(code: number): boolean {
  return code >= 0x30 && code <= 0x39 || code === 0x2d || code === 0x2e || code === 0x2b ||
    (code | 0x20) === 0x65;
}

/** Converts digits to a bigint. Conversion takes quadratic time, so a very long number is clamped instead. */
function exactInteger(source: string): bigint {
  if (source.length <= DIGITS_MAX) return BigInt(source);
  return source.startsWith("-") ? -BEYOND_ANY_NUMBER : BEYOND_ANY_NUMBER;
}

/** Sets an own property. A plain assignment to `__proto__` would change the prototype. */
export function setField(map: Record<string, unknown>, key: string, value: unknown): void {
  if (key !== "__proto__") map[key] = value;
  else Object.defineProperty(map, key, { value, enumerable: true, configurable: true, writable: true });
}

/**
 * Limits the number of values in a body. A size limit alone is not enough, because even a tiny value is
 * expensive to parse and store. Parsing also blocks the thread that sends heartbeats.
 */
export class ValueBudget {
  readonly #valuesMax: number;
  #left: number;

  constructor(valuesMax: number = LIMITS.requestValuesMax) {
    this.#valuesMax = this.#left = valuesMax;
  }

  /** Throws NodeError body_too_large. */
  take(count: number): void {
    this.#left -= count;
    if (this.#left >= 0) return;
    const value = this.#valuesMax;
    throw new NodeError(
      "body_too_large",
      `Cannot read the body: it has more than ${value} values; split it into several requests`,
      { limit: { name: "request_values", value } },
    );
  }
}

/** Throws NodeError bad_request. */
export function checkDepth(depth: number): void {
  const value = LIMITS.requestDepthMax;
  if (depth <= value) return;
  throw new NodeError("bad_request", `Cannot read the body: it nests deeper than ${value} levels`, {
    limit: { name: "request_depth", value },
  });
}
