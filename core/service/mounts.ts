import type { Milliseconds, PageNumber } from "../base/ids.ts";
import type { WithCredential } from "../base/checked_credential.ts";

/**
 * The calls of `walraft mount`, which any node accepts. A call may be lost, delayed or repeated.
 *
 * Every call that names an owner, except `releaseMount`, fails with `mount_lost` once that owner's lease has
 * ended.
 */
export interface Mounts {
  /**
   * Makes the caller the owner of all of the databases or of none, and marks them as externally written.
   * @throws NodeError `database_mounted` while any of them has another owner
   * @throws NodeError `statement_refused` if the request differs from the record of one of them
   */
  acquireMount(request: MountRequest, timeoutMs: Milliseconds): Promise<MountLease>;
  /**
   * If this call succeeds before the lease has run out, no other owner starts until `leaseMs` after the call was
   * made. A later success proves nothing, because a new leader may respond before it knows the owners.
   * @param report replaces the owner's earlier report
   */
  renewMount(
    owner: string,
    timeoutMs: Milliseconds,
    report?: MountReport,
    checked?: WithCredential,
  ): Promise<void>;
  /**
   * Durably records that the owner's databases belong together, and replaces their earlier record. It writes nothing
   * if the record is unchanged. The record must name exactly the owner's databases.
   */
  recordMount(
    owner: string,
    record: MountRecord,
    timeoutMs: Milliseconds,
    checked?: WithCredential,
  ): Promise<void>;
  /**
   * Returns how a named database's file last appeared on an owner, or null if that is unknown.
   * @param access is stored first. Its mode is then the mode of the file on every later owner.
   */
  accessMount(
    owner: string,
    database: string,
    access: FileAccess | undefined,
    timeoutMs: Milliseconds,
    checked?: WithCredential,
  ): Promise<FileAccess | null>;
  /** Ends the lease, so that a standby can start immediately. */
  releaseMount(owner: string, timeoutMs: Milliseconds, checked?: WithCredential): Promise<void>;
  /**
   * Returns the database's state and a new fence. Every commit with an earlier fence is either part of that
   * state or will never take effect.
   */
  fenceMount(
    owner: string,
    database: string,
    timeoutMs: Milliseconds,
    checked?: WithCredential,
  ): Promise<MountedState>;
  /** Returns consecutive pages, byte for byte as they were committed. */
  readMount(request: MountRead, timeoutMs: Milliseconds): Promise<Uint8Array>;
  /**
   * Adds a part to a transaction. The last part resolves once a majority has the whole transaction. After any
   * error, the caller must get a new fence, and start again with the first part.
   * @returns the database's version, which changes with the last part
   */
  commitMount(part: MountCommitPart, timeoutMs: Milliseconds): Promise<number>;
}

/** The state of a mount that replicates its whole directory, for `status` and the metrics. */
export interface MountReport {
  /** The version of the files that the mount has. */
  readonly position?: number | undefined;
  /** The number of local files that the mount has set aside. */
  readonly setAside?: number | undefined;
  /** The paths of some unnamed databases whose commits cannot wait for the cluster. */
  readonly unprotected?: readonly string[] | undefined;
}

export interface MountRequest extends MountReport, WithCredential {
  /** A random string. A retry with the same key returns the same lease, unless that lease has ended. */
  readonly key: string;
  /** The name under which errors and `status` show the owner. */
  readonly holder: string;
  /** A missing database is created if `mayCreate` is set, and is otherwise an error. */
  readonly databases: readonly { readonly name: string; readonly mayCreate: boolean }[];
  /** It must name exactly the request's databases. */
  readonly directory: MountRecord;
  /** Whether `directory` may differ from the stored record, which stays unchanged until `recordMount`. */
  readonly changesRecord?: boolean | undefined;
}

/** The databases and patterns that together describe a mount's directory. The order of each list is irrelevant. */
export interface MountRecord {
  /** The database that stores the ordinary files. */
  readonly database: string;
  readonly excludes: readonly string[];
  readonly named: readonly { readonly path: string; readonly database: string }[];
}

/** A named database's file on one machine. */
export interface FileAccess {
  /** Its absolute path. */
  readonly path: string;
  /** Its permission bits. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

export interface MountLease {
  /** An ID that is never reused. */
  readonly owner: string;
  /** As with a renewal, no other owner starts until this long after the call was made. */
  readonly leaseMs: Milliseconds;
  /** Whether this leader saw the last lease of this directory end without a release. */
  readonly followsExpiry: boolean;
}

export interface MountedState {
  readonly fence: string;
  /** While a lease lasts, this number changes if and only if its owner commits, whichever node leads. */
  readonly version: number;
  readonly pageSize: number;
  /** 0 if the database was never written. Its first commit then chooses the page size. */
  readonly pageCount: number;
}

export interface MountRead extends WithCredential {
  readonly owner: string;
  readonly database: string;
  /** The newest version. The call fails rather than return pages of another version. */
  readonly version: number;
  readonly first: PageNumber;
  /** The pages must be within the file, and total at most `LIMITS.mountPartBytesMax`. */
  readonly count: number;
}

export interface MountCommitPart extends WithCredential {
  readonly owner: string;
  readonly database: string;
  /** It serves any number of commits. An outdated one causes an error whose `retry` is not `never`. */
  readonly fence: string;
  /** The version that the transaction changes. */
  readonly version: number;
  readonly pageSize: number;
  /** The database's size after the transaction. New pages that no part contains are filled with zeros. */
  readonly pageCount: number;
  /** Counted from 0. Each part is sent after the response to the previous one. */
  readonly number: number;
  readonly isLast: boolean;
  /** They ascend through the whole transaction, and do not exceed `pageCount`. */
  readonly pageNumbers: readonly PageNumber[];
  /** At least one page, and at most `LIMITS.mountPartBytesMax`. The caller does not modify them afterward. */
  readonly pages: Uint8Array;
}

export interface MountAdmin {
  /**
   * Lets the server write to a database that a mount has marked as externally written. If its mount's files'
   * database was dropped, this also deletes its record.
   * @returns whether the database was marked
   */
  clearMark(name: string, timeoutMs: Milliseconds): Promise<boolean>;
  /**
   * Describes the listed databases that have a mark, a record or a file's mode, from this node's own state. A cluster that has never
   * had a mount reads the mark only if it is asked for a single database.
   */
  describeMounts(names: readonly string[], timeoutMs: Milliseconds): Promise<StoredMount[]>;
}

/** A database that belongs to a running or stopped mount, or is a copy of one that did. */
export interface StoredMount {
  readonly name: string;
  /** Whether it is marked as externally written. */
  readonly isMarked: boolean;
  readonly record?: MountRecord | undefined;
  readonly access?: FileAccess | undefined;
}

/** A mounted database and its owner's report. */
export interface MountStatus extends MountReport {
  readonly database: string;
  readonly holder: string;
  /** Absent if there are none. */
  readonly standbys?: readonly StandbyStatus[];
  /** Set if the size quota has recently rejected a commit. */
  readonly isAtQuota?: true;
}

export interface StandbyStatus extends MountReport {
  readonly holder: string;
  /** The time from its first poll to its last, with the current owner and leader. */
  readonly waitedMs: Milliseconds;
}
