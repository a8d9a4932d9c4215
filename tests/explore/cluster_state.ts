/** A cluster state, represented by the IDs of its interned parts. */
import { type Budget, BUDGET_MAX, BUDGET_NAMES } from "./scope.ts";

export interface ClusterState {
  /** The local state of each node, starting with node 1. */
  readonly nodes: readonly number[];
  readonly history: number;
  /** The consumed budget, packed into bit fields. */
  readonly used: number;
  /** The sorted IDs of the messages in flight, including duplicates. */
  readonly messages: readonly number[];
}

const BITS = Math.log2(BUDGET_MAX + 1);

export function usedOf(used: number, name: keyof Budget): number {
  return (used >>> (BUDGET_NAMES.indexOf(name) * BITS)) & BUDGET_MAX;
}

export function use(used: number, name: keyof Budget): number {
  return used + (1 << (BUDGET_NAMES.indexOf(name) * BITS));
}

/**
 * Returns the messages in flight after an event.
 * @param removed the position of the message to remove, or -1 for none
 * @param sent the messages to add
 */
export function messagesAfter(
  messages: readonly number[],
  removed: number,
  sent: readonly number[],
): readonly number[] {
  const after = [...messages];
  if (removed !== -1) after.splice(removed, 1);
  for (const id of sent) {
    let at = after.length;
    while (at > 0 && after[at - 1]! > id) at--;
    after.splice(at, 0, id);
  }
  return after;
}
