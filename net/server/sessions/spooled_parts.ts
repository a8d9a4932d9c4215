import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import type { Sql } from "../../../core/service/sql.ts";
import type { SpooledResult } from "../../../core/sql/values.ts";
import type { PendingResponses } from "./pending_responses.ts";

export interface SpooledPartsDeps {
  readonly node: Pick<Sql, "readSpooled" | "closeSpooled">;
  readonly responses: PendingResponses;
  readonly signal: CancelSignal;
}

/** `spooledResultsMax` bounds the memory of parts up to this size. A larger part contains a large row. */
const ORDINARY_BYTES_MAX = 2 * LIMITS.spoolPartBytes;

/**
 * Yields the parts of a spooled result, and reads each one only when the caller asks for it. The result is released
 * however the iteration ends.
 * @throws NodeError if any part cannot be returned
 */
export async function* spooledParts(
  result: SpooledResult,
  { node, responses, signal }: SpooledPartsDeps,
): AsyncGenerator<Uint8Array> {
  try {
    for (let part = 0; part < result.partCount; part += 1) {
      const bytes = await node.readSpooled(result, part);
      if (signal.aborted) {
        throw new NodeError("cancelled", "Query stopped: it was canceled while its rows were sent");
      }
      const rejection = bytes.length > ORDINARY_BYTES_MAX
        ? responses.queryRejection(bytes.length)
        : undefined;
      if (rejection !== undefined) throw rejection;
      yield bytes;
    }
  } finally {
    node.closeSpooled(result);
  }
}
