import type { ObjectStore } from "../../../core/archive/object_store.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { Clock, EventSink, Random } from "../../../core/base/ports.ts";
import { explainSpecialFile } from "../special_files.ts";
import type { ArchiveEncryption } from "./archive_encryption.ts";

export interface StoreDeps {
  readonly clock: Clock;
  readonly random: Random;
  /** Cancels in-flight requests when the node stops. */
  readonly signal?: AbortSignal;
  /** Receives failures that do not yet cause a request to fail. */
  readonly events?: EventSink;
  /** For a directory, reports that its file system is not mounted. */
  readonly volume?: { problem(): Promise<string | undefined> } | undefined;
  readonly encryption?: ArchiveEncryption | undefined;
}

export interface OpenStore extends ObjectStore {
  /** Discards the writes in progress before the process exits. It ignores failures, and ends within seconds. */
  abortWrites(): Promise<void>;
}

/** No write takes this long, so any older unfinished object must come from a process that was killed. */
export const UNFINISHED_MS_MAX = 7 * 86_400_000;

/** @param what the action that failed, such as `write shop/0000/….ltx to s3://bucket` */
export function archiveFailed(what: string, reason: string, cause?: unknown): NodeError {
  return new NodeError("archive_failed", `Cannot ${what}: ${explainSpecialFile(reason)}`, {}, { cause });
}
