import { AssertionError } from "../../../base/assert.ts";
import type { MaybePromise } from "../../../base/async/maybe_promise.ts";
import { messageOf } from "../../../base/thrown.ts";
import { SqliteError } from "../../../sql/engine.ts";
import { Backlog } from "./backlog.ts";
import { Batch } from "./batch.ts";
import { ChangedUnderneath, isFull, Rejection } from "../errors.ts";
import type { DirectoryPorts } from "../ports.ts";
import type { TreeWriter } from "./tree_writer.ts";
import type { WorkingCopy } from "../working_copy.ts";
import { WriteCosts } from "./write_costs.ts";

/** Writers wait above this. A batch then usually fits in one part, and need not queue with large transactions. */
export const BACKLOG_BYTES = 768 * 1024;
/** How long a change waits for others if nothing waits for it. */
const DELAY_MS = 100;
const RETRY_MS = 1_000;

/** Decides when the backlog is sent. One batch is in flight at a time, and each is one transaction. */
export class Shipper {
  #backlog: Backlog = this.#newBacklog();
  readonly #copy: WorkingCopy;
  readonly #writer: TreeWriter;
  readonly #ports: DirectoryPorts;
  readonly #onShipped: () => void;
  readonly #costs: WriteCosts;
  #lastInode: number;
  /** The batch in flight. It may only free deleted files, which nothing has to wait for. */
  #current: { readonly done: Promise<void>; readonly hasChanges: boolean } | undefined;
  /** These wait for the next batch to commit, and for it to start. */
  #flushes: PromiseWithResolvers<void> | undefined;
  #writers: PromiseWithResolvers<void> | undefined;
  #cancelTimer: (() => void) | undefined;
  #failure: unknown;
  #isStopped = false;

  constructor(
    copy: WorkingCopy,
    writer: TreeWriter,
    lastInode: number,
    ports: DirectoryPorts,
    onShipped: () => void,
  ) {
    this.#copy = copy;
    this.#writer = writer;
    this.#lastInode = lastInode;
    this.#ports = ports;
    this.#onShipped = onShipped;
    this.#costs = new WriteCosts(ports);
    void writer.remote.lease.ended.then(() => {
      this.#isStopped = true;
      this.#cancelTimer?.();
    });
    if (writer.hasGarbage) this.#schedule(DELAY_MS);
  }

  /** Do not keep the result across a wait, because each batch takes the backlog with it. */
  get backlog(): Backlog {
    return this.#backlog;
  }

  /** Whether the cluster has every change so far. */
  get isIdle(): boolean {
    return this.#backlog.bytes === 0 && !this.#current?.hasChanges;
  }

  /** Whether the last batch was rejected. Its changes are still in the backlog. */
  get isFailing(): boolean {
    return this.#failure !== undefined;
  }

  newInode(): number {
    return ++this.#lastInode;
  }

  /** Resolves when the cluster has every change so far. */
  flush(): MaybePromise<void> {
    if (this.#backlog.bytes === 0) return this.#current?.hasChanges ? this.#current.done : undefined;
    const { promise } = this.#flushes ??= Promise.withResolvers();
    this.#start();
    return promise;
  }

  /** Resolves when the backlog has space, or has been rejected. */
  pace(): MaybePromise<void> {
    if (this.#backlog.bytes < BACKLOG_BYTES || this.isFailing) return;
    const { promise } = this.#writers ??= Promise.withResolvers();
    this.#start();
    return promise;
  }

  /** Throws unless more content can be expected to reach the cluster. */
  requireHealthy(): void {
    try {
      this.#writer.remote.lease.check();
    } catch (error) {
      throw this.rejectionOf(error);
    }
    if (this.isFailing) throw this.rejectionOf(this.#failure);
  }

  rejectionOf(error: unknown): Rejection {
    const fix = isFull(error) ? ". Writes and commits fail until you delete files or provide more space" : "";
    return new Rejection(
      isFull(error) ? "no space" : "not replicated",
      `Cannot replicate files to ${this.#writer.remote.name}: ${messageOf(error)}${fix}`,
    );
  }

  #newBacklog(): Backlog {
    return new Backlog(() => this.#schedule(DELAY_MS));
  }

  #schedule(delayMs: number): void {
    if (this.#isStopped || this.#current !== undefined) return;
    this.#cancelTimer ??= this.#ports.clock.after(delayMs, () => this.#start());
  }

  #start(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    if (this.#current !== undefined) return;
    const [backlog, flushes, writers] = [this.#backlog, this.#flushes, this.#writers];
    this.#backlog = this.#newBacklog();
    this.#flushes = this.#writers = undefined;
    writers?.resolve();
    const { promise: done, resolve, reject } = flushes ?? Promise.withResolvers<void>();
    done.catch(() => {});
    this.#current = { done, hasChanges: backlog.bytes > 0 };
    this.#ship(backlog, flushes !== undefined || writers !== undefined).then(() => {
      this.#finish();
      resolve();
    }, (error) => {
      this.#backlog.restore(backlog);
      this.#fail(error);
      this.#finish();
      reject(error);
    });
  }

  async #ship(backlog: Backlog, isAwaited: boolean): Promise<void> {
    const copy = this.#copy;
    const batch = new Batch(copy, backlog, copy.position.version + 1, this.#lastInode);
    const bytes = await this.#writer.commit(batch, backlog.droppedInodes, isAwaited);
    const { version } = batch;
    copy.position = { version, writer: this.#writer.id };
    for (const [entry, shipment] of batch.shipments) {
      entry.finishShipment(version, shipment, this.#backlog.files.has(entry));
    }
    this.#costs.noteBatch(batch.chunkCounts, bytes);
    if (this.isFailing) this.#ports.report("The directory's files are being replicated again");
    this.#failure = undefined;
    this.#onShipped();
  }

  #fail(error: unknown): void {
    const { message } = this.rejectionOf(error);
    if (
      error instanceof ChangedUnderneath || error instanceof AssertionError || error instanceof SqliteError
    ) {
      this.#writer.remote.lease.end(new Error(`${message}, so the mount stops`, { cause: error }));
    } else if (!this.isFailing && !this.#isStopped) {
      this.#ports.report(message);
    }
    this.#failure = error;
  }

  #finish(): void {
    this.#current = undefined;
    if (this.#flushes !== undefined || this.#writers !== undefined) this.#start();
    else if (this.#backlog.bytes > 0 || this.#writer.hasGarbage) {
      this.#schedule(this.isFailing ? RETRY_MS : DELAY_MS);
    }
  }
}
