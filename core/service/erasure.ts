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

/** The progress of the latest erasure under a database name. */
export interface Erasure {
  /** It covers what was deleted before this time. */
  readonly beganMs: Milliseconds;
  readonly isDropped: boolean;
  /** Whether every member and the archive have confirmed. */
  readonly isDone: boolean;
  readonly database: ErasureStep;
  /** Undefined if the cluster has no archive. */
  readonly archive: ErasureStep | undefined;
  /** Empty until the database is done, and again once everything is. */
  readonly members: readonly (MemberErasure & { readonly id: NodeId })[];
  /** When the Raft log expires, unless something holds it. Undefined until the database is done. */
  readonly logExpiresMs: Milliseconds | undefined;
}
