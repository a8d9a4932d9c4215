import type { Milliseconds, NodeId } from "../base/ids.ts";

/** One place that an erasure must reach. */
export interface ErasureStep {
  /** `waiting` needs no action. `blocked` may need an administrator. */
  readonly state: "done" | "waiting" | "blocked";
  readonly reason?: string;
}

export interface MemberErasure {
  readonly files: ErasureStep;
  readonly log: ErasureStep;
}

/** A rollback copy that has, or had, a state from before the erasure. It is `done` once it has been erased too. */
export interface ErasureCopy extends ErasureStep {
  readonly name: string;
  readonly isDropped: boolean;
  /** False if it may be a copy of another database. */
  readonly isCertain: boolean;
  /** Whether another cluster left it in the archive, so that this cluster cannot erase it. */
  readonly isForeign: boolean;
}

/** The progress of the latest erasure under a database name. */
export interface Erasure {
  /** It covers what was deleted before this time. */
  readonly beganMs: Milliseconds;
  readonly isDropped: boolean;
  /** Whether every member and the archive have confirmed, and every copy is erased. */
  readonly isDone: boolean;
  readonly database: ErasureStep;
  /** Undefined if the cluster has no archive. */
  readonly archive: ErasureStep | undefined;
  /** Empty until the database is done, and again once everything is. */
  readonly members: readonly (MemberErasure & { readonly id: NodeId })[];
  /** A leader of version 0.14.0 omits this. */
  readonly copies?: readonly ErasureCopy[];
  /** When the Raft log expires, unless something holds it. Undefined until the database is done. */
  readonly logExpiresMs: Milliseconds | undefined;
}
