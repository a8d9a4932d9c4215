import { NodeError } from "../../../../core/base/errors.ts";
import type { Milliseconds } from "../../../../core/base/ids.ts";
import type { Clock } from "../../../../core/base/ports.ts";
import type { Sql } from "../../../../core/service/sql.ts";
import { MysqlFailure } from "../failure.ts";

export interface WriterWait {
  readonly node: Sql;
  readonly clock: Clock;
  readonly database: string;
  /** Id of the write that may have to wait. */
  readonly activityId: string;
  /** `innodb_lock_wait_timeout` */
  readonly timeMs: Milliseconds;
}

/** Other members are asked so often whether a statement still waits: only after it has taken as long as it may wait. */
const LOOK_AGAIN_MS = 1_000;
/** A wait that is so much shorter is long enough: it is not looked at again for that. */
const SLACK_MS = 100;

/**
 * Runs a statement, and ends its wait for the writer of the database when the time is up. A program that writes with two connections in turns
 * holds itself up otherwise: the one that waits is told, and the one that has the writer goes on. The time that the statement itself takes does
 * not count.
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

/** @returns after what time to look again; 0: it has waited long enough, and was told to stop */
async function endWait({ node, database, activityId, timeMs }: WriterWait): Promise<Milliseconds> {
  try {
    const { activities } = await node.activity(database);
    // What a write asks for before it waits has another id, or none.
    const waiting = activities.find(({ id, state }) => id === activityId && state === "waits_for_writer");
    if (waiting === undefined) return LOOK_AGAIN_MS;
    if (waiting.stateMs + SLACK_MS < timeMs) return timeMs - waiting.stateMs;
    await node.cancel(database, activityId);
    return 0;
  } catch (error) {
    // It has ended by itself, or nobody can be asked now.
    if (error instanceof NodeError) return LOOK_AGAIN_MS;
    throw error;
  }
}
