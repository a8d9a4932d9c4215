import type { Json } from "../calls/attempt.ts";

/** One place that an erasure must reach. */
export interface ErasureStep {
  /** `waiting` needs no action. `blocked` may need an administrator. */
  readonly state: "done" | "waiting" | "blocked";
  readonly reason?: string;
}

/** The progress of an erasure. */
export interface Erasure {
  /** It covers what was deleted before this time. */
  readonly began: Date;
  /** Whether it erases a dropped database. */
  readonly dropped: boolean;
  /** Whether every member and the archive have confirmed, and every copy is erased. */
  readonly done: boolean;
  readonly database: ErasureStep;
  /** Null if the cluster has no archive. */
  readonly archive: ErasureStep | null;
  /** Empty until the database is done, and again soon after everything is. */
  readonly members: readonly {
    readonly id: number;
    readonly files: ErasureStep;
    readonly log: ErasureStep;
  }[];
  /** The rollback copies with a state from before the erasure. Each is `done` once it has been erased too. */
  readonly copies: readonly (ErasureStep & {
    readonly name: string;
    readonly dropped: boolean;
    /** False if it may be a copy of another database. */
    readonly certain: boolean;
    /** Whether another cluster left it in the archive, so that this cluster cannot erase it. */
    readonly foreign: boolean;
  })[];
  /** When the Raft log expires, unless something holds it. Null until the database is done. */
  readonly logExpires: Date | null;
}

export function toErasure({ began, log_expires: expires, copies = [], ...steps }: Json): Erasure {
  return {
    ...steps as unknown as Omit<Erasure, "began" | "logExpires" | "copies">,
    copies: copies as Erasure["copies"],
    began: new Date(began as string),
    logExpires: expires === null ? null : new Date(expires as string),
  };
}
