import { NodeError } from "../../../core/base/errors.ts";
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

/** Returns the error for a rejected client. See `explainLimit`. */
export function tooManyConnections(limit: ReachedLimit, countMax: number, isLowered = false): NodeError {
  const reason = explainLimit(limit, countMax, isLowered);
  const message = `Cannot accept the connection: the node has too many connections; ${reason}`;
  return new NodeError("too_many_connections", message, { limit });
}
