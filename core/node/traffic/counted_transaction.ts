import type { Milliseconds } from "../../base/ids.ts";
import { replacing } from "../../base/replacing.ts";
import type { PageWriter } from "../../service/pages.ts";
import type { Transaction, TransactionAccess } from "../../service/sql.ts";

/** Records one completed call, given its start time. */
export type Count = (startMs: Milliseconds) => void;

export interface Counts {
  readonly nowMs: () => Milliseconds;
  readonly read: Count;
  readonly write: Count;
}

/**
 * Wraps a transaction so that each query counts as a read. The commit counts as one write if the transaction
 * held the write lock.
 */
export function countedTransaction(
  transaction: Transaction,
  access: TransactionAccess,
  counts: Counts,
): Transaction {
  let hasWriter = access === "write";
  return replacing(transaction, {
    async run(statement, options) {
      const startMs = counts.nowMs();
      const fields = await transaction.run(statement, options);
      if (options.needsWriter === true) hasWriter = true;
      else if (options.isDescribed !== true) counts.read(startMs);
      return fields;
    },
    async commit(timeoutMs) {
      const startMs = counts.nowMs();
      const response = await transaction.commit(timeoutMs);
      if (hasWriter) counts.write(startMs);
      return response;
    },
  });
}

/** Wraps a page writer so that each commit counts as a write. */
export function countedPageWriter(writer: PageWriter, counts: Counts): PageWriter {
  return replacing(writer, {
    async commit(base, pages, timeoutMs) {
      const startMs = counts.nowMs();
      const commit = await writer.commit(base, pages, timeoutMs);
      commit.committed.then(() => counts.write(startMs), () => {});
      return commit;
    },
  });
}
