import type { Milliseconds } from "../../core/base/ids.ts";
import type { Random } from "../../core/base/ports.ts";

interface BackoffRange {
  readonly backoffMsMin: Milliseconds;
  readonly backoffMsMax: Milliseconds;
}

/**
 * Returns the delay before the next connection attempt. The delay doubles with each failure. It is then
 * scaled by a random factor from 0.5 to 1, so that nodes do not all reconnect to a peer simultaneously.
 * @param failures the number of consecutive failed attempts, starting at 1
 */
export function backoffMs(failures: number, range: BackoffRange, random: Random): Milliseconds {
  // Cap the exponent so that the result stays finite.
  const doubled = range.backoffMsMin * 2 ** Math.min(Math.max(failures, 1) - 1, 30);
  const step = Math.min(doubled, range.backoffMsMax);
  return step * (0.5 + random.next() / 2);
}
