import type { Milliseconds } from "../../base/ids.ts";
import { replacing } from "../../base/replacing.ts";
import type { PageWriter } from "../../service/pages.ts";
import type { Transaction, TransactionAccess } from "../../service/sql.ts";

/** What a client has done, and how long that took is known. */
export type Count = (startMs: Milliseconds) => void;

export interface Counts {
  readonly nowMs: () => Milliseconds;
  readonly read: Count;
  readonly write: Count;
}

/** Its queries count as reads; its commit counts as one write if it had the writer. */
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

/** Each commit counts as a write. */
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
