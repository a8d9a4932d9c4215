import type { Milliseconds } from "./ids.ts";
import type { Clock } from "./ports.ts";

/** Resolves after at least `delayMs`. A delay of 0 yields to the event loop. */
export function sleep(clock: Pick<Clock, "after">, delayMs: Milliseconds): Promise<void> {
  return new Promise((resolve) => void clock.after(delayMs, resolve));
}
