import { LIMITS } from "../../../core/base/limits.ts";

/** The limit that caused a connection to be rejected. */
export interface ReachedLimit {
  readonly name: "connections" | "connections_per_address";
  readonly value: number;
}

/**
 * Describes the limit and how to raise it.
 * @param countMax the listener's limit for all addresses
 * @param isLowered whether the node has a memory budget
 */
export function explainLimit({ name, value }: ReachedLimit, countMax: number, isLowered = false): string {
  const scope = name === "connections"
    ? "on this port"
    : `per client address, out of ${countMax} on this port`;
  const raise = countMax < LIMITS.connectionCountMax
    ? `, or raise ${isLowered ? "--memory" : "ulimit -n"}`
    : "";
  return `the limit is ${value} ${scope}; close idle ones${raise}`;
}
