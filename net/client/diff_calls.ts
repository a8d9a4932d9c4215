/** Implements `Database.diff` and `Database.diffAll`. */
import { callLimits } from "./calls/call_limits.ts";
import type { Call, Json } from "./calls/attempt.ts";
import { downloadStream } from "./calls/bounded_body.ts";
import type { CallRunner } from "./calls/call_runner.ts";
import { toNodeTimeoutMs, toPointInTime } from "./values/call_arguments.ts";
import {
  type Diff,
  type DiffAllOptions,
  type DiffOptions,
  type RowDiff,
  toDiff,
  toRowDiff,
  type WholeDiff,
} from "./values/diff.ts";
import { WalraftError } from "./walraft_error.ts";

/**
 * The default timeout is long because the node reads both databases in full, and may first have to fetch them
 * from the archive.
 */
const DIFF_MS_DEFAULT = 600_000;

export async function diff(runner: CallRunner, path: string, options: DiffOptions): Promise<Diff> {
  return toDiff(await runner.run(toCall(`${path}/diff`, options)));
}

export async function diffAll(runner: CallRunner, path: string, options: DiffAllOptions): Promise<WholeDiff> {
  const call = toCall(`${path}/diff-all`, options);
  const lines = readLines(downloadStream((signal) => runner.open({ ...call, signal }), {
    signal: options.signal,
    idleMs: call.timeoutMs,
    startTimer: runner.runtime.startTimer,
  }));
  const first = await lines.next();
  if (first.done) throw endedEarly();
  const counted = toDiff(first.value);
  return { ...counted, rows: rowsOf(counted, lines) };
}

function toCall(path: string, options: DiffOptions): Call {
  const { from, fromAsOf, asOf, table, limit } = options;
  const [before, after] = [fromAsOf, asOf].map((pointInTime) =>
    pointInTime === undefined ? undefined : toPointInTime(pointInTime)
  );
  const fields = { from, from_as_of: before, as_of: after, table, limit };
  return {
    method: "POST",
    path,
    body: (remainingMs) => JSON.stringify({ ...fields, timeout_ms: toNodeTimeoutMs(remainingMs) }),
    sendsTimeout: true,
    isWrite: false,
    repeat: "always",
    purpose: "leader",
    ...callLimits(options, DIFF_MS_DEFAULT),
  };
}

async function* rowsOf({ tables }: Diff, lines: AsyncIterable<Json>): WholeDiff["rows"] {
  const byName = new Map(tables.map((table) => [table.table, table]));
  let missing = tables.reduce((sum, { added, changed, removed }) => sum + added + changed + removed, 0);
  for await (const line of lines) {
    const table = byName.get(line.table as string)!;
    for (const row of line.rows as RowDiff[]) {
      missing--;
      yield { table, row: toRowDiff(row) };
    }
  }
  // Check that all rows arrived. If the node aborts its response, a proxy may still end the response without
  // an error.
  if (missing > 0) throw endedEarly();
}

async function* readLines(stream: ReadableStream<Uint8Array>): AsyncGenerator<Json> {
  const reader = stream.getReader();
  const decoder = new TextDecoder();
  try {
    let begun = "";
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      const [first, ...others] = decoder.decode(part.value, { stream: true }).split("\n");
      const lines = [begun + first, ...others];
      begun = lines.pop()!;
      for (const line of lines) yield JSON.parse(line);
    }
  } finally {
    await reader.cancel().catch(() => {});
  }
}

function endedEarly(): WalraftError {
  return new WalraftError({
    code: "network_error",
    message: "Cannot list all differences: the response ended early; run the diff again",
    retry: "safe",
    mayHaveCommitted: false,
  });
}
