import { toErrorRecord } from "../base/errors.ts";
import type { TransactionMessage, TransactionResults } from "./messages.ts";
import { packResponses } from "./packed_results.ts";
import type { EncodedFields } from "../sql/values.ts";
import type { WriteBatch, WriterSession } from "../sql/writer/writer_session.ts";

/** What became of a step, without the names of the message it answers. */
export type StepResults = Pick<
  TransactionResults,
  "responses" | "isOpen" | "bodies" | "systemTables" | "died"
>;

/**
 * Does one step of a transaction over several requests.
 *
 * @param encode makes entry bodies of the pages a commit left
 */
export function runTransactionStep(
  session: WriterSession,
  { step, batchNumber }: Pick<TransactionMessage, "step" | "batchNumber">,
  encode: (batch: Pick<WriteBatch, "pages" | "pageCount">) => Uint8Array[],
): StepResults {
  // Made anew each time: the bytes are handed over to another thread.
  let fields: EncodedFields = { format: "json", count: 0, bytes: new Uint8Array(0) };
  let bodies: Uint8Array[] = [];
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
        bodies = encode(batch);
        systemTables = batch.systemTables;
        break;
      }
      case "rollback":
        session.rollBackTransaction();
        break;
    }
    const responses = packResponses([{ ok: true, value: fields }]);
    return { responses, isOpen: session.hasTransaction, bodies, systemTables, died: false };
  } catch (error) {
    return { ...failedStep(error), isOpen: session.hasTransaction, died: session.isDead };
  }
}

/** Nothing could be done, and the session is to be given up. */
export function failedStep(error: unknown): StepResults {
  const responses = packResponses([{ ok: false, error: toErrorRecord(error) }]);
  return { responses, isOpen: false, bodies: [], died: true };
}
