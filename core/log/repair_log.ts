/** Repairs corrupt entries in place before the log is opened. */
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

/**
 * Intact local data that can verify a peer's copy of a corrupt range. The data is checked against the last
 * entry of the range.
 */
type Proof =
  /** The entry's running hash. */
  | { readonly index: LogIndex; readonly hash: number }
  /** The header of the next record. */
  | { readonly next: RecordHeader };

interface Gap {
  readonly segment: SegmentInfo;
  /** The last intact entry before the corrupt range. */
  readonly before: LogBase;
  /** The start and end positions of the corrupt records. */
  readonly from: LogPosition;
  readonly end: LogPosition;
  readonly proof: Proof;
}

/**
 * Repairs corrupt entries by fetching copies from a peer and writing them in place. A copy is used only if
 * the running hash proves that it is identical to the original. The repair restores the log exactly,
 * including uncommitted entries.
 */
export class LogRepair {
  readonly #disk: Disk;
  readonly #options: Omit<RecoverOptions, "onEntry">;
  /**
   * The first corrupt range. It is cached because finding it requires reading the whole log. The value
   * `unproven` means that the range cannot be repaired, because no intact data is left to verify a peer's
   * copy.
   */
  #gap: Gap | "unproven" | undefined;
  #repairedFrom: LogIndex | undefined;

  constructor(disk: Disk, options: Omit<RecoverOptions, "onEntry">) {
    this.#disk = disk;
    this.#options = options;
  }

  /**
   * @param ask fetches an entry from one peer, or returns null if the peer lacks it; its errors are
   * propagated
   * @returns whether the log is now intact; if not, another peer may have the missing entries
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

  /** Returns undefined if the log is intact. */
  async #findGap(): Promise<Gap | "unproven" | undefined> {
    const recovered = await recoverLog(this.#disk, { ...this.#options, onEntry: () => {} });
    if (recovered.report.damaged.length === 0) return undefined;
    const gap = findGap(this.#disk, recovered);
    // If the same range is still corrupt after a repair, the disk is not retaining the writes.
    return gap === undefined || gap.before.index === this.#repairedFrom ? "unproven" : gap;
  }
}

/** Overwrites corrupt records, and resolves when the new ones are durable. */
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
      // Each record stores a synced index. The original value is lost, so use the preceding entry's index,
      // which is certainly durable.
      const note = entry.index - 1;
      file.writeAt(encodeRecord(entry, position, note), position - segment.startPosition);
      position += recordSize(entry.data.length);
    }
    await file.sync();
  } finally {
    file.close();
  }
}

/**
 * Returns the first corrupt range. Verifying a replacement requires intact data after the range, so the
 * result is undefined if there is none.
 */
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

/**
 * @param nextFirstIndex the next segment's first index; this segment's records are superseded from that index
 * onward
 */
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
      // The header is intact, so only the body is corrupt.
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

/** Takes the proof from the next segment's header, which identifies the preceding entry. */
function proofFrom(disk: Disk, next: SegmentInfo | undefined): Pick<Gap, "end" | "proof"> | undefined {
  if (next === undefined) return undefined;
  const header = withFile(disk, next, (file) => {
    const bytes = new Uint8Array(SEGMENT_HEADER_BYTES);
    return decodeSegmentHeader(bytes.subarray(0, file.readAt(bytes, 0)));
  });
  return typeof header === "string" ? undefined : { end: next.startPosition, proof: header.base };
}

/**
 * Fetches and verifies the entries of a gap. Returns undefined if the peer's entries are different or
 * incomplete. A gap is within one segment, so it fits in memory.
 */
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
