import { deepEqual } from "node:assert/strict";
import { sendingParts } from "./part_sender.ts";

function deadlines(renewingBytes: number, totalMs: number): number[] {
  let nowMs = 0;
  const deps = { clock: { nowMs: () => nowMs }, post: () => {} };
  const { deadlineMs, onPart } = sendingParts(1, { stallMs: 30, renewingBytes }, totalMs, deps);
  return [deadlineMs, ...[10, 20, 30].map((ms) => (nowMs = ms, onPart!(new Uint8Array(100))))];
}

Deno.test("each part restarts the time limit, until the result is too large or the total time is used", () => {
  deepEqual(deadlines(300, 1_000), [30, 40, 50, 60]);
  deepEqual(deadlines(200, 1_000), [30, 40, 50, 50]);
  deepEqual(deadlines(300, 45), [30, 40, 45, 45]);
});

Deno.test("parts are numbered from 0", () => {
  const posted: unknown[] = [];
  const deps = { clock: { nowMs: () => 0 }, post: (message: unknown) => posted.push(message) };
  const { onPart } = sendingParts(7, { stallMs: 1, renewingBytes: 0 }, 1, deps);
  const all = [Uint8Array.of(1), Uint8Array.of(2)];
  for (const bytes of all) onPart!(bytes);
  deepEqual(posted, all.map((bytes, part) => ({ kind: "result_part", jobId: 7, part, bytes })));
});
