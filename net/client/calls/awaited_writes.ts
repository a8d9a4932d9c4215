/**
 * Detects a transaction callback that awaits a write outside its transaction. That write waits until the
 * transaction loses the write lock, so every rerun would fail, and would repeat the write.
 *
 * An async stack trace lists exactly the functions that await a call. AsyncLocalStorage would also match writes
 * that the callback merely started, and browsers lack it. Such a trace ends at a promise that is wrapped or has a
 * second handler, so a callback that continues in the same turn as a blocked write counts too.
 */
import { errorWithFrames } from "./call_trace.ts";

export interface WriteWatch {
  /** The database's URL path. */
  readonly path: string;
  /** Whether the transaction may have blocked a write. Other writes do not pay for a stack trace. */
  readonly isSuspect: () => boolean;
  /** Called when a write that the transaction may have blocked has succeeded. */
  readonly onBlockedWrite?: () => void;
  hasAwaitedWrite: boolean;
}

/** The writes that start after a transaction has lost its lock are faster. */
const BLOCKED_MS_MIN = 1_000;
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
export function noteWrite(path: string, durationMs: number): void {
  let stack: string | undefined;
  for (const [name, watch] of watches) {
    if (!watch.isSuspect() || !path.startsWith(`${watch.path}/`)) continue;
    if (durationMs >= BLOCKED_MS_MIN) watch.onBlockedWrite?.();
    watch.hasAwaitedWrite ||= (stack ??= String(errorWithFrames(FRAMES_MAX).stack)).includes(name);
  }
}
