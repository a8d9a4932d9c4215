import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { sleep } from "../../base/async/sleep.ts";
import { timeText } from "../../base/text/time_text.ts";
import { DamageError } from "../../log/corruption.ts";
import type { Log } from "../../log/log.ts";
import { decodeEntryBody } from "../../pages/entry_body.ts";
import type { IndexRange } from "../../pages/history_times.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { type Entry, EntryType } from "../../raft/message.ts";

export interface SearchDeps {
  readonly store: PageStore;
  readonly log: Log;
  readonly clock: Clock;
  readonly repair: { entry(index: LogIndex): void };
}

/** Maximum bytes of entries read per event loop turn. A large transaction can fall between two samples. */
const SCAN_BYTES = 1024 * 1024;

/** A clock jump leaves several candidates for the state at a time. The archive cannot decide between them either. */
export class AmbiguousTime extends NodeError {}

/**
 * Returns the index of the last published entry whose time is at most `wallMs`; see `HistoryTimes`. The search
 * narrows the range with sampled timestamps and then scans the remaining entries.
 * @throws NodeError `view_expired` if the whole log is newer than `wallMs`, or the database's state is ambiguous
 * @throws NodeError `data_damaged` if an entry that the search needs is corrupt
 */
export async function indexAt(name: string, wallMs: Milliseconds, deps: SearchDeps): Promise<LogIndex> {
  const { store, clock } = deps;
  const [range, latest] = store.times.candidates(wallMs, clock.wallMs());
  if (range === undefined) {
    const oldestMs = store.times.notBefore(0);
    const begin = oldestMs === undefined ? "later" : `at ${timeText(oldestMs)}`;
    throw new NodeError(
      "view_expired",
      `Cannot read as of ${
        timeText(wallMs)
      }: this node's history begins ${begin}; walraft status shows what limits it`,
    );
  }
  const index = await scan(range, wallMs, deps);
  if (latest!.from === range.from) return index;
  const last = (latest!.to ?? store.publishedIndex + 1) - 1;
  const database = store.findAt(name, index);
  if (database === store.findAt(name, last) && (database?.changeIndexAt(last) ?? 0) <= index) return index;
  throw new AmbiguousTime(
    "view_expired",
    `Cannot read as of ${timeText(wallMs)}: a clock jump makes that time ambiguous; ` +
      `specify a log index from ${index} to ${last} instead`,
  );
}

async function scan(range: IndexRange, wallMs: Milliseconds, deps: SearchDeps): Promise<LogIndex> {
  const { store, log, clock } = deps;
  // The log may have expired through the end of the range.
  const isCompacted = range.from + 1 < log.firstIndex();
  const sampled = isCompacted ? store.times.lastBy(range, wallMs, store.publishedIndex) : undefined;
  if (sampled !== undefined) return sampled;
  const last = range.to === undefined ? store.publishedIndex : range.to - 1;
  let found = range.from;
  for (let from = Math.max(range.from + 1, log.firstIndex()); from <= last;) {
    const entries = intactEntries(from, last, deps);
    for (const entry of entries) {
      if (entry.type === EntryType.data && decodeEntryBody(entry.data).wallMs > wallMs) return found;
      found = entry.index;
    }
    from += entries.length;
    if (from <= last) await sleep(clock, 0);
    from = Math.max(from, log.firstIndex());
  }
  return found;
}

function intactEntries(from: LogIndex, to: LogIndex, { log, repair }: SearchDeps): Entry[] {
  try {
    return log.entries(from, to, SCAN_BYTES);
  } catch (error) {
    if (!(error instanceof DamageError)) throw error;
    const index = error.damaged[0]?.fromIndex ?? from;
    repair.entry(index);
    throw new NodeError(
      "data_damaged",
      `Cannot search the history by time: entry ${index} of the Raft log is corrupt; ` +
        "retry, and run walraft status if it is not repaired",
      {},
      { cause: error },
    );
  }
}

/**
 * Returns the time of a published entry. If the Raft log no longer has an intact copy of the entry, returns a
 * slightly earlier time, or undefined if none is known.
 */
export function timeAt(index: LogIndex, store: PageStore, log: Log): Milliseconds | undefined {
  const earlierMs = store.times.notAfter(index);
  if (index < log.firstIndex() || index > log.lastIndex()) return earlierMs;
  try {
    const [entry] = log.entries(index, index, SCAN_BYTES);
    return entry?.type === EntryType.data
      ? Math.max(earlierMs ?? 0, decodeEntryBody(entry.data).wallMs)
      : earlierMs;
  } catch (error) {
    if (!(error instanceof DamageError)) throw error;
    return earlierMs;
  }
}
