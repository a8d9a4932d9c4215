import { connectionCountOf } from "../../core/base/buffer_limits.ts";
import { LIMITS } from "../../core/base/limits.ts";
import type { ConsoleEvents } from "../../core/host/console_events.ts";
import { countFreeFiles } from "../../core/host/open_files.ts";
import { memorySharesOf } from "../server/node_memory.ts";
import type { ServeOptions } from "../server/serve_options.ts";

/**
 * Returns the connection limit for each client listener. The limit leaves enough file descriptors for the
 * Raft log, and fits in the memory budget.
 */
export function connectionsOfEach(options: ServeOptions, events: ConsoleEvents): number {
  const { dataDirectory, listeners } = options;
  const { connectionCountMax, filesReserved } = LIMITS;
  const count = 1 + listeners.length;
  const files = countFreeFiles(count * connectionCountMax + filesReserved, dataDirectory);
  const connections = Math.floor(Math.max(files - filesReserved, files / 2) / count);
  if (connections < connectionCountMax) events.event("few_files", { files, connections });
  return Math.min(connections, Math.floor(connectionCountOf(memorySharesOf(options)) / count));
}
