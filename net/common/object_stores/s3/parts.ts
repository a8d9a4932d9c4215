import { LIMITS } from "../../../../core/base/limits.ts";
import type { ObjectChunks } from "../../../../core/archive/object_store.ts";

/**
 * After this many parts, the part size increases. S3 limits an upload to 10,000 parts, and the largest
 * database (1 TiB) must fit within that limit.
 */
const SMALL_PARTS = 5_000;
const LARGER = 26;

/** Splits an object into parts for a multipart upload. */
export async function* partsOf(chunks: ObjectChunks): AsyncGenerator<Uint8Array<ArrayBuffer>, undefined> {
  let partBytes: number = LIMITS.archivePieceBytesMax;
  // Most objects are only a few KiB. Collect the chunks first, and allocate each part's buffer once its size
  // is known.
  let held: Uint8Array[] = [];
  let [length, count] = [0, 0];
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      // Yield a full part only when more data follows, so that the last part is never empty.
      if (length === partBytes) {
        yield joined(held, length);
        if (++count === SMALL_PARTS) partBytes *= LARGER;
        [held, length] = [[], 0];
      }
      const some = chunk.subarray(at, at + partBytes - length);
      held.push(some);
      length += some.length;
      at += some.length;
    }
  }
  yield joined(held, length);
}

function joined(chunks: readonly Uint8Array[], length: number): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(length);
  let at = 0;
  for (const chunk of chunks) {
    whole.set(chunk, at);
    at += chunk.length;
  }
  return whole;
}
