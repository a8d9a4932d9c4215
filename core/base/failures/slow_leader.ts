/** The errors of a mount's calls to a slow or unreachable cluster. */
import { NodeError } from "../errors.ts";

/** No node responded to the call. */
export class Unreachable extends NodeError {}

/** These codes are final for a user's SQL. For a mount's own SQL, they show that an executor was too slow. */
export function isSlownessCode(code: unknown): boolean {
  return code === "statement_timeout" || code === "engine_failed";
}

/** Converts the error of a mount's call to a `timeout` if a slow leader caused it. */
export function asTimeoutIfSlow(error: NodeError): NodeError {
  if (!isSlownessCode(error.code)) return error;
  return new NodeError("timeout", `The leader was too slow; try again (${error.message})`);
}
