/** Sizes a node's pools and caches from its options and from the container's memory limit. */
import {
  divideMemory,
  MEMORY_BYTES_MIN,
  type MemoryShares,
} from "../../core/base/resources/memory_budget.ts";
import { cacheBytesMax, openBytesPerProcess } from "../../core/executor/executor_memory.ts";
import { SESSION_BYTES_DEFAULT } from "../../core/executor/process/open_sessions.ts";
import { EXTRA_MAX } from "../../core/executor/pool/slots.ts";
import { DEFAULT_SESSION_LIMITS } from "../../core/sql/session_limits.ts";
import type { NodeTuning } from "../server/serve_options.ts";
import { servingPlan } from "../server/processes/serving_plan.ts";

/**
 * The upper limit for the default number of readers. Each reader uses about 50 MiB. Without this limit, a
 * node in a container with no CPU quota would size its reader pool for all of the host's cores.
 */
const READERS_DEFAULT_MAX = 16;
const READERS_DEFAULT = Math.min(Math.max(2, navigator.hardwareConcurrency - 1), READERS_DEFAULT_MAX);

type MemoryOptions = Pick<NodeTuning, "memory" | "readers" | "processes">;

/** Returns the part of `--memory` that the serving processes leave to the main process and its executors. */
function budgetOf(options: MemoryOptions): number | undefined {
  return options.memory && options.memory - servingPlan(options).reservedBytes;
}

/** Returns the shares of `--memory`, or undefined if the option is not set. */
export function memorySharesOf(options: MemoryOptions): MemoryShares | undefined {
  const [memory, readers] = [budgetOf(options), options.readers ?? READERS_DEFAULT];
  return memory === undefined ? undefined : divideMemory(memory, readers + 1 + EXTRA_MAX);
}

/**
 * Returns the number of readers and the page cache size. `--memory` caps both. Without it, a container's limit
 * lowers only their defaults, which can make work slower but rejects none.
 */
export function poolSizes(
  options: MemoryOptions & Pick<NodeTuning, "cacheBytes">,
  containerBytes: number | undefined,
): { readonly readerCount: number; readonly cacheBytes: number } {
  const { readers, cacheBytes } = options;
  const memory = budgetOf(options);
  const readerCount = readers ?? READERS_DEFAULT;
  const bytes = memory ?? containerBytes;
  if (bytes === undefined) return { readerCount, cacheBytes };
  const shares = divideMemory(Math.max(bytes, MEMORY_BYTES_MIN), readerCount + 1 + EXTRA_MAX);
  const smallCache = Math.min(cacheBytes, cacheBytesMax(shares));
  if (memory !== undefined) {
    return { readerCount: Math.min(readerCount, shares.executorCount - 1), cacheBytes: smallCache };
  }
  return {
    readerCount: readers ?? Math.min(readerCount, shares.executorCount),
    cacheBytes: cacheBytes === DEFAULT_SESSION_LIMITS.cacheKib * 1024 ? smallCache : cacheBytes,
  };
}

/**
 * Returns the most memory that one process may use for open databases. Without `--memory`, a container's limit
 * lowers the default, but there is always space for several full page caches. See also `sessionShare`.
 * @param sizes the result of `poolSizes`
 */
export function sessionBytesOf(
  options: MemoryOptions,
  { readerCount, cacheBytes }: ReturnType<typeof poolSizes>,
  containerBytes: number | undefined,
): number {
  const budget = memorySharesOf(options);
  if (budget !== undefined) return openBytesPerProcess(budget);
  const fitting = containerBytes === undefined
    ? Infinity
    : openBytesPerProcess(divideMemory(Math.max(containerBytes, MEMORY_BYTES_MIN), readerCount + 1));
  return Math.max(Math.min(SESSION_BYTES_DEFAULT, fitting), 16 * cacheBytes);
}
