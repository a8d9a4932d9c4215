import { deepEqual, equal, ok } from "node:assert/strict";
import { encodeFrame, frameBytes, FrameKind } from "./wire/frame.ts";
import { Gatherer } from "./gather.ts";

const sample = (...bodyBytes: number[]) =>
  encodeFrame(
    FrameKind.append,
    new Uint8Array(5).fill(1),
    bodyBytes.map((bytes) => new Uint8Array(bytes).fill(bytes)),
  );
const join = (chunks: readonly Uint8Array[]) => chunks.flatMap((chunk) => [...chunk]);

Deno.test("Gatherer turns small frames into one write", () => {
  const frames = [sample(10), sample(), sample(4_096, 4_096), sample(100)];
  const chunks = new Gatherer().gather(frames);
  equal(chunks.length, 1);
  deepEqual(join(chunks), frames.flatMap((frame) => [...frameBytes(frame)]));
});

Deno.test("Gatherer does not copy large bodies", () => {
  const frame = sample(100, 50_000, 10, 60_000);
  const frames = [sample(10), frame, sample(10)];
  const chunks = new Gatherer().gather(frames);
  equal(chunks.length, 5);
  ok(chunks[1] === frame.bodies[1] && chunks[3] === frame.bodies[3]);
  deepEqual(join(chunks), frames.flatMap((each) => [...frameBytes(each)]));
});

Deno.test("Gatherer handles more data than its buffer holds", () => {
  const frames = Array.from({ length: 20 }, (_, index) => sample(20_000 + index, 3));
  const gatherer = new Gatherer();
  for (let round = 0; round < 2; round++) {
    deepEqual(join(gatherer.gather(frames)), frames.flatMap((frame) => [...frameBytes(frame)]));
  }
});

Deno.test("Gatherer copies nothing for one frame without a body", () => {
  const frame = sample();
  ok(new Gatherer().gather([frame])[0] === frame.head);
  deepEqual(new Gatherer().gather([]), []);
});
