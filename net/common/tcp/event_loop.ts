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

export const DENO_LOOP: EventLoop = {
  nowMs: () => performance.now(),
  endOfTurn: setImmediate,
  // A serving process may not connect, and file descriptors can run out. A timer causes a poll unless the process is busy.
  poll: () => connectToSelf().catch(() => setTimeout(1)).then(() => setImmediate()),
};

/**
 * Deno does not poll the kernel while timers or immediates keep it busy, and a file operation can complete without a poll.
 * A connection cannot.
 */
async function connectToSelf(): Promise<void> {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const { hostname, port } = listener.addr;
  using _socket = await Deno.connect({ hostname, port, signal: AbortSignal.timeout(POLL_MS_MAX) });
}
