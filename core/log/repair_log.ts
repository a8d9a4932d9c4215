/** Brings damaged entries of a log back where they lay, before the log is opened. */
import type { LogIndex, LogPosition } from "../base/ids.ts";
import type { Disk, DiskFile } from "../base/ports.ts";
import type { Entry } from "../raft/message.ts";
import {
  chainHash,
  chainHashOfBody,
  encodeRecord,
  isNote,
  RECORD_ALIGNMENT_BYTES,
  type RecordHeader,
  recordSize,
} from "./record.ts";
import { type Recovered, recoverLog, type RecoverOptions } from "./recovery.ts";
import { decodeSegmentHeader, type LogBase, SEGMENT_HEADER_BYTES } from "./segment_header.ts";
import { SegmentScanner } from "./segment_scanner.ts";
import { type SegmentInfo, SegmentTable } from "./segment_table.ts";

/** What the sound bytes behind damaged entries say about the last one of them. */
type Proof =
  /** Its running hash. */
  | { readonly index: LogIndex; readonly hash: number }
  /** The record that continues it. */
  | { readonly next: RecordHeader };

interface Gap {
  readonly segment: SegmentInfo;
  /** The sound entry before the damaged ones. */
  readonly before: LogBase;
  /** Where their records lie. */
  readonly from: LogPosition;
  readonly end: LogPosition;
  readonly proof: Proof;
}

/**
 * Asks for each damaged entry and writes it again, if the running hash proves that it is the one that lay there. The log
 * is then what it was, uncommitted entries included.
 */
export class LogRepair {
  readonly #disk: Disk;
  readonly #options: Omit<RecoverOptions, "onEntry">;
  /** The first damaged entries. Undefined: not looked for, which reads the whole log; `unproven`: nobody can help. */
  #gap: Gap | "unproven" | undefined;
  #repairedFrom: LogIndex | undefined;

  constructor(disk: Disk, options: Omit<RecoverOptions, "onEntry">) {
    this.#disk = disk;
    this.#options = options;
  }

