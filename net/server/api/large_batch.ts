/** Parses large batch bodies incrementally, so that parsing does not block the thread that sends heartbeats. */
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { decodeUtf8, JsonReader, ValueBudget } from "./json_body.ts";
import { BatchRequestBody, StatementOrText } from "./schemas.ts";
import { type Output, validate } from "./validate.ts";

/** The size at which a batch is parsed incrementally. A smaller body takes only a few milliseconds to parse. */
export const LARGE_BATCH_BYTES = 256 * 1024;
/** The number of statements between clock checks. */
const STATEMENTS_EACH = 64;

interface Turns {
  nowMs(): number;
  /** Yields to the event loop. */
  pause(): Promise<void>;
  /** The maximum time between yields. */
  readonly turnMsMax: number;
}

/**
 * Decodes and validates a JSON batch like `decodeJsonBody` and `validate`, but one statement at a time,
 * yielding periodically.
 *
 * @throws NodeError bad_request, body_too_large
 */
export async function readLargeBatch(
  bytes: Uint8Array,
  turns: Turns,
): Promise<Output<typeof BatchRequestBody>> {
  const statements: Output<typeof StatementOrText>[] = [];
  let turnEndMs = turns.nowMs() + turns.turnMsMax;
  const take = async (statement: unknown): Promise<void> => {
    if (statements.length === LIMITS.statementsPerBatchMax) {
      const message = `Field "statements" must have at most ${statements.length} items`;
      throw new NodeError("bad_request", message, { field: "statements" });
    }
    statements.push(validate(StatementOrText, statement, ["statements", statements.length]));
    if (statements.length % STATEMENTS_EACH !== 0 || turns.nowMs() < turnEndMs) return;
    await turns.pause();
    turnEndMs = turns.nowMs() + turns.turnMsMax;
  };
  const reader = new JsonReader(decodeUtf8(bytes), new ValueBudget(LIMITS.batchValuesMax));
  const others = await reader.readWithList("statements", take);
  // The schema requires a statement, so use a placeholder while validating the other fields.
  const body = statements.length === 0 ? others : { ...others as object, statements: [{ sql: "SELECT 1" }] };
  return { ...validate(BatchRequestBody, body), statements };
}
