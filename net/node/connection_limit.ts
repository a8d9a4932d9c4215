import { connectionCountOf } from "../../core/base/resources/buffer_limits.ts";
import { LIMITS } from "../../core/base/limits.ts";
import type { ConsoleEvents } from "../../core/host/console_events.ts";
import { countFreeFiles } from "../../core/host/open_files.ts";
import { memorySharesOf } from "./node_memory.ts";
import type { ServeOptions } from "../server/serve_options.ts";

/**
 * Under a memory budget, overload uses up the connections before any request times out. HTTP gets this many more,
 * so that clients can receive `queue_full`. Their buffers take less than 1% of the budget.
 */
const SPARE_SHARE = 1 / 2;

/** HTTP connections that wait for a slot may use this fraction of the clients' memory. */
const WAITING_SHARE = 1 / 3;
const WAITING_BYTES = { clear: 6 * 1024, encrypted: 64 * 1024 };

interface ConnectionLimits {
  readonly each: { readonly connectionCountMax: number };
  readonly http: {
    readonly connectionCountMax: number;
    readonly spareCount: number;
    readonly waitingCountMax: number;
  };
}

/**
 * Returns the connection limit for each client listener. The limit leaves enough file descriptors for the
 * Raft log, and fits in the memory budget.
 */
export function connectionsOfEach(options: ServeOptions, events: ConsoleEvents): ConnectionLimits {
  const { dataDirectory, listeners } = options;
  const { connectionCountMax, filesReserved } = LIMITS;
  const count = 1 + listeners.length;
  const files = countFreeFiles((count + 1) * connectionCountMax + filesReserved, dataDirectory);
  const connections = Math.floor(Math.max(files - filesReserved, files / 2) / count);
  if (connections < connectionCountMax) events.event("few_files", { files, connections });
  const each = Math.min(connections, Math.floor(connectionCountOf(memorySharesOf(options)) / count));
  const spareCount = Math.min(connections - each, Math.floor(each * SPARE_SHARE));
  const waitingBytes = (memorySharesOf(options)?.clientBufferBytes ?? Infinity) * WAITING_SHARE;
  const waitingCountMax = Math.min(
    connectionCountMax,
    Math.max(0, files - filesReserved - count * each - spareCount),
    Math.floor(waitingBytes / WAITING_BYTES[options.tls === undefined ? "clear" : "encrypted"]),
  );
  return {
    each: { connectionCountMax: each },
    http: { connectionCountMax: each + spareCount, spareCount, waitingCountMax },
  };
}
