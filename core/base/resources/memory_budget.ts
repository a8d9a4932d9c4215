/** Divides a node's memory budget (`--memory`) into shares. The node and its executors use it together. */
import { assert } from "../assert.ts";

const MIB = 1024 * 1024;

/** The Deno runtime, whose code all processes share, and the main process's JavaScript heap with its garbage. */
const RUNTIME_BYTES = 144 * MIB;
/** The private memory of an executor process that has no open database. */
const EXECUTOR_BYTES = 32 * MIB;
/** With fewer SQL executors, one slow statement would delay all others. */
const EXECUTOR_COUNT_MIN = 2;
/** A larger budget adds an executor only if each then has more than this for its running statement. */
const STATEMENT_BYTES_WANTED = 192 * MIB;
/** With this much, no limit of a statement is below its default. */
const STATEMENT_BYTES_MAX = 1536 * MIB;

/** The smallest budget. It leaves each of two executors about 30 MiB for its running statement. */
export const MEMORY_BYTES_MIN = 448 * MIB;

/** All sizes are in bytes. Together, the shares do not exceed `totalBytes`. */
export interface MemoryShares {
  readonly totalBytes: number;
  /** The main process, apart from the shares below. */
  readonly runtimeBytes: number;
  /** Raft log caches, messages between nodes, and the executor that copies checkpoints. It never rejects work. */
  readonly replicationBytes: number;
  /** All requests, queued writes and responses that the main process holds for clients. */
  readonly clientBufferBytes: number;
  /** The SQLite instances and page caches of all open databases, in all processes. */
  readonly openDatabaseBytes: number;
  /** Maximum number of SQL executors, including those for long statements and open transactions. */
  readonly executorCount: number;
  /** One executor process without open databases. */
  readonly executorBytes: number;
  /** The running statement of one executor: SQLite heap, temporary files, changed pages, result and procedures. */
  readonly statementBytes: number;
}

/** @param executorCountWanted the number of SQL executors that the node could use if memory were unlimited */
export function divideMemory(totalBytes: number, executorCountWanted: number): MemoryShares {
  assert(totalBytes >= MEMORY_BYTES_MIN, () => `A memory budget of ${totalBytes} bytes is too small`);
  const replicationBytes = EXECUTOR_BYTES + wholeMib(totalBytes / 16);
  const clientBufferBytes = wholeMib(totalBytes / 8);
  const openDatabaseBytes = wholeMib(totalBytes / 8);
  const sqlBytes = totalBytes - RUNTIME_BYTES - replicationBytes - clientBufferBytes - openDatabaseBytes;
  // This share never shrinks as the budget grows, so raising the budget cannot make a statement fail.
  const statementBytes = wholeMib(Math.min(
    sqlBytes / EXECUTOR_COUNT_MIN - EXECUTOR_BYTES,
    STATEMENT_BYTES_WANTED + sqlBytes / 16,
    STATEMENT_BYTES_MAX,
  ));
  const affordable = Math.floor(sqlBytes / (EXECUTOR_BYTES + statementBytes));
  const executorCount = Math.max(EXECUTOR_COUNT_MIN, Math.min(affordable, executorCountWanted));
  return {
    totalBytes,
    runtimeBytes: RUNTIME_BYTES,
    replicationBytes,
    clientBufferBytes,
    openDatabaseBytes,
    executorCount,
    executorBytes: EXECUTOR_BYTES,
    statementBytes,
  };
}

function wholeMib(bytes: number): number {
  return Math.floor(bytes / MIB) * MIB;
}
