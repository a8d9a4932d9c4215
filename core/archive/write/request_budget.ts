import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { LIMITS } from "../../base/limits.ts";
import { sleep } from "../../base/async/sleep.ts";
import type { ObjectChunks, ObjectInfo, ObjectRange, ObjectStore, PutOptions } from "../object_store.ts";

/** The number of objects that S3 lists or deletes per request. */
const OBJECTS_PER_REQUEST = 1_000;
/**
 * Maximum duration of one timer while waiting for the budget. It limits how long such a wait can delay
 * shutdown.
 */
const WAIT_MS_MAX = 250;

/**
 * An object store wrapper that meters requests but never blocks them. Callers start deferrable work only when
 * `isFree` is true. Requests in excess of the budget delay later work.
 */
export class RequestBudget implements ObjectStore {
  readonly #store: ObjectStore;
  readonly #clock: Clock;
  readonly #perSecond: number;
  #left: number;
  #countedMs: Milliseconds;
  /** The total number of requests. */
  count = 0;
  /** The total bytes uploaded. */
  writtenBytes = 0;

  constructor(store: ObjectStore, clock: Clock, perSecond: number) {
    this.#store = store;
    this.#clock = clock;
    this.#perSecond = perSecond;
    this.#left = perSecond;
    this.#countedMs = clock.nowMs();
  }

  get name(): string {
    return this.#store.name;
  }

  get isFree(): boolean {
    const nowMs = this.#clock.nowMs();
    const gained = (nowMs - this.#countedMs) / 1_000 * this.#perSecond;
    this.#left = Math.min(this.#left + gained, Math.max(1, this.#perSecond));
    this.#countedMs = nowMs;
    return this.#left >= 1;
  }

  /**
   * Runs `work`. One request is reserved from the budget while `work` runs. Without the reservation, many
   * tasks could start at the same time and exceed the budget.
   */
  async begin(work: () => Promise<void>): Promise<void> {
    this.#left--;
    try {
      await work();
    } finally {
      this.#left++;
    }
  }

  async whenFree(): Promise<void> {
    while (!this.isFree) {
      const waitMs = Math.ceil((1 - this.#left) / this.#perSecond * 1_000);
      await sleep(this.#clock, Math.min(waitMs, WAIT_MS_MAX));
    }
  }

  #spend(count = 1): void {
    this.count += count;
    this.#left -= count;
  }

  async put(
    name: string,
    chunks: ObjectChunks,
    timeMs: Milliseconds,
    options?: PutOptions,
  ): Promise<boolean> {
    this.#spend();
    return await this.#store.put(name, this.#counted(chunks), timeMs, options);
  }

  async *#counted(chunks: ObjectChunks): AsyncGenerator<Uint8Array> {
    let part = 0;
    for await (const chunk of chunks) {
      this.writtenBytes += chunk.length;
      part += chunk.length;
      if (part > LIMITS.archivePieceBytesMax) {
        this.#spend();
        part = 0;
      }
      yield chunk;
    }
  }

  get(name: string, range?: ObjectRange): Promise<Uint8Array | undefined> {
    this.#spend();
    return this.#store.get(name, range);
  }

  async *list(prefix: string, after?: string): AsyncGenerator<ObjectInfo> {
    this.#spend();
    let count = 0;
    for await (const info of this.#store.list(prefix, after)) {
      if (++count % OBJECTS_PER_REQUEST === 0) this.#spend();
      yield info;
    }
  }

  async *listDirectories(prefix: string): AsyncGenerator<string> {
    this.#spend();
    let count = 0;
    for await (const directory of this.#store.listDirectories(prefix)) {
      if (++count % OBJECTS_PER_REQUEST === 0) this.#spend();
      yield directory;
    }
  }

  async remove(names: readonly string[]): Promise<void> {
    if (names.length === 0) return;
    this.#spend(Math.ceil(names.length / OBJECTS_PER_REQUEST));
    await this.#store.remove(names);
  }

  removeUnfinished(): Promise<void> {
    this.#spend();
    return this.#store.removeUnfinished();
  }
}
