/** Derives the limits on the main process's buffers from the shares of `--memory`. */
import { NodeError } from "../errors.ts";
import { LIMITS } from "../limits.ts";
import type { MemoryShares } from "./memory_budget.ts";

const MIB = 1024 * 1024;

/** The memory of one archive download. An upload needs half as much: one part, and the chunks that form it. */
const ARCHIVE_FETCH_BYTES = 32 * MIB;

/** Each field replaces the field of the same name in `LIMITS`. */
export interface BufferLimits {
  readonly requestBodiesBytesMax: number;
  readonly responsesBytesMax: number;
  readonly strangersBytesMax: number;
  readonly keptBytesMax: number;
  readonly queuedWritesBytesMax: number;
  readonly queuedFailuresBytesMax: number;
  readonly liveQueriesBytesMax: number;
  readonly transactionResultsBytesMax: number;
  readonly journalsBytesMax: number;
  readonly logCacheBytesMax: number;
  readonly appendBytesInFlightMax: number;
  readonly patchesKeptBytesMax: number;
  readonly patchIndexBytesMax: number;
  readonly uncommittedBytesMax: number;
  readonly archiveUploadsMax: number;
  readonly archiveFetchesMax: number;
}

/**
 * Returns `LIMITS`, lowered to fit in the shares. No limit applies to entries or snapshots that a node
 * receives, so the nodes of a cluster can have different budgets.
 */
export function bufferLimits(shares: MemoryShares | undefined): BufferLimits {
  if (shares === undefined) return LIMITS;
  const clients = shares.clientBufferBytes;
  // The replication share includes the executor that copies checkpoints.
  const replication = shares.replicationBytes - shares.executorBytes;
  const atMost = (name: keyof BufferLimits, value: number): number =>
    Math.max(1, Math.min(LIMITS[name], Math.floor(value)));
  return {
    // A request is counted once, but is also held in decoded form and as a message to an executor.
    requestBodiesBytesMax: atMost("requestBodiesBytesMax", clients / 8),
    responsesBytesMax: atMost("responsesBytesMax", clients / 2),
    strangersBytesMax: atMost("strangersBytesMax", clients / 32),
    keptBytesMax: atMost("keptBytesMax", clients / 8),
    queuedWritesBytesMax: atMost("queuedWritesBytesMax", clients / 16),
    queuedFailuresBytesMax: atMost("queuedFailuresBytesMax", clients / 64),
    liveQueriesBytesMax: atMost("liveQueriesBytesMax", clients / 64),
    // These results are optional, so they get only the part of the share that responses cannot use.
    transactionResultsBytesMax: atMost("transactionResultsBytesMax", clients / 2 - LIMITS.responsesBytesMax),
    // The limits above use the whole client share.
    journalsBytesMax: atMost("journalsBytesMax", replication / 32),
    logCacheBytesMax: atMost("logCacheBytesMax", replication / 8),
    appendBytesInFlightMax: atMost("appendBytesInFlightMax", replication / 8),
    patchesKeptBytesMax: atMost("patchesKeptBytesMax", replication / 16),
    patchIndexBytesMax: atMost("patchIndexBytesMax", replication / 8),
    uncommittedBytesMax: atMost("uncommittedBytesMax", replication / 2),
    archiveUploadsMax: atMost("archiveUploadsMax", replication / (ARCHIVE_FETCH_BYTES / 2)),
    archiveFetchesMax: atMost("archiveFetchesMax", replication / ARCHIVE_FETCH_BYTES),
  };
}

/** Returns the maximum number of client connections that `--memory` allows, on all listeners together. */
export function connectionCountOf(shares: MemoryShares | undefined): number {
  if (shares === undefined) return Infinity;
  return Math.floor(shares.clientBufferBytes / 8 / LIMITS.connectionBufferBytes);
}

/** A memory budget that several connections or requests share. */
export interface ByteBudget {
  bytes: number;
  readonly bytesMax: number;
  /** Whether `--memory` lowered `bytesMax`. If so, errors name the option. */
  readonly isLowered?: boolean;
}

export function byteBudget(limits: BufferLimits, name: keyof BufferLimits): ByteBudget {
  return { bytes: 0, bytesMax: limits[name], isLowered: limits[name] < LIMITS[name] };
}

/** Returns the text that ends the advice in an error, if a larger `--memory` would help. */
export function orRaiseMemory({ isLowered }: Pick<ByteBudget, "isLowered">): string {
  return isLowered === true ? ", or raise --memory" : "";
}

/**
 * Returns the error for a request that does not fit in the budget for requests.
 * @param bytes the size of the request, or of the part that has arrived
 */
export function requestRejection(budget: ByteBudget, bytes: number): NodeError {
  const { bytesMax } = budget;
  const details = { limit: { name: "request_bodies_bytes", value: bytesMax } };
  if (budget.isLowered === true && bytes > bytesMax) {
    return new NodeError(
      "body_too_large",
      `Cannot accept the request: it is larger than the ${bytesMax} bytes that the node's memory budget allows; ` +
        "split it, or raise --memory",
      details,
    );
  }
  return new NodeError(
    "queue_full",
    `Cannot accept the request: too many large requests are in progress (the limit is ${bytesMax} bytes); ` +
      `try again later${orRaiseMemory(budget)}`,
    details,
  );
}
