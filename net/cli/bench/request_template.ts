/** A number in a request body that changes on each call. It is padded with leading spaces, which JSON allows. */
export type Slot =
  /** The connection's call counter. */
  | { readonly slot: "sequence" }
  /** One of the values that are passed to `next`. */
  | { readonly slot: "given"; readonly at: number }
  /** A uniform random integer from 1 to `below` - 1. */
  | { readonly slot: "random"; readonly below: number };

export type Chunk = string | Slot;

export const SLOT_WIDTH = 11;

/** A POST request with a JSON body. */
export interface RequestParts {
  /** The node's URL, which supplies the host header and a path prefix. The default is a loopback address. */
  readonly url?: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: readonly Chunk[];
}

interface PlacedSlot {
  readonly offset: number;
  readonly slot: Slot;
}

const SPACE = 0x20;
const ZERO = 0x30;

/**
 * An encoded HTTP request whose values are overwritten in place, so that building the next request only
 * requires writing a few digits. Each connection needs its own template, because the buffer is reused.
 */
export class RequestTemplate {
  readonly #bytes: Uint8Array;
  readonly #slots: readonly PlacedSlot[];
  #random: number;
  #sequence = 0;

  /** @param seed must be nonzero; equal seeds produce equal values */
  constructor(parts: RequestParts, seed = 1) {
    const { bytes, slots } = encode(parts);
    this.#bytes = bytes;
    this.#slots = slots;
    this.#random = seed;
  }

  /** Returns the next request. The bytes are valid until the next call. */
  next(given: readonly number[] = []): Uint8Array {
    this.#sequence++;
    for (const { offset, slot } of this.#slots) {
      const value = slot.slot === "given"
        ? given[slot.at]!
        : slot.slot === "sequence"
        ? this.#sequence
        : 1 + this.#nextRandom() % (slot.below - 1);
      writeDigits(this.#bytes, offset, value);
    }
    return this.#bytes;
  }

  /** Marsaglia's 32-bit xorshift, which is fast and uniform enough for keys. */
  #nextRandom(): number {
    let x = this.#random;
    x ^= x << 13;
    x ^= x >>> 17;
    x ^= x << 5;
    this.#random = x;
    return x >>> 0;
  }
}

function encode(
  { url = "http://127.0.0.1", path, headers, body }: RequestParts,
): { bytes: Uint8Array; slots: PlacedSlot[] } {
  const encoder = new TextEncoder();
  const parts: Uint8Array[] = [];
  const placed: PlacedSlot[] = [];
  let length = 0;
  for (const chunk of body) {
    if (typeof chunk !== "string") placed.push({ offset: length, slot: chunk });
    const part = typeof chunk === "string" ? encoder.encode(chunk) : new Uint8Array(SLOT_WIDTH).fill(SPACE);
    parts.push(part);
    length += part.length;
  }
  const { host, pathname, search } = new URL(url + path);
  const fields = { host, "content-type": "application/json", "content-length": length, ...headers };
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\r\n`);
  const head = encoder.encode(`POST ${pathname}${search} HTTP/1.1\r\n${lines.join("")}\r\n`);
  const bytes = new Uint8Array(head.length + length);
  bytes.set(head);
  let offset = head.length;
  for (const part of parts) {
    bytes.set(part, offset);
    offset += part.length;
  }
  const slots = placed.map(({ offset, slot }) => ({ offset: offset + head.length, slot }));
  return { bytes, slots };
}

/** Writes the value right-aligned and padded with spaces. */
function writeDigits(bytes: Uint8Array, offset: number, value: number): void {
  let rest = value;
  let at = offset + SLOT_WIDTH - 1;
  for (; rest > 0 || at === offset + SLOT_WIDTH - 1; at--) {
    const next = Math.floor(rest / 10);
    bytes[at] = ZERO + rest - next * 10;
    rest = next;
  }
  bytes.fill(SPACE, offset, at + 1);
}
