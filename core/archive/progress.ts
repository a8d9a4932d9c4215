/** How far an archive is: what one leader leaves for the next. README.md has the format. */
import type { DatabaseId, LogIndex, Milliseconds, NodeId } from "../base/ids.ts";
import type { HistoryMark } from "./history/own_history.ts";
import { isSite, type Site } from "./history/site.ts";
import { parseProgressName, PROGRESS_PREFIX } from "./names.ts";
import type { ObjectInfo, ObjectStore } from "./object_store.ts";

export interface Progress {
  readonly clusterId: string;
  /** Every change of every database up to here is in the archive. */
  readonly index: LogIndex;
  readonly check: CheckProgress;
  /** Set only by older releases, when a leader finds the archive ahead of its Raft log. They omit the remaining fields. */
  readonly isForked?: true;
  /** The number of the owner note under which this note was written. */
  readonly owner?: number | undefined;
  /** The latest state that has been archived or is about to be. */
  readonly reach?: HistoryMark | undefined;
  /** The mark of `index`. */
  readonly complete?: HistoryMark | undefined;
  readonly writer?: Writer | undefined;
  /** The writer has stopped. */
  readonly isReleased?: true;
  readonly loss?: Loss | undefined;
}

export interface Writer {
  readonly nodeId: NodeId;
  readonly site?: Site | undefined;
}

/** The last time that the archive, or the files of a database, were found missing. */
export interface Loss {
  readonly wallMs: Milliseconds;
  readonly text: string;
}

export interface ProgressNote extends ObjectInfo {
  readonly number: number;
}

export interface CheckProgress {
  /** Checks that have ended. */
  readonly count: number;
  /** Time of day at which the last one began; 0: none has. */
  readonly beganMs: Milliseconds;
  /** The last check that proved all it was to prove. */
  readonly proven?: PointInTime | undefined;
  /** What the last check found wrong. */
  readonly flaw?: string | undefined;
  readonly running?: RunningCheck | undefined;
}

export interface RunningCheck {
  /** Published when it began. */
  readonly index: LogIndex;
  /** Time of day at which the check before began. */
  readonly lastMs?: Milliseconds;
  /** Databases up to this id are done. */
  readonly after: DatabaseId;
  readonly provenCount: number;
  /** A database could not be proven. */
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

/** Undefined: it is damaged, or of a later version. That costs requests, and nothing else. */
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

/** Oldest first. */
export async function listProgressNotes(store: ObjectStore): Promise<ProgressNote[]> {
  const notes: ProgressNote[] = [];
  for await (const object of store.list(PROGRESS_PREFIX)) {
    const number = parseProgressName(object.name);
    if (number !== undefined) notes.push({ ...object, number });
  }
  return notes;
}
