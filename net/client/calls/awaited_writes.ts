/**
 * Detects a transaction callback that awaits a write outside its transaction. That write waits until the
 * transaction loses the write lock, so every rerun would fail, and would repeat the write.
 *
 * An async stack trace lists exactly the functions that await a call. AsyncLocalStorage would also match writes
 * that the callback merely started, and browsers lack it. An engine without such traces detects nothing.
 */
import { errorWithFrames } from "./call_trace.ts";

export interface WriteWatch {
  /** The database's URL path. */
  readonly path: string;
  /** Whether the transaction may have blocked a write. Other writes do not pay for a stack trace. */
  readonly isSuspect: () => boolean;
  hasAwaitedWrite: boolean;
}

/** Enough for an ORM and several layers of an application. */
const FRAMES_MAX = 200;

/** The running callbacks, by the name of their stack frame. */
const watches = new Map<string, WriteWatch>();
let lastId = 0;

/** Calls `work`, and sets `hasAwaitedWrite` if it awaits a successful write to the database. */
export function watchWrites<T>(watch: WriteWatch, work: () => Promise<T>): Promise<T> {
  const name = `transaction_${++lastId}_callback`;
  const run = async (): Promise<T> => {
    watches.set(name, watch);
    try {
      return await work();
    } finally {
      watches.delete(name);
    }
  };
  return Object.defineProperty(run, "name", { value: name })();
}

/** Must be called by the async function that awaited the write's response. */
export function noteWrite(path: string): void {
  let stack: string | undefined;
  for (const [name, watch] of watches) {
    if (!watch.isSuspect() || !path.startsWith(`${watch.path}/`)) continue;
    watch.hasAwaitedWrite ||= (stack ??= String(errorWithFrames(FRAMES_MAX).stack)).includes(name);
  }
}
