import { NodeError } from "../../../core/base/errors.ts";
import type { Clock, Random } from "../../../core/base/ports.ts";

export interface StoreDeps {
  readonly clock: Clock;
  readonly random: Random;
  /** Ends what is under way: the node stops. */
  readonly signal?: AbortSignal;
}

/** What is left of an object after this time belongs to a process that was killed: nobody writes one object for so long. */
export const UNFINISHED_MS_MAX = 7 * 86_400_000;

/** @param what that could not be done: `write shop/0000/….ltx to s3://bucket` */
export function archiveFailed(what: string, reason: string, cause?: unknown): NodeError {
  return new NodeError("archive_failed", `Cannot ${what}: ${reason}`, {}, { cause });
}
