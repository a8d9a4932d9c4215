/** The disk space that each part of a data directory occupies. */
export interface DirectoryUsage {
  /** The checkpointed database files and their checksums. */
  readonly fileBytes: number;
  readonly logBytes: number;
  /** Uploads, incoming snapshots and, on Linux, the unlinked files of large sorts and transactions. */
  readonly temporaryBytes: number;
  /** The reserve file and everything else. */
  readonly otherBytes: number;
}

/** A recent measurement of what uses a node's disk. */
export interface DiskUsage extends DirectoryUsage {
  /** The size of the file system, or null if it is unknown. */
  readonly totalBytes: number | null;
  /** The size of all databases, including pages that are only in the Raft log. */
  readonly databaseBytes: number;
  readonly largest: readonly { readonly name: string; readonly bytes: number }[];
}

export function usedBytes({ fileBytes, logBytes, temporaryBytes, otherBytes }: DirectoryUsage): number {
  return fileBytes + logBytes + temporaryBytes + otherBytes;
}
