import type { MaybePromise } from "../base/async/maybe_promise.ts";
import { bytesAt, type ReadableFile } from "./sqlite_format/file_bytes.ts";

/** A file's bytes in the memory of every process that has mapped it. */
export interface MappedMemory {
  /**
   * Reads within one page of memory. Returns no bytes if the kernel has written them back and evicted them, and
   * undefined if it refuses.
   */
  load(at: number, length: number): Promise<Uint8Array | undefined>;
  /** Replaces the start of the file. */
  store(bytes: Uint8Array): MaybePromise<void>;
}

/** Returns the bytes that the processes see, or undefined if the kernel refuses. */
export async function readMapped(
  mapped: MappedMemory,
  stored: ReadableFile,
  at: number,
  length: number,
): Promise<Uint8Array | undefined> {
  const bytes = await mapped.load(at, length);
  return bytes === undefined || bytes.length === length ? bytes : bytesAt(stored, at, length);
}
