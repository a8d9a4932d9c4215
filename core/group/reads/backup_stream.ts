import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import { messageOf } from "../../base/thrown.ts";
import type { SpoolFile } from "../../executor/spool/spool_file.ts";
import type { PageView } from "../../service/pages.ts";
import { chunkCountOf, readChunk } from "./file_view.ts";

/**
 * The chunks of one backup. They come from its view until the node needs to discard that state. The unsent chunks
 * are then copied to a temporary file at the disk's pace, and the client continues from that file.
 */
export class BackupStream {
  readonly #view: PageView;
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #openFile: () => SpoolFile;
  #requestedCount = 0;
  /** The client's latest read of the view. */
  #reading: Promise<Uint8Array> | undefined;
  #copying: Promise<void> | undefined;
  /** Set while the copy is usable. It has the unsent chunks before number `#copiedCount`. */
  #file: SpoolFile | undefined;
  #copiedCount = 0;
  /** Wakes a client that has caught up with the copy. */
  #onProgress: (() => void) | undefined;
  #copyFailure: unknown;
  #isViewOpen = true;
  #isClosed = false;

  constructor(view: PageView, clock: Pick<Clock, "nowMs">, openFile: () => SpoolFile) {
    this.#view = view;
    this.#clock = clock;
    this.#openFile = openFile;
  }

  async *chunks(): AsyncGenerator<Uint8Array> {
    while (this.#requestedCount < chunkCountOf(this.#view)) yield await this.#read(this.#requestedCount++);
  }

  async #read(number: number): Promise<Uint8Array> {
    while (this.#file !== undefined && number >= this.#copiedCount) {
      await new Promise<void>((resolve) => this.#onProgress = resolve);
    }
    const copied = this.#file && await this.#file.read();
    if (copied !== undefined) return copied;
    this.#reading = readChunk(this.#view, number);
    return await this.#reading.catch((error) => Promise.reject(this.#explained(error)));
  }

  /** Starts the copy unless it has begun. Returns false if it failed, so that the view need not be kept. */
  startCopy(): boolean {
    this.#copying ??= this.#copy();
    return this.#copyFailure === undefined;
  }

  async #copy(): Promise<void> {
    const deadlineMs = this.#clock.nowMs() + LIMITS.spoolMsMax;
    this.#copiedCount = this.#requestedCount;
    try {
      this.#file = this.#openFile();
      await this.#reading;
      while (this.#copiedCount < chunkCountOf(this.#view)) {
        const chunk = await readChunk(this.#view, this.#copiedCount);
        if (this.#isClosed) return;
        if (this.#clock.nowMs() > deadlineMs) {
          throw new NodeError("timeout", `it took more than ${LIMITS.spoolMsMax} ms`);
        }
        await this.#file.add(chunk);
        this.#copiedCount++;
        this.#onProgress?.();
      }
      this.#closeView();
    } catch (error) {
      this.#copyFailure = error;
      this.#file?.close();
      this.#file = undefined;
      this.#onProgress?.();
    }
  }

  /** If the view expired because the copy failed, returns an error with that cause. */
  #explained(error: unknown): unknown {
    const cause = this.#copyFailure;
    if (cause === undefined || !(error instanceof NodeError) || error.code !== "view_expired") return error;
    const code = cause instanceof NodeError ? cause.code : error.code;
    const reason = code === "disk_full"
      ? "the node has too little free disk space; free some space in its data directory"
      : code === "queue_full"
      ? "the node holds too many other backups and large results; try again later"
      : `${messageOf(cause)}; try again`;
    return new NodeError(
      code,
      "Cannot finish the backup: the Raft log reached its limit, and copying the unsent pages to a temporary " +
        `file failed: ${reason}, or raise --log-bytes`,
    );
  }

  /** Must not be called while the client waits for a chunk. */
  close(): void {
    this.#isClosed = true;
    this.#file?.close();
    // A view must stay open while an executor reads it.
    if (this.#copying === undefined) this.#closeView();
    else void this.#copying.then(() => this.#closeView());
  }

  #closeView(): void {
    if (this.#isViewOpen) this.#view.close();
    this.#isViewOpen = false;
  }
}
