import { toNodeTimeoutMs } from "../values/call_arguments.ts";
import { isWalraftError } from "../walraft_error.ts";
import type { Call, Json } from "./attempt.ts";
import type { CallRunner } from "./call_runner.ts";

/** The longest statement timeout that a node accepts from an administrator: 24 days. */
export const LONGEST_MS = 2_073_600_000;

/** Converts the client's timeout to the one that is sent to the node. */
export type ToNodeMs = (ms: number) => number;

/**
 * Runs a call that carries SQL. A timeout above 10 minutes is rejected for tokens without the admin role.
 * The call is then sent again with 10 minutes.
 */
export function runLongCall(runner: CallRunner, toCall: (toNodeMs: ToNodeMs) => Call): Promise<Json> {
  const call = toCall((ms) => toNodeTimeoutMs(ms, LONGEST_MS));
  if (call.timeoutMs <= toNodeTimeoutMs(Infinity)) return runner.run(call);
  return runner.run(call).catch((error) => {
    const isTooLong = isWalraftError(error) && String(error.details.field).endsWith("timeout_ms");
    if (!isTooLong || error.mayHaveCommitted) throw error;
    return runner.run(toCall(toNodeTimeoutMs));
  });
}
