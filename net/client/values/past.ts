/** What nodes tell of databases as they were. */
import type { AsOf, CallOptions } from "./row_types.ts";

/** Where a state of the past comes from. */
export type PastSource = "log" | "archive";

/** A state that a database was in. */
export interface PastMoment {
  /** Undefined where the node that answers does not know it. */
  readonly time: Date | undefined;
  /** Undefined where another program has archived it. */
  readonly index: number | undefined;
  readonly source: PastSource;
}

export interface RestoreAsOfOptions extends CallOptions {
  /** The database whose past is meant, which may have been dropped. Left out: that of the same name. */
  readonly from?: string;
  /** Without it, a database that exists is left alone: `database_exists`. */
  readonly replace?: boolean;
}

export interface BranchOptions extends CallOptions {
  /** The moment that the copy shows. Default: the present. */
  readonly asOf?: AsOf;
}

export interface RestoreAsOfResult {
  /** Log index from which on the database is there. */
  readonly index: number;
  readonly pages: number;
  /** The last change that it has: at or before the moment asked for. */
  readonly shows: PastMoment;
  /** Files of the archive that were damaged or gone: with them, later changes might be there. */
  readonly damagedFiles: readonly string[];
}

/** Where a rollback goes: to a moment, or to another database, which gives up its own name. */
export type RollbackTarget = { readonly asOf: AsOf; readonly to?: never } | {
  readonly to: string;
  readonly asOf?: never;
};

export type RollbackOptions = RollbackTarget & CallOptions & {
  /** Name for the database as it is now. Default: `NAME-undone-20261220-101500`, with the time in UTC. */
  readonly keepAs?: string;
};

export interface RollbackResult extends Pick<RestoreAsOfResult, "index" | "damagedFiles"> {
  /** The name of what was undone: `rollback({ to: keptAs })` brings it back. */
  readonly keptAs: string;
  /** The last change that the database has now; undefined after a rollback `to` another one. */
  readonly shows: RestoreAsOfResult["shows"] | undefined;
}

export interface HistoryOptions extends CallOptions {
  /** Changes before that time; the ones shortly before it are told apart. Default: now. */
  readonly until?: Date | string;
}

/** A change, and what came shortly before it. */
export interface PastChange {
  readonly time: Date;
  /** For `asOf`: exactly this state. Undefined where only the time tells it. */
  readonly index: number | undefined;
  /** What was written: whole pages in the log, packed ones in the archive. */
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
    index: response.index as number,
    pages: response.pages as number,
    shows: toPastPointInTime(response.shows as PointInTimeResponse),
    damagedFiles: response.damaged_files as string[],
  };
}

export function toRollbackResult(response: Response): RollbackResult {
  return {
    index: response.index as number,
    keptAs: response.kept_as as string,
    shows: response.shows === null ? undefined : toPastPointInTime(response.shows as PointInTimeResponse),
    damagedFiles: response.damaged_files as string[],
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
