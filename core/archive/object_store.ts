import type { Milliseconds } from "../base/ids.ts";

/**
 * Where an archive lies: objects that are written once, under names. Names are texts such as `shop/0009/NAME.ltx`. All calls reject with
 * NodeError `archive_failed` when the store cannot be reached, refuses, or answers nonsense, after repeated attempts.
 */
export interface ObjectStore {
  /** For messages: `s3://bucket/prefix`, or a folder. */
  readonly name: string;
  /**
   * Writes an object, unless the name is taken. Two that write the same name at once: one of them has written it.
   *
   * @param pieces of at most `LIMITS.archivePieceBytesMax`, not changed later; the object is there as a whole or not at all
   * @param timeMs the moment that the object shows, for stock Litestream
   * @returns false when the name was taken, by whomever
   */
  put(name: string, chunks: ObjectChunks, timeMs: Milliseconds): Promise<boolean>;
  /** Undefined: there is no such object. A range beyond the end gives what there is. */
  get(name: string, range?: ObjectRange): Promise<Uint8Array | undefined>;
  /** Objects whose names begin so, by their names; `after` leaves out those up to and including that name. */
  list(prefix: string, after?: string): AsyncIterable<ObjectInfo>;
  /** The parts of names between `prefix` and the next `/`, each once: the databases of an archive. */
  listDirectories(prefix: string): AsyncIterable<string>;
  /** Names without an object are no error. */
  remove(names: readonly string[]): Promise<void>;
}

export type ObjectChunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** From an offset on, or the last bytes. */
export type ObjectRange =
  | { readonly from: number; readonly length: number }
  | { readonly last: number };

export interface ObjectInfo {
  readonly name: string;
  readonly bytes: number;
  /** When it was written, by the clock of the store. */
  readonly writtenMs: Milliseconds;
}
