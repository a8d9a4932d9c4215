/** Measures and releases this process's memory. */
import process from "node:process";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { ProcessMemory } from "../executor/executor_memory.ts";
import { GarbageGauge, type HeapUsage } from "./garbage_gauge.ts";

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

/**
 * When to collect results (under `--memory`) and large requests. V8 on its own waits for 64 MiB of array buffers,
 * and lets its heap grow to four times the live size.
 * - `garbageBytes`: the growth in array buffers and long strings that starts a collection
 * - `spacing`: the minimum time between collections, as a multiple of a collection's duration
 */
const COLLECTIONS = {
  results: { garbageBytes: 16 * 1024 * 1024, spacing: 10 },
  requests: { garbageBytes: 96 * 1024 * 1024, spacing: 2 },
};

/**
 * Returns a function that frees this process's finished results or requests if they have piled up. It is cheap
 * to call often.
 */
export function bufferCollector(kind: keyof typeof COLLECTIONS): () => void {
  const { garbageBytes, spacing } = COLLECTIONS[kind];
  const gauge = new GarbageGauge(garbageBytes);
  let memory: ProcessMemory | undefined;
  let nextMs = 0;
  return () => {
    const nowMs = performance.now();
    if (nowMs < nextMs) return;
    if (gauge.isDue(heapUsage())) {
      (memory ??= processMemory()).collectGarbage();
      gauge.collected(heapUsage());
    }
    nextMs = nowMs + Math.max(10, spacing * (performance.now() - nowMs));
  };
}

function heapUsage(): HeapUsage {
  const { external, heapUsed } = Deno.memoryUsage();
  const largeObjectBytes = getHeapSpaceStatistics()
    .filter((space) => space.space_name.endsWith("large_object_space"))
    .reduce((sum, space) => sum + space.space_used_size, 0);
  return { largeBytes: external + largeObjectBytes, smallBytes: heapUsed - largeObjectBytes };
}

/** Returns the container's memory limit, or undefined if there is none or it cannot be read. It never prompts. */
export function containerMemoryBytes(): number | undefined {
  if (Deno.permissions.querySync({ name: "sys", kind: "systemMemoryInfo" }).state !== "granted") return;
  const bytes = process.constrainedMemory();
  // Without a limit, cgroup v1 reports a number close to 2 ** 63.
  return bytes > 0 && Number.isSafeInteger(bytes) ? bytes : undefined;
}
