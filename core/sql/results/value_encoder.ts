import type { ValueSink } from "./result_writer.ts";

/**
 * Encodes values, arrays and maps as JSON or msgpack. Invalid UTF-8 becomes U+FFFD. The caller must call
 * `separator` between array elements and between map entries; in msgpack it writes nothing.
 */
export interface ValueEncoder extends ValueSink {
  /** The number of bytes written so far. */
  readonly length: number;
  textAt(bytes: Uint8Array, start: number, end: number): void;
  separator(): void;
  beginMap(count: number): void;
  endMap(): void;
  key(name: string): void;
  /** Encodes a key in advance, for use with `raw`. This avoids encoding the same key again for every row. */
  encodeKey(name: string): Uint8Array;
  raw(bytes: Uint8Array): void;
  beginArray(count: number): void;
  endArray(): void;
  /** Starts an array whose length is not known yet. Pass the returned mark to `endOpenArray`. */
  beginOpenArray(): number;
  endOpenArray(mark: number, count: number): void;
  string(value: string): void;
  /** See `OutputBuffer.moveTailTo`. */
  moveTailTo(position: number, middle: number): void;
  /** Returns a copy of the output and empties the encoder. */
  take(): Uint8Array;
  /** Discards the output. */
  clear(): void;
}
