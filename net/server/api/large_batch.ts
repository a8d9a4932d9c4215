/** Bodies of batches that take long to read: the thread that reads them also sends heartbeats. */
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { decodeUtf8, JsonReader, ValueBudget } from "./json_body.ts";
import { BatchRequestBody, StatementOrText } from "./schemas.ts";
import { type Output, validate } from "./validate.ts";

/** A body that is smaller takes a few milliseconds. */
export const LARGE_BATCH_BYTES = 256 * 1024;
/** Between two looks at the clock. */
const STATEMENTS_EACH = 64;

export interface Turns {
  nowMs(): number;
  /** Lets other work go on. */
  pause(): Promise<void>;
  /** How long one turn may be. */
  readonly turnMsMax: number;
}

/**
 * Decodes and checks the JSON body of a batch as `decodeJsonBody` and `validate` do, one statement after the other, with pauses.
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
  // What stands for the statements is checked as the rest is: there must be one.
  const body = statements.length === 0 ? others : { ...others as object, statements: [{ sql: "SELECT 1" }] };
  return { ...validate(BatchRequestBody, body), statements };
}
