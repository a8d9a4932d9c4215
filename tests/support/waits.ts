/** Waits that have a deadline in real time, and that never advance a manual clock during real I/O. */
import type { ManualClock } from "./manual_clock.ts";
import { finishedIoCount, isIoInFlight } from "./real_io.ts";

/** The timeout for an expected event. Only a failing test waits this long. */
const WAIT_MS = 60_000;
/** A clock stands still for at most this many calls, or a test that floods a port could never advance it. */
const CALLS_PER_STEP_MAX = 200;

const turn = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, 0));

/** Awaits the promise with a timeout, so that a test fails instead of hanging. */
export async function within<T>(promise: Promise<T>, what: string): Promise<T> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const expired = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`Timed out waiting for ${what}`)), WAIT_MS);
  });
  try {
    return await Promise.race([promise, expired]);
  } finally {
    clearTimeout(timer);
  }
}

/** Checks the condition between turns of the event loop until it holds. No manual clock advances. */
export async function until(done: () => boolean | Promise<boolean>, what: string): Promise<void> {
  const endMs = Date.now() + WAIT_MS;
  while (!await done()) {
    if (Date.now() > endMs) throw new Error(`Timed out waiting for ${what}`);
    await turn();
  }
}

/** Waits for the I/O that is in flight, and for the I/O that it causes. It requires `watchIo()`. */
export async function untilIoSettles(): Promise<void> {
  const countMax = finishedIoCount() + CALLS_PER_STEP_MAX;
  await until(() => !isIoInFlight() || finishedIoCount() > countMax, "the socket and file calls in flight");
}

/** Waits for an event that a timer causes. The clock advances only while no I/O is in flight. */
export async function advanceUntil(
  clock: ManualClock,
  stepMs: number,
  done: () => boolean,
  what: string,
): Promise<void> {
  const endMs = Date.now() + WAIT_MS;
  for (;;) {
    await turn();
    await untilIoSettles();
    if (done()) return;
    if (Date.now() > endMs) throw new Error(`Timed out waiting for ${what}`);
    clock.advance(stepMs);
  }
}
