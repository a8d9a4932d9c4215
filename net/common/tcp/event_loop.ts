import { setImmediate, setTimeout } from "node:timers/promises";
import type { Milliseconds } from "../../../core/base/ids.ts";

/** The ways to let the event loop run. */
export interface EventLoop {
  nowMs(): Milliseconds;
  /** Resolves at the end of the current turn. */
  endOfTurn(): Promise<void>;
  /** Resolves once the runtime has polled the kernel, and has completed as many ready operations as it can in a turn. */
  poll(): Promise<void>;
}

/** A firewall may drop the connection that forces a poll. */
const POLL_MS_MAX = 100;
/**
 * After this many consecutive failures, only one poll per interval tries to connect, because each dropped connection stops
 * the clients for `POLL_MS_MAX`. A few timeouts also occur in a flood.
 */
const FAILURES_MAX = 10;
const RETRY_MS = 5_000;

export const DENO_LOOP: EventLoop = {
  nowMs: () => performance.now(),
  endOfTurn: setImmediate,
  poll: pollerOf(connectToSelf, () => performance.now()),
};

/**
 * A serving process may not connect, file descriptors can run out, and a firewall may drop the connection. A timer then
 * causes the poll, unless the process is busy.
 */
export function pollerOf(connect: () => Promise<void>, nowMs: () => Milliseconds): EventLoop["poll"] {
  let [failureCount, retryMs] = [0, -Infinity];
  const connects = async (): Promise<boolean> => {
    if (nowMs() < retryMs) return false;
    failureCount = await connect().then(() => 0, () => failureCount + 1);
    if (failureCount >= FAILURES_MAX) retryMs = nowMs() + RETRY_MS;
    return failureCount === 0;
  };
  return async () => {
    if (!await connects()) await setTimeout(1);
    await setImmediate();
  };
}

/**
 * Deno does not poll the kernel while timers or immediates keep it busy, and a file operation can complete without a poll.
 * A connection cannot.
 */
async function connectToSelf(): Promise<void> {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { hostname, port } = listener.addr;
  using _socket = await Deno.connect({ hostname, port, signal: AbortSignal.timeout(POLL_MS_MAX) });
}