  /**
   * @param ask for an entry as one of the members has it; null when it has none. What it throws is thrown on
   * @returns whether the log is sound again; if not, another member may have what is missing
   */
  async run(ask: (index: LogIndex) => Promise<Entry | null>): Promise<boolean> {
    for (;;) {
      this.#gap ??= await this.#findGap();
      if (this.#gap === undefined) return true;
      const gap = this.#gap;
      const entries = gap === "unproven" ? undefined : await askForGap(gap, ask);
      if (gap === "unproven" || entries === undefined) return false;
      await rewriteRecords(this.#disk, gap.segment, gap.from, entries);
      this.#repairedFrom = gap.before.index;
      this.#gap = undefined;
    }
  }

  /** Undefined when the log is sound. */
  async #findGap(): Promise<Gap | "unproven" | undefined> {
    const recovered = await recoverLog(this.#disk, { ...this.#options, onEntry: () => {} });
    if (recovered.report.damaged.length === 0) return undefined;
    const gap = findGap(this.#disk, recovered);
    // The same place again: the disk does not keep what is written there.
    return gap === undefined || gap.before.index === this.#repairedFrom ? "unproven" : gap;
  }
}

/** Writes records over damaged ones; durable when it resolves. */
export async function rewriteRecords(
  disk: Disk,
  segment: SegmentInfo,
  from: LogPosition,
  entries: readonly Entry[],
): Promise<void> {
  const file = disk.openFile(segment.path, "write");
  try {
    let position = from;
    for (const entry of entries) {
      // Later records say how far the log was durable; this one claims what is true in any case.
      const note = entry.index - 1;
      file.writeAt(encodeRecord(entry, position, note), position - segment.startPosition);
      position += recordSize(entry.data.length);
    }
    await file.sync();
  } finally {
    file.close();
  }
}

/** The first damaged entries; undefined when nothing sound behind them proves what they were. */
function findGap(disk: Disk, { table, segments }: Recovered): Gap | undefined {
  const index = table.lastIndex;
  const before = { index, term: table.termAt(index) as number, hash: table.hashAt(index) as number };
  const segment = new SegmentTable(segments).atIndex(index + 1);
  if (segment === undefined) return undefined;
  const from = index < segment.firstIndex
    ? segment.startPosition + SEGMENT_HEADER_BYTES
    : table.positionAt(index) + recordSize(table.lengthAt(index));
  const next = segments[segments.indexOf(segment) + 1];
  const found = proofIn(disk, segment, from, index + 1, next?.firstIndex ?? Infinity) ??
    proofFrom(disk, next);
  return found === undefined ? undefined : { segment, before, from, ...found };
}

/** @param nextFirstIndex what this segment holds from there on is void */
function proofIn(
  disk: Disk,
  segment: SegmentInfo,
  from: LogPosition,
  index: LogIndex,
  nextFirstIndex: LogIndex,
): Pick<Gap, "end" | "proof"> | undefined {
  return withFile(disk, segment, (file) => {
    const scanner = new SegmentScanner(file, segment.startPosition);
    const corrupt = scanner.probe(from - segment.startPosition);
    if (corrupt.kind === "record" && corrupt.header.index === index) {
      // Only its body is damaged.
      const { hash, bodyLength } = corrupt.header;
      return { end: from + recordSize(bodyLength), proof: { index, hash } };
    }
    const offset = scanner.findRecord(from - segment.startPosition + RECORD_ALIGNMENT_BYTES);
    const behind = offset === undefined ? undefined : scanner.probe(offset);
    if (behind?.kind !== "record" || behind.header.index > nextFirstIndex) return undefined;
    const { position, syncedIndex, hash } = behind.header;
    if (isNote(behind.header, index)) return { end: position, proof: { index: syncedIndex, hash } };
    return { end: position, proof: { next: behind.header } };
  });
}

/** The next segment names the entry it continues. */
function proofFrom(disk: Disk, next: SegmentInfo | undefined): Pick<Gap, "end" | "proof"> | undefined {
  if (next === undefined) return undefined;
  const header = withFile(disk, next, (file) => {
    const bytes = new Uint8Array(SEGMENT_HEADER_BYTES);
    return decodeSegmentHeader(bytes.subarray(0, file.readAt(bytes, 0)));
  });
  return typeof header === "string" ? undefined : { end: next.startPosition, proof: header.base };
}

/** Undefined when the member has other entries there, or not all of them. They fit into one segment, and into memory. */
async function askForGap(
  { before, from, end, proof }: Gap,
  ask: (index: LogIndex) => Promise<Entry | null>,
): Promise<readonly Entry[] | undefined> {
  const entries: Entry[] = [];
  const lastIndex = "next" in proof ? proof.next.index - 1 : proof.index;
  let { hash } = before;
  let position = from;
  for (let index = before.index + 1; index <= lastIndex; index++) {
    const entry = await ask(index);
    if (entry === null || entry.index !== index) return undefined;
    hash = chainHash(hash, entry.term, index, entry.type, entry.data);
    position += recordSize(entry.data.length);
    if (hash !== entry.hash || position > end) return undefined;
    entries.push(entry);
  }
  return entries.length > 0 && isVerified(proof, hash) ? entries : undefined;
}

function isVerified(proof: Proof, hash: number): boolean {
  if (!("next" in proof)) return hash === proof.hash;
  const { term, index, type, bodyLength, bodyCrc } = proof.next;
  return chainHashOfBody(hash, term, index, type, bodyLength, bodyCrc) === proof.next.hash;
}

function withFile<T>(disk: Disk, segment: SegmentInfo, action: (file: DiskFile) => T): T {
  const file = disk.openFile(segment.path, "read");
  try {
    return action(file);
  } finally {
    file.close();
  }
}
