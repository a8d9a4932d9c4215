import type { MountRecord } from "../../../core/service/mounts.ts";
import type { Attachment } from "../attachment.ts";
import type { MountDirectory } from "../mount_directory.ts";
import type { MountContext } from "../mount_options.ts";
import { EarlyConnections } from "./early_connections.ts";

/** Keeps every program from the plain directory, including those that have its files open. */
export class FilesCover implements AsyncDisposable {
  readonly #attachment: Attachment;
  readonly #record: MountRecord;
  readonly #context: MountContext;
  #early: EarlyConnections | undefined;

  constructor(attachment: Attachment, record: MountRecord, context: MountContext) {
    this.#attachment = attachment;
    this.#record = record;
    this.#context = context;
  }

  /** Covers the directory, unless it is covered. */
  async ensure(directory: MountDirectory): Promise<EarlyConnections> {
    if (this.#early !== undefined && this.#attachment.coveredPath !== undefined) return this.#early;
    await this[Symbol.asyncDispose]();
    await this.#attachment.cover(directory);
    return this.#early = new EarlyConnections(directory, this.#record, this.#context);
  }

  /** See `EarlyConnections.isAwaited`. */
  isAwaited(thread: number): boolean {
    return this.#early?.isAwaited(thread) ?? false;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _early = this.#early;
    this.#early = undefined;
  }
}
