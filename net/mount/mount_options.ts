import type { Milliseconds } from "../../core/base/ids.ts";
import type { Mounts } from "../../core/service/mounts.ts";

export interface ReplicatedFile {
  /** The file's path in the mount's directory, without `.` or `..`. */
  readonly name: string;
  readonly database: string;
}

export interface MountOptions {
  readonly directory: string;
  readonly files: readonly ReplicatedFile[];
  /** If it is empty, the mount runs until it receives a signal. */
  readonly command: readonly string[];
  readonly imports: boolean;
  readonly allowsOthers: boolean;
  /** How long to try to reach the cluster at startup. */
  readonly timeoutMs: Milliseconds;
}

export interface MountContext {
  readonly cluster: Mounts;
  /** Returns undefined if the database does not exist. */
  pageCountOf(database: string): Promise<number | undefined>;
  report(message: string): void;
  /** Aborted with the name of SIGINT or SIGTERM, or with another reason if the launcher was killed. */
  readonly signal: AbortSignal;
}
