/**
 * A progress note, which records how complete the archive is so that the next leader can resume. README.md
 * describes the format.
 */
import type { DatabaseId, LogIndex, Milliseconds, NodeId } from "../base/ids.ts";
import type { HistoryMark } from "./history/own_history.ts";
import { isSite, type Site } from "./history/site.ts";
import { parseProgressName, PROGRESS_PREFIX } from "./names.ts";
import type { ObjectInfo, ObjectStore } from "./object_store.ts";

export interface Progress {
  readonly clusterId: string;
  /** The archive contains all changes up to this log index, for every database. */
  readonly index: LogIndex;
  readonly check: CheckProgress;
  /**
   * Set by a leader that found the archive ahead of its own Raft log. Only older releases set this field.
   * Those releases omit all of the fields below.
   */
  readonly isForked?: true;
  /** The number of the owner note under which this note was written. */
  readonly owner?: number | undefined;
  /** The latest state that has been archived or is about to be. */
  readonly reach?: HistoryMark | undefined;
  /** The history mark at `index`. */
  readonly complete?: HistoryMark | undefined;
  readonly writer?: Writer | undefined;
  /** Set if the writer has stopped. */
  readonly isReleased?: true;
  readonly loss?: Loss | undefined;
}

export interface Writer {
  readonly nodeId: NodeId;
  readonly site?: Site | undefined;
}

/**
 * The most recent detected loss of archive data. Either the whole archive or one database's files were
 * deleted.
 */
export interface Loss {
  readonly wallMs: Milliseconds;
  readonly text: string;
}

export interface ProgressNote extends ObjectInfo {
  readonly number: number;
}

export interface CheckProgress {
  /** The number of completed checks. */
  readonly count: number;
  /** The wall-clock time at which the last check began, or 0 if there has been none. */
  readonly beganMs: Milliseconds;
  /** The most recent check that successfully verified all of its scheduled databases. */
  readonly proven?: PointInTime | undefined;
  /** The verification failure found by the last check. */
  readonly flaw?: string | undefined;
  readonly running?: RunningCheck | undefined;
}

export interface RunningCheck {
  /** The published index when the check began. */
  readonly index: LogIndex;
  /** The wall-clock time at which the previous check began. */
  readonly lastMs?: Milliseconds;
  /** Databases up to this id have been checked. */
  readonly after: DatabaseId;
  readonly provenCount: number;
  /** Whether some database could not be verified. */
  readonly hasGap: boolean;
  readonly flaw?: string | undefined;
}

interface PointInTime {
  readonly index: LogIndex;
  readonly wallMs: Milliseconds;
}

const VERSION = 1;

export function noProgress(clusterId: string): Progress {
  return { clusterId, index: 0, check: { count: 0, beganMs: 0 } };
}

export function encodeProgress(progress: Progress): Uint8Array {
  return new TextEncoder().encode(`${JSON.stringify({ version: VERSION, ...progress })}\n`);
}

/** Returns undefined if the note is corrupt or has a newer version. Losing a note costs only extra requests. */
export function decodeProgress(bytes: Uint8Array): Progress | undefined {
  try {
    const { version, ...progress } = JSON.parse(new TextDecoder().decode(bytes));
    const { index, check, reach, complete, writer } = progress;
    const isWhole = version === VERSION && [index, check.count, check.beganMs].every(Number.isFinite) &&
      [reach, complete].every((mark) => mark === undefined || isMark(mark)) &&
      (writer === undefined || isWriter(writer));
    return isWhole ? progress : undefined;
  } catch {
    return undefined;
  }
}

export function isMark(value: unknown): value is HistoryMark {
  const { index, epoch, hash } = (value ?? {}) as Partial<HistoryMark>;
  return [index, epoch, hash].every(Number.isSafeInteger);
}

export function isWriter(value: unknown): value is Writer {
  const { nodeId, site } = (value ?? {}) as Partial<Writer>;
  return Number.isSafeInteger(nodeId) && (site === undefined || isSite(site));
}

/** Lists the progress notes, oldest first. */
export async function listProgressNotes(store: ObjectStore): Promise<ProgressNote[]> {
  const notes: ProgressNote[] = [];
  for await (const object of store.list(PROGRESS_PREFIX)) {
    const number = parseProgressName(object.name);
    if (number !== undefined) notes.push({ ...object, number });
  }
  return notes;
}
