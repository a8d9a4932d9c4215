/** Sizes a node's pools and caches from its options. */
import { divideMemory, type MemoryShares } from "../../core/base/memory_budget.ts";
import { EXTRA_MAX } from "../../core/executor/slots.ts";
import type { NodeTuning } from "./serve_options.ts";

/**
 * The upper limit for the default number of readers. Each reader uses about 50 MiB. Without this limit, a
 * node in a container with no CPU quota would size its reader pool for all of the host's cores.
 */
const READERS_DEFAULT_MAX = 16;
const READERS_DEFAULT = Math.min(Math.max(2, navigator.hardwareConcurrency - 1), READERS_DEFAULT_MAX);

export function readerCountOf({ readers }: Pick<NodeTuning, "readers">): number {
  return readers ?? READERS_DEFAULT;
}

/** Returns the shares of `--memory`, or undefined if the option is not set. */
export function memorySharesOf(options: Pick<NodeTuning, "memory" | "readers">): MemoryShares | undefined {
  const { memory } = options;
  return memory === undefined ? undefined : divideMemory(memory, readerCountOf(options) + 1 + EXTRA_MAX);
}
