import { NodeError, toErrorRecord } from "../base/errors.ts";
import type { TransactionMessage, TransactionResults } from "./messages.ts";
import { packResponses } from "./packed_results.ts";
import type { EncodedFields } from "../sql/values.ts";
import type { Changes, WriterSession } from "../sql/writer/writer_session.ts";

/** The result of a step, without the fields that identify the message. */
export type StepResults = Pick<
  TransactionResults,
  "responses" | "isOpen" | "bodies" | "parts" | "systemTables" | "died"
>;

export type Encoded = Pick<StepResults, "bodies" | "parts">;

/**
 * Runs one step of an interactive transaction.
 *
 * @param encode converts the committed pages into entry bodies
 */
export function runTransactionStep(
  session: WriterSession,
  { step, batchNumber }: Pick<TransactionMessage, "step" | "batchNumber">,
  encode: (changes: Changes) => Encoded,
): StepResults {
  try {
    if (step.kind === "run" && step.begin !== undefined) session.beginTransaction(step.begin.client);
  } catch (error) {
    return failedStep(error);
  }
  // The buffer is allocated on every call because it is transferred to another thread.
  let fields: EncodedFields = { format: "json", count: 0, bytes: new Uint8Array(0) };
  let encoded: Encoded = { bodies: [] };
  let systemTables: StepResults["systemTables"];
  try {
    switch (step.kind) {
      case "begin":
        session.beginTransaction(step.client);
        break;
      case "run":
        fields = session.runInTransaction(step);
        break;
      case "commit": {
        const batch = session.commitTransaction(batchNumber);
        encoded = encode(batch);
        systemTables = batch.systemTables;
        break;
      }
      case "rollback":
        session.rollBackTransaction();
        break;
    }
    const responses = packResponses([{ ok: true, value: fields }]);
    return { responses, isOpen: session.hasTransaction, ...encoded, systemTables, died: false };
  } catch (error) {
    return { ...failedStep(error), isOpen: session.hasTransaction, died: session.isDead };
  }
}

/** Returns the result of a `part` step. */
export function partStep(body: Uint8Array | undefined): StepResults {
  if (body !== undefined) return { responses: packResponses([]), isOpen: true, bodies: [body], died: false };
  return failedStep(
    new NodeError("engine_failed", "Cannot commit: the executor was lost; nothing was changed"),
  );
}

/** Returns the result for a step that could not run. The session must be closed. */
export function failedStep(error: unknown): StepResults {
  const responses = packResponses([{ ok: false, error: toErrorRecord(error) }]);
  return { responses, isOpen: false, bodies: [], died: true };
}
