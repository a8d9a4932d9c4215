/**
 * Limits the JavaScript heap of an executor in a compiled binary. Such a binary fixes its V8 flags at build
 * time and ignores `DENO_V8_FLAGS`, so V8 cannot be given the limit.
 */
import type { Milliseconds } from "../../base/ids.ts";

/** A measurement takes about 35 µs. */
const MEASURE_EVERY_MS = 10;

export interface HeapGuardDeps {
  readonly usedBytes: () => number;
  readonly collectGarbage: () => void;
  /** Called with the live size if it exceeds the limit. It must end the process, as V8 would. */
  readonly onExceeded: (usedBytes: number) => void;
}

/** Returns a function that enforces the limit. Call it often while a statement runs, and after each job. */
export function heapGuard(bytesMax: number, deps: HeapGuardDeps): (nowMs: Milliseconds) => void {
  let measuredMs: Milliseconds = -Infinity;
  return (nowMs) => {
    if (nowMs - measuredMs < MEASURE_EVERY_MS) return;
    measuredMs = nowMs;
    if (deps.usedBytes() <= bytesMax) return;
    deps.collectGarbage();
    const liveBytes = deps.usedBytes();
    if (liveBytes > bytesMax) deps.onExceeded(liveBytes);
  };
}
