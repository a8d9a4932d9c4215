import type { Milliseconds } from "../../core/base/ids.ts";
import type { ClusterQueries } from "../../core/mount/directory/ports.ts";
import type { MountRecord, Mounts } from "../../core/service/mounts.ts";

export interface ReplicatedFile {
  /** The file's path in the mount's directory, without `.` or `..`. */
  readonly name: string;
  readonly database: string;
}

/** Names or numbers. */
export interface UserOption {
  readonly user: string | number;
  readonly group: string | number | undefined;
}

export interface MountOptions {
  readonly directory: string;
  /** The named databases. */
  readonly files: readonly ReplicatedFile[];
  /** Where `--files` stores the other files, and which of them stay local. */
  readonly ordinaryFiles: Pick<MountRecord, "database" | "excludes">;
  /** If it is empty, the mount runs until it receives a signal. */
  readonly command: readonly string[];
  readonly user?: UserOption | undefined;
  readonly tokenFile?: { readonly path: string };
  readonly imports: boolean;
  /** Whether an import may overwrite a database that has data. */
  readonly replaces?: boolean;
  readonly allowsOthers: boolean;
  /** How long to try to reach the cluster at startup. */
  readonly timeoutMs: Milliseconds;
}

export interface LocalChangeOptions extends Pick<MountOptions, "directory" | "files" | "timeoutMs"> {
  /** Without it, a command uses the options of the directory's last mount. */
  readonly ordinaryFiles?: MountOptions["ordinaryFiles"] | undefined;
}

export interface MountContext {
  readonly cluster: Mounts;
  readonly queries: ClusterQueries;
  /** Returns queries that end with another signal than this context's. */
  queriesUntil?(signal: AbortSignal): ClusterQueries;
  report(message: string): void;
  /** Aborted with the name of SIGINT or SIGTERM. SIGQUIT also aborts a mount whose command has not started. */
  readonly signal: AbortSignal;
}

export function recordOf(
  { files, ordinaryFiles }: Pick<MountOptions, "files" | "ordinaryFiles">,
): MountRecord {
  return { ...ordinaryFiles, named: files.map(({ name, database }) => ({ path: name, database })) };
}
