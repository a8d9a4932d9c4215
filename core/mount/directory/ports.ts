import type { CancelSignal, Clock, Random } from "../../base/ports.ts";
import type { MountRecord } from "../../service/mounts.ts";
import type { EngineModule } from "../../sql/engine.ts";
import type { Attributes, Path } from "./stored_format.ts";

export interface DirectoryPorts {
  readonly disk: LocalDirectory;
  readonly queries: ClusterQueries;
  readonly clock: Clock;
  readonly random: Random;
  readonly engine: EngineModule;
  /** Interrupts scans, downloads and imports. */
  readonly signal: Pick<CancelSignal, "aborted">;
  /** Set while a mount covers the directory. */
  readonly earlyUsers?: EarlyUsers | undefined;
  report(message: string): void;
  /** Returns the complete command that handles this directory's local changes, for messages. */
  commandTo(verb: "upload" | "set-aside", options?: MountRecord): string;
}

/** The SQLite connections that were opened before the directory was covered. */
export interface EarlyUsers {
  /** Resolves when their transactions have ended, and no other can begin. No file was changed for that. */
  readonly idle: Promise<void>;
  /** Permanently detaches their WALs. Returns whether any file has changed. Call it before the files are used. */
  retireWals(): Promise<boolean>;
  /** Call after files were deleted or set aside. */
  retireReplaced(): Promise<void>;
}

/** Linearizable reads, which need no lease. */
export interface ClusterQueries {
  /** Returns undefined if the database does not exist. */
  pageCountOf(database: string): Promise<number | undefined>;
  /** Returns a result of any size from one snapshot. */
  query(database: string, sql: string, values: readonly (number | string)[]): Promise<readonly object[]>;
}

export interface LocalStatus extends Attributes {
  /** Equal for two names of one file. It may be reused after a deletion, and may change at a reboot. */
  readonly identity: string;
  /** The local disk's number for the file. */
  readonly inode: bigint;
  /** The number of its names. */
  readonly links: number;
  /** The time of the last change to the content or the attributes, which a user cannot set. */
  readonly changedNs: bigint;
  /** Whether another file system is attached here. */
  readonly isVolume: boolean;
}

/** The directory underneath the mount. No method follows a symbolic link, or fails on this user's own modes. */
export interface LocalDirectory {
  /** Its absolute path. */
  readonly path: Path;
  /** Whether this process created it, so that no operator has chosen its mode. */
  readonly isNew?: boolean;
  /** Whether this process can give files to other users. */
  readonly keepsOwners: boolean;
  /** It changes whenever the machine starts, which is when unsynced writes may have been lost. */
  readonly bootId: string;
  /** Returns undefined if the path or one of its directories is missing. */
  status(path: Path): LocalStatus | undefined;
  /** Yields a directory's names with their status. */
  list(path: Path): Iterable<[name: Path, status: LocalStatus]>;
  /** With `create`, the path must be free. */
  open(path: Path, access: "read" | "write" | "create"): LocalFile;
  readLink(path: Path): string;
  makeDirectory(path: Path): void;
  makeSymlink(path: Path, target: string): void;
  link(from: Path, to: Path): void;
  rename(from: Path, to: Path): void;
  /** Removes anything but a directory. */
  remove(path: Path): void;
  removeDirectory(path: Path): void;
  /** Sets everything but the size, and sets the owner only if `keepsOwners`. */
  setAttributes(path: Path, attributes: Attributes): void;
  freeBytes(): number;
  /** Makes a directory's names durable. */
  syncDirectory(path: Path): Promise<void>;
  /** Makes every change so far durable. */
  syncAll(): Promise<void>;
}

export interface LocalFile extends Disposable {
  status(): LocalStatus;
  /** Returns the number of bytes read, which is short only at the end of the file. */
  readAt(into: Uint8Array, offset: number): number;
  writeAt(bytes: Uint8Array, offset: number): void;
  truncate(size: number): void;
  sync(): Promise<void>;
}
