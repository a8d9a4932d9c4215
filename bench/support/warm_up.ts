/** Warms systems up until their rates are steady. V8 needs up to 15 seconds of load to optimize a request's code. */

/** The default limit of each system's warm-up. */
export const WARM_UP_SECONDS_MAX = 20;
/** The limit is divided into this many windows, and each rate is compared with the previous window's rate. */
const WINDOWS_MAX = 5;
/** A system is steady once a window is at most this much faster than the one before. */
const GAIN_MAX = 1.03;

export interface WarmUp {
  /** The time for which each system ran. */
  readonly seconds: number;
  /** False if the limit ended the warm-up while a system was still getting faster. */
  readonly isSteady: boolean;
  /** Each system's rate in its first turn. */
  readonly coldRates: readonly number[];
}

/**
 * Runs the systems in turns of one second, until each has been steady. All systems get the same time.
 * @param run applies the load, and returns its rate
 * @param secondsMax the limit for each system. Below one second, it is the length of a single turn.
 */
export async function warmUp<T>(
  systems: readonly T[],
  run: (system: T, seconds: number) => Promise<number>,
  secondsMax = WARM_UP_SECONDS_MAX,
): Promise<WarmUp> {
  const turnSeconds = Math.min(1, secondsMax);
  const window = Math.ceil(secondsMax / WINDOWS_MAX);
  const rates = systems.map((): number[] => []);
  const rising = new Set(rates);
  let seconds = 0;
  for (; seconds < secondsMax && rising.size > 0; seconds += turnSeconds) {
    for (const [at, own] of rates.entries()) {
      own.push(await run(systems[at]!, turnSeconds));
      if (hasLeveledOff(own, window)) rising.delete(own);
    }
  }
  return { seconds, isSteady: rising.size === 0, coldRates: rates.map(([first = NaN]) => first) };
}

function hasLeveledOff(rates: readonly number[], window: number): boolean {
  if (rates.length < 2 * window) return false;
  return sum(rates.slice(-window)) <= GAIN_MAX * sum(rates.slice(-2 * window, -window));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
