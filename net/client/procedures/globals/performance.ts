/** Uses the wall clock, since QuickJS has no high-resolution timer. */
export const performance = { timeOrigin: 0, now: (): number => Date.now() };
