/** How far an archive is: what one leader leaves for the next. README.md has the format. */
import type { DatabaseId, LogIndex, Milliseconds } from "../base/ids.ts";

export interface Progress {
  readonly clusterId: string;
  /** Every change of every database up to here is in the archive. */
  readonly index: LogIndex;
  readonly check: CheckProgress;
  /** A leader has found the archive ahead of its log: the same indexes stand for other changes now. */
  readonly isForked?: true;
}

export interface CheckProgress {
  /** Checks that have ended. */
  readonly count: number;
  /** Time of day at which the last one began; 0: none has. */
  readonly beganMs: Milliseconds;
  /** The last check that proved all it was to prove. */
  readonly proven?: Moment | undefined;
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

interface Moment {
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
    const { version, clusterId, index, check, isForked } = JSON.parse(new TextDecoder().decode(bytes));
    const isWhole = version === VERSION && [index, check.count, check.beganMs].every(Number.isFinite);
    return isWhole ? { clusterId, index, check, ...isForked === true && { isForked } } : undefined;
  } catch {
    return undefined;
  }
}
