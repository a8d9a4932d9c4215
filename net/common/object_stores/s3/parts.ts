import { LIMITS } from "../../../../core/base/limits.ts";
import type { ObjectChunks } from "../../../../core/archive/object_store.ts";

/** S3 takes 10,000 parts: with larger ones at the end they hold 1 TiB, as much as a database may have. */
const SMALL_PARTS = 5_000;
const LARGER = 26;

/** The bytes of an object in parts as S3 takes them: of one size, but for the last one. */
export async function* partsOf(chunks: ObjectChunks): AsyncGenerator<Uint8Array<ArrayBuffer>, undefined> {
  let partBytes: number = LIMITS.archivePieceBytesMax;
  // Most objects have a few KiB: memory for a part is taken when its size is known.
  let held: Uint8Array[] = [];
  let [length, count] = [0, 0];
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      // Only when there is more: an object that fills its last part has no empty one after it.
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
