/** Temporary storage for bytes that are written once and then read in order. */
import { CHUNK_BYTES } from "./result_chunks.ts";

/** A spool of up to this size needs no file. */
const MEMORY_BYTES_MAX = 1024 * 1024;

/**
 * Stores bytes in an unlinked temporary file. If the temporary directory is full or read-only, the remaining
 * bytes stay in memory, so the caller must limit the total size.
 */
export class Spool implements Disposable {
  readonly #createFile: () => SpoolFile;
  #file: SpoolFile | undefined;
  #fileBytes = 0;
  #hasFailed = false;
  /** The bytes that follow the file's bytes. */
  #tail: Uint8Array[] = [];
  #tailBytes = 0;

  constructor(createFile: () => SpoolFile = createUnlinkedFile) {
    this.#createFile = createFile;
  }

  /** Appends a chunk, which the caller must not modify afterward. */
  add(chunk: Uint8Array): void {
    this.#tail.push(chunk);
    this.#tailBytes += chunk.length;
    if (this.#tailBytes <= MEMORY_BYTES_MAX || this.#hasFailed) return;
    try {
      const file = this.#file ??= this.#createFile();
      for (const part of this.#tail) {
        for (let at = 0; at < part.length;) at += file.writeSync(part.subarray(at));
      }
    } catch {
      this.#hasFailed = true;
      return;
    }
    this.#fileBytes += this.#tailBytes;
    [this.#tail, this.#tailBytes] = [[], 0];
  }

  *chunks(): Generator<Uint8Array> {
    this.#file?.seekSync(0, Deno.SeekMode.Start);
    for (let left = this.#fileBytes; left > 0;) {
      const buffer = new Uint8Array(Math.min(left, CHUNK_BYTES));
      const count = this.#file?.readSync(buffer);
      if (!count) throw new Error(`the temporary file is ${left} bytes too short`);
      left -= count;
      yield buffer.subarray(0, count);
    }
    yield* this.#tail;
  }

  clear(): void {
    this.#file?.close();
    [this.#file, this.#fileBytes, this.#hasFailed] = [undefined, 0, false];
    [this.#tail, this.#tailBytes] = [[], 0];
  }

  [Symbol.dispose](): void {
    this.clear();
  }
}

export type SpoolFile = Pick<Deno.FsFile, "writeSync" | "readSync" | "seekSync" | "close">;

/** Creates a file with mode 0600, which the system frees even if this process is killed. */
export function createUnlinkedFile(): Deno.FsFile {
  const path = Deno.makeTempFileSync({ prefix: "walraft-" });
  try {
    return Deno.openSync(path, { read: true, write: true });
  } finally {
    Deno.removeSync(path);
  }
}
