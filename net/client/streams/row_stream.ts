/** The part of `stream()` that databases and transactions share. */
import { ReportedCall, type ReportTarget } from "../call_reports.ts";
import type { CallTrace } from "../calls/call_trace.ts";
import { cancelledBy } from "../calls/signals.ts";
import type { SqlStatement } from "../values/row_types.ts";

/** The rows of one query. The first iteration sends it, and leaving the loop releases it. */
export type RowStream<Row> = AsyncGenerator<Row, void, undefined>;

/** Yields the rows of each batch, and reports the whole stream as one call. */
export async function* rowStream<Row>(
  target: ReportTarget,
  statement: SqlStatement,
  signal: AbortSignal | undefined,
  batchesOf: (trace: CallTrace) => AsyncIterable<readonly Row[]>,
): RowStream<Row> {
  const call = new ReportedCall(target, [statement]);
  let rowCount = 0;
  try {
    for await (const rows of batchesOf(call.trace)) {
      for (const row of rows) {
        if (signal?.aborted) throw cancelledBy(signal);
        rowCount++;
        yield row;
      }
    }
  } catch (error) {
    throw call.fail(error);
  } finally {
    call.end({ rows: { length: rowCount } });
  }
}
