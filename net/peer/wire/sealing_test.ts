import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { createCipheriv } from "node:crypto";
import * as fc from "fast-check";
import { LIMITS } from "../../../core/base/limits.ts";
import { encodeFrame, type Frame, frameBytes, FrameKind } from "./frame.ts";
import { feed, readFrames } from "./frame_reader.ts";
import { SEALED_CHUNK_BYTES_MAX, SealedReader, Sealer, SHORT_BYTES_MAX } from "./sealing.ts";
import { WireError } from "./wire_error.ts";

const MAX = LIMITS.peerFrameBytesMax;
const key = new Uint8Array(32).fill(7);

const frameOf = (bodyBytes: number, fill: number) =>
  frameBytes(encodeFrame(FrameKind.append, new Uint8Array([fill]), [new Uint8Array(bodyBytes).fill(fill)]));

/** Converts frames to plain arrays, so that comparisons ignore the underlying buffers. */
const plain = (frames: readonly Frame[]) =>
  frames.map(({ kind, control, body }) => ({ kind, control: [...control], body: [...body] }));

/** Returns a copy of every chunk, because the sealer reuses its buffer. */
const sealed = (sealer: Sealer, bytes: Uint8Array) =>
  Array.from(sealer.seal(bytes), (chunk) => chunk.slice());

/** Builds a sealed frame with a valid checksum, which an attacker can compute too. */
const sealedFrame = (body: Uint8Array) =>
  frameBytes(encodeFrame(FrameKind.sealed, new Uint8Array([0x90]), [body]));

const open = (bytes: Uint8Array, chunkBytes?: number) => feed(new SealedReader(key, MAX), bytes, chunkBytes);
const join = (chunks: readonly Uint8Array[]) => new Uint8Array(Buffer.concat(chunks));

Deno.test("SealedReader returns the original frames for any chunking", () => {
  const written = join([frameOf(0, 1), frameOf(3 * SEALED_CHUNK_BYTES_MAX, 2), frameOf(500, 3)]);
  const chunks = sealed(new Sealer(key), written);
  equal(chunks.length, 4);
  const expected = plain(readFrames(written, MAX));
  for (const chunkBytes of [1_000, 16_384, 65_536, 1_000_000]) {
    deepEqual(plain(open(join(chunks), chunkBytes)), expected);
  }
});

/** The ways in which a man in the middle can tamper with the chunk at index `at`. */
const HARMS: Readonly<Record<string, (chunks: Uint8Array[], at: number, offset: number) => void>> = {
  "leave out": (chunks, at) => void chunks.splice(at, 1),
  repeat: (chunks, at) => void chunks.splice(at, 0, chunks[at] as Uint8Array),
  swap: (chunks, at) => void chunks.splice(at, 0, ...chunks.splice(at + 1, 1)),
  cut: (chunks, at, offset) => void chunks.splice(at, 1, (chunks[at] as Uint8Array).subarray(0, offset)),
  "seal with another key": (chunks, at) =>
    void chunks.splice(at, 0, ...sealed(new Sealer(new Uint8Array(32)), frameOf(9, 9))),
  "send unsealed": (chunks, at) => void chunks.splice(at, 0, frameOf(9, 9)),
  change: (chunks, at, offset) => {
    const [{ body }] = readFrames(chunks[at] as Uint8Array, MAX) as [Frame];
    const place = offset % body.byteLength;
    body.set([(body[place] as number) ^ 1], place);
    chunks.splice(at, 1, sealedFrame(body));
  },
};

Deno.test("SealedReader accepts nothing at or after a tampered chunk", async () => {
  const sizes = fc.array(fc.nat({ max: 300 }), { minLength: 2, maxLength: 6 });
  const harms = fc.constantFrom(...Object.keys(HARMS));
  await fc.assert(
    fc.property(sizes, harms, fc.nat(), fc.nat({ max: 30 }), (bodyBytes, harm, place, offset) => {
      const frames = bodyBytes.map(frameOf);
      const sealer = new Sealer(key);
      const chunks = frames.flatMap((frame) => sealed(sealer, frame));
      const at = place % (chunks.length - 1);
      HARMS[harm]?.(chunks, at, offset);
      const reader = new SealedReader(key, MAX);
      const taken: Frame[] = [];
      let rejected = false;
      try {
        for (const chunk of chunks) taken.push(...feed(reader, chunk));
      } catch (error) {
        ok(error instanceof WireError, String(error));
        rejected = true;
      }
      // A truncated chunk may leave the reader waiting for the rest.
      ok(rejected || harm === "cut");
      const untouched = frames.slice(0, harm === "repeat" ? at + 1 : at);
      deepEqual(plain(taken), plain(readFrames(join(untouched), MAX)));
    }),
  );
});

Deno.test("SealedReader rejects bytes that were not sealed", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
      throws(() => open(sealedFrame(bytes)), WireError);
    }),
  );
});

Deno.test("SealedReader names the kind of an unencrypted frame", () => {
  throws(() => open(frameOf(100, 1)), {
    message: new RegExp(`unencrypted frame of kind ${FrameKind.append}:`),
  });
});

Deno.test("SealedReader allocates at most one chunk for unauthenticated data", () => {
  const long = new DataView(new ArrayBuffer(8));
  long.setUint32(0, SEALED_CHUNK_BYTES_MAX + 1_000, true);
  throws(() => open(new Uint8Array(long.buffer)), /the limit is 65/);
  ok(SEALED_CHUNK_BYTES_MAX < MAX);
});

/** Seals a chunk with the runtime's cipher, as 0.11.0 does at every length. */
function sealedByRuntime(chunk: Uint8Array, count: number): Uint8Array {
  const nonce = Buffer.alloc(12);
  nonce.writeUInt32LE(count);
  const cipher = createCipheriv("chacha20-poly1305", key, nonce, { authTagLength: 16 });
  return join([cipher.update(chunk), cipher.final(), cipher.getAuthTag()]);
}

Deno.test("short and long chunks are sealed and opened exactly as by the runtime's cipher", () => {
  const [sealer, reader] = [new Sealer(key), new SealedReader(key, MAX)];
  // Lengths of 1 to 3 × the limit, at every alignment. Together, they are one frame.
  const lengths = Array.from({ length: 3 * SHORT_BYTES_MAX }, (_, at) => at + 1);
  const frame = frameOf(lengths.reduce((sum, length) => sum + length) - frameOf(0, 5).length, 5);
  let end = 0;
  const opened = lengths.flatMap((length, count) => {
    const chunk = frame.subarray(end, end += length);
    const expected = sealedFrame(sealedByRuntime(chunk, count));
    deepEqual(sealed(sealer, chunk), [expected], `${length} bytes`);
    return feed(reader, expected);
  });
  deepEqual(plain(opened), plain(readFrames(frame, MAX)));
});

Deno.test("short and long chunks are rejected alike if any byte or the nonce differs", () => {
  for (const length of [0, 1, SHORT_BYTES_MAX, SHORT_BYTES_MAX + 1]) {
    const chunk = frameOf(1_000, 5).subarray(0, length);
    const body = sealedByRuntime(chunk, 0);
    deepEqual(open(sealedFrame(body)), []);
    const changed = Array.from(body, (byte, at) => body.with(at, byte ^ 1 << at % 8));
    for (const forged of [...changed, sealedByRuntime(chunk, 1), join([body, new Uint8Array(1)])]) {
      throws(() => open(sealedFrame(forged)), {
        name: "WireError",
        message: /modified, replayed or reordered/,
      });
    }
  }
});
