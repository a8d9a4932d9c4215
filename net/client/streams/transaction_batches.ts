/** Implements `Transaction.stream`. Each part is a request of the transaction, so other statements can run in between. */
import type { Json } from "../calls/attempt.ts";
import type { Runtime } from "../calls/runtime.ts";
import { cancelledBy, onAbort } from "../calls/signals.ts";
import { type HranaResult, toStatementResult } from "../transactions/hrana_values.ts";
import type { QueryOptions } from "../values/row_types.ts";
import { RowLines } from "./row_lines.ts";

/** `cursor` is absent once the result has ended. */
interface RowPart {
  readonly lines: string;
  readonly cursor?: number;
}

export interface CursorRequests {
  /** A transaction that has written returns the whole result. */
  open(): Promise<RowPart | HranaResult>;
  send(request: Json): Promise<unknown>;
  readonly runtime: Pick<Runtime, "startTimer">;
  readonly signal: AbortSignal | undefined;
  /** One of these aborts when the transaction ends. The caller may never resume the stream after that. */
  readonly endSignals: readonly (AbortSignal | undefined)[];
}

/** A node closes a transaction after a minute without a request. */
const KEEPALIVE_MS = 20_000;

export async function* transactionBatches<Row extends object>(
  { open, send, runtime, signal, endSignals }: CursorRequests,
  options: QueryOptions,
): AsyncGenerator<Row[]> {
  const first = await open();
  if (!("lines" in first)) return yield toStatementResult<Row>(first, options).rows;
  let part = first;
  const keepAlive = (): void => {
    stopTimer = runtime.startTimer(KEEPALIVE_MS, keepAlive);
    send({ type: "get_autocommit" }).catch(() => stopTimer());
  };
  let stopTimer = runtime.startTimer(KEEPALIVE_MS, keepAlive);
  const stop = (): void => {
    stopTimer();
    for (const stopListening of stops) stopListening();
  };
  const release = async (): Promise<void> => {
    stop();
    // If this fails, the transaction has ended, which releases the result too.
    if (part.cursor !== undefined) await send({ type: "close_rows", cursor: part.cursor }).catch(() => {});
  };
  const stops = [onAbort(signal, release), ...endSignals.map((each) => onAbort(each, stop))];
  if (endSignals.some((each) => each?.aborted)) stop();
  const result = new RowLines<Row>(options);
  try {
    yield result.parse(part.lines);
    while (part.cursor !== undefined) {
      if (signal?.aborted) throw cancelledBy(signal);
      part = await send({ type: "next_rows", cursor: part.cursor }) as RowPart;
      yield result.parse(part.lines);
    }
  } finally {
    await release();
  }
}
