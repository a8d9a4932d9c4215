import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { CancelSignal, Clock } from "../../../core/base/ports.ts";
import type { Sql } from "../../../core/service/sql.ts";
import { KEEPALIVE_PART, type SpooledResult } from "../../../core/sql/values.ts";
import type { PendingResponses } from "./pending_responses.ts";

export interface SpooledPartsDeps {
  readonly node: Pick<Sql, "readSpooled" | "closeSpooled">;
  readonly responses: PendingResponses;
  readonly database: string;
  readonly signal: CancelSignal;
  /** The result never expires between two parts, so the caller must limit how long its client may pause. */
  readonly clock: Pick<Clock, "after">;
}

/** `spooledResultsMax` bounds the memory of parts up to this size. A larger part contains a large row. */
const ORDINARY_BYTES_MAX = 2 * LIMITS.spoolPartBytes;
/** A result survives two lost calls in a row. */
const KEEPALIVE_MS = LIMITS.spoolIdleMsMax / 4;

/**
 * Yields the parts of a spooled result, and reads each one only when the caller asks for it. The result is released
 * however the iteration ends.
 * @throws NodeError if any part cannot be returned
 */
export async function* spooledParts(
  result: SpooledResult,
  { node, responses, database, signal, clock }: SpooledPartsDeps,
): AsyncGenerator<Uint8Array> {
  const keepAlive = (): void => {
    stopTimer = clock.after(KEEPALIVE_MS, keepAlive);
    // The next read reports any lasting failure.
    Promise.try(() => node.readSpooled(result, KEEPALIVE_PART)).catch(() => {});
  };
  let stopTimer = clock.after(KEEPALIVE_MS, keepAlive);
  try {
    for (let part = 0; part < result.partCount; part += 1) {
      const bytes = await node.readSpooled(result, part);
      if (signal.aborted) {
        throw new NodeError("cancelled", "Query stopped: it was canceled while its rows were sent");
      }
      const rejection = bytes.length > ORDINARY_BYTES_MAX
        ? responses.queryRejection(database, bytes.length)
        : undefined;
      if (rejection !== undefined) throw rejection;
      yield bytes;
    }
  } finally {
    stopTimer();
    node.closeSpooled(result);
  }
}
