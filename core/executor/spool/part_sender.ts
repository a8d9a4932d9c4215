import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { QueryJob } from "../../sql/reader_session.ts";
import type { PartTiming, ResultPart } from "../messages.ts";

/**
 * Returns the options that make a query in an executor send its rows in parts. Each part restarts the time limit.
 * @param deadlineMs the deadline that no part can extend
 */
export function sendingParts(
  jobId: number,
  { stallMs, renewingBytes }: PartTiming,
  deadlineMs: Milliseconds,
  { clock, post }: { readonly clock: Pick<Clock, "nowMs">; readonly post: (message: ResultPart) => void },
): Pick<QueryJob, "deadlineMs" | "onPart"> {
  const renewed = (): Milliseconds => Math.min(deadlineMs, clock.nowMs() + stallMs);
  let [part, sentBytes, untilMs] = [0, 0, renewed()];
  return {
    deadlineMs: untilMs,
    onPart(bytes: Uint8Array): Milliseconds {
      post({ kind: "result_part", jobId, part: part++, bytes });
      sentBytes += bytes.length;
      return untilMs = sentBytes <= renewingBytes ? renewed() : untilMs;
    },
  };
}
