/** The timeouts and intervals of `SqlPool`. */

/** How long an idle executor is kept. An executor uses 50 MiB, and a replacement can start within 200 ms. */
export const IDLE_MS_MAX = 30_000;
/**
 * The idle timeout for an executor that has run a slow statement. It is shorter because the statement may
 * have used a lot of memory, which is released only when the process exits.
 */
export const IDLE_SLOW_MS_MAX = 5_000;
/** How long vector copies, and their executor, are kept after the last search. Rebuilding costs about one scan. */
export const IDLE_COPY_MS_MAX = 15 * 60_000;
/** Under a memory budget, the idle timeout for the executors that handle branches, uploads and restores. */
export const IDLE_FILES_MS_MAX = 1_000;

/**
 * If no executor has ever started successfully, the node exits after this many failed starts. Such failures
 * suggest a broken installation.
 */
export const FAILED_STARTS_MAX = 3;
/**
 * The delay before retrying a failed executor start. The delay doubles with each failure, up to the maximum.
 * If a write is waiting for an executor, its timeout can be reported up to this much later.
 */
export const RETRY_MS = { first: 100, max: 2_000 };

/** The interval between checks of busy executors and waiting jobs. */
export const CHECK_MS = 10;
/** Any more time between two ticks is a stall of the main thread. It is well below an executor's grace period. */
export const TICK_GAP_MS_MAX = 250;
