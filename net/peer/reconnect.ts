import type { Milliseconds } from "../../core/base/ids.ts";
import type { Random } from "../../core/base/ports.ts";

export interface BackoffRange {
  readonly backoffMsMin: Milliseconds;
  readonly backoffMsMax: Milliseconds;
}

/**
 * Returns the delay before the next connection attempt. The delay doubles with each failure and is jittered
 * between 50% and 100%, so that nodes that lost the same peer do not all reconnect simultaneously.
 *
 * @param failures the number of consecutive failed attempts, starting at 1
 */
export function backoffMs(failures: number, range: BackoffRange, random: Random): Milliseconds {
  // Cap the exponent so that the result stays finite.
  const doubled = range.backoffMsMin * 2 ** Math.min(Math.max(failures, 1) - 1, 30);
  const step = Math.min(doubled, range.backoffMsMax);
  return step * (0.5 + random.next() / 2);
}
