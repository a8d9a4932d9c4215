/**
 * Numbers a database's page versions as the frames of embedded replicas. A generation starts at a log index and
 * ends with the transaction that contains its frame number `GENERATION_FRAMES`. The next generation starts there.
 * Positions are therefore a function of the Raft log, and nodes need not agree on anything but the first start.
 */
import type { LogIndex } from "../../base/ids.ts";
import type { Database } from "../../pages/database.ts";
import { Field, FIELDS } from "../../pages/feed.ts";
import type { FrameHeader } from "../../service/replicas.ts";

/**
 * A replica checkpoints its WAL only between generations, so this keeps the WAL near 16 MiB. The value is part of
 * the stored format: changing it would change the meaning of existing positions.
 */
export const GENERATION_FRAMES = 4_096;

/** States that a generation had `frames` frames at `index`. A mark stays true, even after a later one is stored. */
export interface Mark {
  readonly frames: number;
  /** If the generation is complete, this is exactly the index of its last transaction. */
  readonly index: LogIndex;
}

/** A frame's header, and the index at which to read its page. */
interface FrameSource extends FrameHeader {
  readonly index: LogIndex;
}

export function isComplete({ frames }: Mark): boolean {
  return frames >= GENERATION_FRAMES;
}

/**
 * Returns the generation's mark at the published index, or at its end if it is complete. Returns undefined if a
 * checkpoint has passed the known mark, because this node then cannot count the frames in between.
 */
export function advance(database: Database, mark: Mark, publishedIndex: LogIndex): Mark | undefined {
  if (isComplete(mark)) return mark;
  const { feed, checkpoint } = database;
  if (mark.index < checkpoint.index) return undefined;
  const first = feed.endOf(mark.index) - mark.frames;
  const latest = { frames: feed.publishedEnd - first, index: publishedIndex };
  if (!isComplete(latest)) return latest;
  const last = first + GENERATION_FRAMES - 1;
  const index = feed.read(last, last + 1)[Field.index] as LogIndex;
  return { frames: feed.endOf(index) - first, index };
}

/**
 * Locates up to `count` frames, starting at a frame that the mark covers. Returns undefined if this node no longer
 * has that frame. The result may be shorter than requested, but is never empty.
 */
export function locate(
  database: Database,
  mark: Mark,
  frame: number,
  count: number,
): FrameSource[] | undefined {
  const { feed } = database;
  const end = feed.endOf(mark.index);
  const from = end - mark.frames + frame - 1;
  if (from < feed.begin) return undefined;
  const versions = feed.read(from, Math.min(end, from + count));
  if ((versions[Field.index] as LogIndex) < database.historyFrom) return undefined;
  return Array.from({ length: versions.length / FIELDS }, (_, i) => {
    const index = versions[i * FIELDS + Field.index] as LogIndex;
    const isCommit = feed.endOf(index) === from + i + 1;
    return {
      index,
      pageNumber: versions[i * FIELDS + Field.pageNumber] as number,
      pageCount: isCommit ? versions[i * FIELDS + Field.pageCount] as number : 0,
    };
  });
}
