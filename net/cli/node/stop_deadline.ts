/** The overall deadline of a node's shutdown. Each step has its own limit, but a step can hang or start late. */
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";

/**
 * How long a node may take to stop after `--shutdown-delay`. This covers the limits for clients, the leadership
 * transfer and the last archive upload.
 */
export const STOP_MS_MAX = 25_000;

/** How often an overdue node checks whether its checkpoint has ended, and its time to close files afterward. */
const RECHECK_MS = 2_000;

interface StoppableNode {
  stop(): Promise<void>;
  isCheckpointing(): boolean;
}

/**
 * Stops the node, and returns whether it finished by the deadline. Otherwise, the caller must exit the process.
 * That is as safe as a crash, because every acknowledged write is already durable in the Raft log.
 *
 * A running checkpoint extends the deadline, because its duration depends on the amount of data, and operators
 * may rely on it to bring the `.db` files up to date.
 */
export async function stopByDeadline(
  node: StoppableNode,
  clock: Pick<Clock, "after">,
  delayMs: Milliseconds,
): Promise<boolean> {
  const overdue = Promise.withResolvers<false>();
  const check = (wasCheckpointing: boolean): void => {
    const isCheckpointing = node.isCheckpointing();
    if (isCheckpointing || wasCheckpointing) cancel = clock.after(RECHECK_MS, () => check(isCheckpointing));
    else overdue.resolve(false);
  };
  let cancel = clock.after(delayMs + STOP_MS_MAX, () => check(false));
  try {
    return await Promise.race([node.stop().then(() => true), overdue.promise]);
  } finally {
    cancel();
  }
}
