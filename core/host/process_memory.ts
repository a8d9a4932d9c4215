/** Measures and releases this process's memory. */
import process from "node:process";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { ProcessMemory } from "../executor/executor_memory.ts";

export function processMemory(): ProcessMemory {
  // A compiled binary and a program that embeds walraft cannot be given V8 flags on the command line.
  setFlagsFromString("--expose-gc");
  const collect: () => void = runInNewContext("gc");
  const startBytes = Deno.memoryUsage().rss;
  return {
    grownBytes: () => Deno.memoryUsage().rss - startBytes,
    collectGarbage() {
      // V8 frees array buffers in the background, and the next collection waits until it has finished.
      collect();
      (collect as (options: object) => void)({ type: "minor" });
    },
  };
}

/** The growth in array buffers that starts a collection. V8 on its own waits for 64 MiB. */
const GARBAGE_BYTES_MAX = 16 * 1024 * 1024;
/** A larger heap takes too long to collect in one pause on the thread that sends heartbeats. */
const HEAP_BYTES_MAX = 96 * 1024 * 1024;

/**
 * Returns a function that frees the main process's finished results if they have piled up. It is cheap to call
 * often, and spends at most a tenth of the time collecting.
 */
export function bufferCollector(): () => void {
  const memory = processMemory();
  let liveBytes = 0;
  let nextMs = 0;
  return () => {
    const nowMs = performance.now();
    if (nowMs < nextMs) return;
    const { external, heapUsed } = Deno.memoryUsage();
    liveBytes = Math.min(liveBytes, external);
    if (external - liveBytes > GARBAGE_BYTES_MAX && heapUsed < HEAP_BYTES_MAX) {
      memory.collectGarbage();
      liveBytes = Deno.memoryUsage().external;
    }
    nextMs = nowMs + Math.max(10, 10 * (performance.now() - nowMs));
  };
}

/** Returns the container's memory limit, or undefined if there is none or it cannot be read. It never prompts. */
export function containerMemoryBytes(): number | undefined {
  if (Deno.permissions.querySync({ name: "sys", kind: "systemMemoryInfo" }).state !== "granted") return;
  const bytes = process.constrainedMemory();
  // Without a limit, cgroup v1 reports a number close to 2 ** 63.
  return bytes > 0 && Number.isSafeInteger(bytes) ? bytes : undefined;
}
