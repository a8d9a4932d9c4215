import type { Milliseconds } from "../ids.ts";
import type { Clock } from "../ports.ts";

/** Resolves after at least `delayMs`. A delay of 0 yields to the event loop. */
export function sleep(clock: Pick<Clock, "after">, delayMs: Milliseconds): Promise<void> {
  return new Promise((resolve) => void clock.after(delayMs, resolve));
}

/** Short enough to add no noticeable delay to a shutdown or a leadership transfer. */
const POLL_MS = 10;

/** Polls until the condition holds or the deadline has passed. */
export async function sleepUntil(
  clock: Pick<Clock, "after" | "nowMs">,
  condition: () => boolean,
  deadlineMs: Milliseconds,
): Promise<void> {
  while (!condition() && clock.nowMs() < deadlineMs) await sleep(clock, POLL_MS);
}
