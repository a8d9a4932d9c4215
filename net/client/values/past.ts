/** Types for history, point-in-time recovery, branches and rollbacks. */
import type { AsOf, CallOptions } from "./row_types.ts";
import { toWarnings } from "./results.ts";

/** Whether a historical state comes from the Raft log or the archive. */
export type PastSource = "log" | "archive";

/** A point in a database's history. */
export interface PastMoment {
  /** The time of the change, or undefined if the responding node does not know it. */
  readonly time: Date | undefined;
  /** The log index. Undefined if another program archived this state. */
  readonly index: number | undefined;
  readonly source: PastSource;
}

export interface RestoreAsOfOptions extends CallOptions {
  /**
   * The database whose history is the source of the restore. It may have been dropped. Defaults to this
   * database.
   */
  readonly from?: string;
  /**
   * Whether to replace the database if it exists. Without this option, an existing database makes the call
   * fail with `database_exists`.
   */
  readonly replace?: boolean;
  /** With `replace`, keeps the existing database under this unused name, as `rollback` does. */
  readonly keepAs?: string;
}

export interface BranchOptions extends CallOptions {
  /** The point in time to copy. Default: now. */
  readonly asOf?: AsOf;
}

export interface RestoreAsOfResult {
  /** The log index at which the resulting database became available. */
  readonly index: number;
  readonly pages: number;
  /** The last change that the result includes. That change was made at or before the requested point in time. */
  readonly shows: PastMoment;
  /** Archive files that were corrupt or missing. They may have contained later changes. */
  readonly damagedFiles: readonly string[];
  /** Present if the call paused the database. See `resume()`. */
  readonly paused?: true;
  /** Names the tables, indexes and columns that were rebuilt, need a repair, or could be checked only partly. */
  readonly warnings?: readonly string[];
}

/**
 * The target of a rollback: either a point in time, or another database that is renamed to replace this
 * database.
 */
export type RollbackTarget = { readonly asOf: AsOf; readonly to?: never } | {
  readonly to: string;
  readonly asOf?: never;
};

export type RollbackOptions = RollbackTarget & CallOptions & {
  /**
   * The name under which to keep the current state. Defaults to a name like `NAME-undone-20261220-101500`,
   * with the time in UTC.
   */
  readonly keepAs?: string;
  /** Whether to pause the database, so that no overdue timer runs before `resume()`. A paused one stays paused. */
  readonly paused?: boolean;
};

export interface RollbackResult extends Pick<RestoreAsOfResult, "index" | "damagedFiles"> {
  /** The name of the database that holds the previous state. `rollback({ to: keptAs })` restores it. */
  readonly keptAs: string;
  /** The last change that the database now includes. It is undefined if the rollback used the `to` option. */
  readonly shows: RestoreAsOfResult["shows"] | undefined;
  /** Present if the database is paused. See `resume()`. */
  readonly paused?: true;
}

export interface HistoryOptions extends CallOptions {
  /**
   * Lists only changes before this time. Changes close to this time are listed in more detail than older
   * ones. Default: now.
   */
  readonly until?: Date | string;
}

/** An entry in the history. It represents one change and any changes made shortly before it. */
export interface PastChange {
  readonly time: Date;
  /**
   * The log index to pass as `asOf` to get exactly this state. Undefined if the state can be identified only
   * by its time.
   */
  readonly index: number | undefined;
  /**
   * The number of bytes written. Changes in the Raft log count as full pages, and changes in the archive
   * count as compressed pages.
   */
  readonly bytes: number;
  readonly source: PastSource;
}

export interface PointInTimeResponse {
  readonly time: string | null;
  readonly index: number | null;
  readonly source: PastSource;
}

type Response = Readonly<Record<string, unknown>>;

export function toPastPointInTime({ time, index, source }: PointInTimeResponse): PastMoment {
  return { time: time === null ? undefined : new Date(time), index: index ?? undefined, source };
}

export function toRestoreAsOfResult(response: Response): RestoreAsOfResult {
  return {
    ...toWarnings(response),
    index: response.index as number,
    pages: response.pages as number,
    shows: toPastPointInTime(response.shows as PointInTimeResponse),
    damagedFiles: response.damaged_files as string[],
    ...response.paused === true && { paused: true },
  };
}

export function toRollbackResult(response: Response): RollbackResult {
  return {
    index: response.index as number,
    keptAs: response.kept_as as string,
    shows: response.shows === null ? undefined : toPastPointInTime(response.shows as PointInTimeResponse),
    damagedFiles: response.damaged_files as string[],
    ...response.paused === true && { paused: true },
  };
}

export function toPastChanges(response: Response): PastChange[] {
  const changes = response
    .changes as readonly (PointInTimeResponse & { readonly time: string; readonly bytes: number })[];
  return changes.map(({ time, index, bytes, source }) => ({
    time: new Date(time),
    index: index ?? undefined,
    bytes,
    source,
  }));
}
