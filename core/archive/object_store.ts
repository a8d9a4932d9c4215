import type { Milliseconds } from "../base/ids.ts";

/**
 * The storage for an archive: write-once objects with names such as `shop/0009/NAME.ltx`. A call can fail
 * because the store is unreachable, denies the request or returns an invalid response. After its retries are
 * exhausted, the call rejects with NodeError `archive_failed`.
 */
export interface ObjectStore {
  /** The name shown in messages: `s3://bucket/prefix` or a directory. */
  readonly name: string;
  /**
   * Atomically writes an object unless the name exists. If two callers write the same name concurrently,
   * exactly one succeeds.
   * @param chunks the contents, at most `LIMITS.archivePieceBytesMax` bytes per chunk; the chunks must not be
   * modified later
   * @param timeMs the timestamp of the database state in the object, recorded for stock Litestream
   * @returns false if the name already existed, regardless of who wrote it
   */
  put(name: string, chunks: ObjectChunks, timeMs: Milliseconds, options?: PutOptions): Promise<boolean>;
  /**
   * Returns undefined if the object does not exist. A range past the end returns the available bytes. The caller
   * owns the result's whole buffer.
   */
  get(name: string, range?: ObjectRange): Promise<Uint8Array | undefined>;
  /**
   * Lists the objects with a prefix, starting after the name `after`. Each directory's objects are consecutive and in
   * name order. Stores differ in whether `a/` precedes `a-b/`.
   */
  list(prefix: string, after?: string): AsyncIterable<ObjectInfo>;
  /**
   * Lists the distinct name segments between `prefix` and the next `/`, such as the databases in an archive.
   * SeaweedFS also lists a directory for a while after its last object was removed.
   */
  listDirectories(prefix: string): AsyncIterable<string>;
  /** Deletes objects. Missing objects are ignored. */
  remove(names: readonly string[]): Promise<void>;
  /**
   * Discards the data of interrupted writes, which no listing shows. It spares only this instance's writes in progress,
   * so call it only while no other process may write.
   */
  removeUnfinished(): Promise<void>;
}

export interface PutOptions {
  /**
   * Set for a small write that deliberately competes with others. If the store throttles it, it returns false
   * instead of being retried, so the name may still be unused.
   */
  readonly isRace?: boolean;
}

export type ObjectChunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** A byte range, given either as an offset and length or as a suffix length. */
export type ObjectRange =
  | { readonly from: number; readonly length: number }
  | { readonly last: number };

export interface ObjectInfo {
  readonly name: string;
  readonly bytes: number;
  /** When the object was written, on the store's clock. */
  readonly writtenMs: Milliseconds;
}
