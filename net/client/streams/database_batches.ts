/** Implements `Database.stream`, over `POST /v1/databases/{database}/stream`. */
import type { Call } from "../calls/attempt.ts";
import { downloadStream, joinedText } from "../calls/bounded_body.ts";
import type { CallTrace } from "../calls/call_trace.ts";
import { streamLost } from "../calls/event_reader.ts";
import { type BodyReader, readingAhead, READS_AHEAD } from "../calls/read_ahead.ts";
import { pauseMs } from "../calls/retry.ts";
import { NEVER_ABORTED } from "../calls/signals.ts";
import { type QueryTarget, toQueryCall } from "../query_calls.ts";
import { toNodeTimeoutMs } from "../values/call_arguments.ts";
import type { QueryOptions, SqlStatement } from "../values/row_types.ts";
import { isWalraftError } from "../walraft_error.ts";
import { invalidStream, RowLines } from "./row_lines.ts";

/** A node waits for a slow client only if the result is larger than this, so a smaller one is read immediately. */
const FIRST_BATCH_BYTES = 256 * 1024;
/** While its query runs, a node sends an empty line every 3 seconds. */
const IDLE_MS_MIN = 8_000;
/** Each run can be expensive, so a stream that is lost before its first row gets only a few. */
const RUNS_MAX = 3;
/** A node's limit for a buffered result. Every result that `query` could return fits. */
const READ_AHEAD_BYTES_MAX = 64 * 1024 * 1024;
const NEWLINE = 0x0a;
const CLOSING_BRACE = 0x7d;

/** Encodes the request immediately, because the caller may change its parameters before it reads the first row. */
export function databaseBatches<Row extends object>(
  target: QueryTarget,
  statement: SqlStatement,
  options: QueryOptions,
): (trace: CallTrace) => AsyncGenerator<Row[]> {
  const call = toQueryCall(target, statement, options, toNodeTimeoutMs);
  return (trace) =>
    batchesOf<Row>(target, { ...call, path: `${target.path}/stream`, query: undefined, trace }, options);
}

async function* batchesOf<Row extends object>(
  { runner }: QueryTarget,
  call: Call,
  options: QueryOptions,
): AsyncGenerator<Row[]> {
  for (let runs = 1;; runs++) {
    // The runner has already retried a request that gets no response.
    let mayRerun = false;
    const open = async (signal: AbortSignal): Promise<Response> => {
      const response = await runner.open({ ...call, signal });
      mayRerun = runs < RUNS_MAX;
      return response;
    };
    const body = downloadStream(open, {
      signal: options.signal,
      idleMs: Math.max(call.timeoutMs, IDLE_MS_MIN),
      startTimer: (ms, callback) => runner.runtime.startTimer(ms, callback),
    });
    const reader = READS_AHEAD in options
      ? readingAhead(body.getReader(), READ_AHEAD_BYTES_MAX)
      : body.getReader();
    const result = new RowLines<Row>(options);
    try {
      for await (const lines of completeLines(reader, runner.answerBytesMax)) {
        const rows = result.parse(lines);
        if (rows.length > 0) mayRerun = false;
        yield rows;
      }
      if (result.index === undefined) throw streamLost("it ended before its last row; run the query again");
      return runner.sawIndex(result.index);
    } catch (error) {
      if (!mayRerun || options.signal?.aborted || !isWalraftError(error) || error.retry !== "safe") {
        throw error;
      }
      await runner.runtime.sleep(pauseMs(runs, runner.runtime.random()), options.signal ?? NEVER_ABORTED);
    }
  }
}

/** Yields the body in runs of complete lines, and reads only when it is asked for more. */
async function* completeLines(
  reader: BodyReader,
  lineBytesMax: number,
): AsyncGenerator<string> {
  let chunks: Uint8Array[] = [];
  let totalBytes = 0;
  let lineBytes = 0;
  try {
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      const chunk = part.value;
      const end = chunk.lastIndexOf(NEWLINE) + 1;
      totalBytes += chunk.length;
      lineBytes = (end === 0 ? lineBytes : 0) + chunk.length - end;
      if (lineBytes > lineBytesMax) {
        throw invalidStream(`a row is larger than ${lineBytesMax} bytes; raise answerBytesMax`);
      }
      // An object may be an error, after which the node cuts the connection.
      const isDue = end > 0 && (totalBytes > FIRST_BATCH_BYTES || chunk[end - 2] === CLOSING_BRACE);
      if (!isDue) {
        chunks.push(chunk);
        continue;
      }
      yield joinedText([...chunks, chunk.subarray(0, end)]);
      chunks = [chunk.subarray(end)];
    }
    if (lineBytes === 0) yield joinedText(chunks);
  } finally {
    reader.cancel().catch(() => {});
  }
}
