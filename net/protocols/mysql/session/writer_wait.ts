import { NodeError } from "../../../../core/base/errors.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Clock } from "../../../../core/base/ports.ts";
import type { Sql } from "../../../../core/service/sql.ts";
import { MysqlFailure } from "../failure.ts";

export interface WriterWait {
  readonly node: Sql;
  readonly clock: Clock;
  readonly database: string;
  /** The activity id of the write that may have to wait. */
  readonly activityId: string;
  /** The lock wait timeout. */
  readonly timeMs: Milliseconds;
}

/**
 * The interval between checks of whether a statement is waiting for the write lock. The first check happens
 * only after the full timeout has elapsed.
 */
const POLL_MS = 1_000;
/** If less than this much of the timeout remains, the wait counts as timed out, which avoids another check. */
const SLACK_MS = 100;
/** Longer than the usual wait for other writes, but well below MySQL's shortest lock timeout of one second. */
const BLOCKED_MS = 250;

/**
 * Runs a statement, canceling it if it waits too long for the database's write lock. Without this timeout, an
 * application that alternates writes between two connections would deadlock. The waiting connection gets an
 * error, and the lock holder continues. Execution time does not count toward the timeout.
 */
export async function withinWait<Response>(
  run: () => Promise<Response>,
  wait: WriterWait,
): Promise<Response> {
  const { clock, timeMs } = wait;
  let isOver = false;
  let ending: Promise<boolean> | undefined;
  const look = async (): Promise<boolean> => {
    const leftMs = await endWait(wait);
    if (leftMs > 0 && !isOver) stop = clock.after(leftMs, () => ending = look());
    return leftMs === 0;
  };
  let stop = clock.after(timeMs, () => ending = look());
  try {
    return await run();
  } catch (error) {
    const isCancelled = error instanceof NodeError && error.code === "cancelled";
    if (!isCancelled || ending === undefined || !await ending) throw error;
    throw new MysqlFailure(1205, "HY000", "Lock wait timeout exceeded; try restarting transaction");
  } finally {
    isOver = true;
    stop();
  }
}

/**
 * Calls `action` once if a statement is kept waiting for the write lock. Returns a function that ends the watch.
 * @param assumesBlocked the result of a check that is late or inconclusive
 */
export function whenBlocked(wait: WriterWait, assumesBlocked: boolean, action: () => void): () => void {
  const { clock } = wait;
  let isOver = false;
  const look = async (): Promise<void> => {
    const late = Promise.withResolvers<undefined>();
    if (assumesBlocked) stop = clock.after(BLOCKED_MS, () => late.resolve(undefined));
    const isBlocked = await Promise.race([waitsForWriter(wait), late.promise]);
    stop();
    if (isOver) return;
    if (isBlocked ?? assumesBlocked) action();
    else stop = clock.after(BLOCKED_MS, look);
  };
  let stop = clock.after(BLOCKED_MS, look);
  return () => {
    isOver = true;
    stop();
  };
}

/** Returns undefined if the activity report fails, or may have been truncated before the statement. */
async function waitsForWriter({ node, database, activityId }: WriterWait): Promise<boolean | undefined> {
  const report = await node.activity(database, activityId).catch(() => undefined);
  if (report === undefined) return undefined;
  const { activities } = report;
  if (activities.some(({ id, state }) => id === activityId && state === "waits_for_writer")) return true;
  return activities.length < LIMITS.activitiesMax ? false : undefined;
}

/** Returns MySQL's error for NOWAIT in place of a timeout, and any other error unchanged. */
export function asNoWaitFailure(error: unknown): unknown {
  const isTimeout = error instanceof MysqlFailure
    ? error.number === 1205
    : error instanceof NodeError && error.code === "timeout";
  const message = "Statement aborted because lock(s) could not be acquired immediately and NOWAIT is set.";
  return isTimeout ? new MysqlFailure(3572, "HY000", message) : error;
}

/** @returns the delay before the next check, or 0 if the wait timed out and the statement was canceled */
async function endWait({ node, database, activityId, timeMs }: WriterWait): Promise<Milliseconds> {
  try {
    const { activities } = await node.activity(database);
    // A write may run preliminary queries before it waits for the lock. This search skips those queries and
    // their reservation.
    const waiting = activities.find(({ id, state, isReservation }) =>
      id === activityId && state === "waits_for_writer" && !isReservation
    );
    if (waiting === undefined) return POLL_MS;
    // A reservation gives way within seconds, so waiting for one cannot deadlock.
    if (activities.some(({ id, isReservation }) => isReservation && id === waiting.waitsFor)) return POLL_MS;
    if (waiting.stateMs + SLACK_MS < timeMs) return timeMs - waiting.stateMs;
    await node.cancel(database, activityId);
    return 0;
  } catch (error) {
    // The statement has already finished, or the cluster is temporarily unreachable.
    if (error instanceof NodeError) return POLL_MS;
    throw error;
  }
}
