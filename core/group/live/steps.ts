/** Spreads work that grows with the number of queries or subscribers over several turns of the event loop. */

/** Yields the estimated microseconds of each step. Estimates, unlike a clock, also work in the simulator. */
export type Steps = Generator<number, void>;

export const STEP_US = { lookup: 0.02, hashedByte: 0.025, visit: 0.5, indexItem: 0.1, update: 15 };
const TURN_US_MAX = 2_000;

/** Runs the steps that fit in one turn, and returns whether the work is finished. */
export function runTurn(steps: Steps): boolean {
  for (let us = 0; us < TURN_US_MAX;) {
    const { done, value } = steps.next();
    if (done) return true;
    us += value;
  }
  return false;
}
