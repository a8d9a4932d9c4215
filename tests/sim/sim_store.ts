import type { ObjectStore } from "../../core/archive/object_store.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import type { Clock } from "../../core/base/ports.ts";
import { MemoryObjectStore, type StoredObject } from "../support/memory_object_store.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import type { Life } from "./life.ts";

/**
 * The faults of the object store:
 * - `slow_store`: requests take longer than an election, so a deposed leader can still be uploading.
 * - `failing_store`: some requests fail, and a few of those still take effect later.
 * - `full_store`: uploads are rejected.
 * - `lost_answers`: some changes succeed, but their responses are lost.
 * - `store_away`: every request fails.
 */
export const STORE_FAULTS = [
  "slow_store",
  "failing_store",
  "full_store",
  "lost_answers",
  "store_away",
] as const;
export type StoreFault = (typeof STORE_FAULTS)[number];

/** The maximum one-way network delay. */
const WAY_MS_MAX: Milliseconds = 10;
const SLOW_WAY_MS_MAX: Milliseconds = 900;
const FAULT_CHANCE = 0.4;

/** The remote object store that all machines in a run share. */
export class SimStore {
  /** The stored objects. Direct access bypasses all faults. */
  readonly memory = new MemoryObjectStore();
  /** The active faults. */
  readonly faults: Set<StoreFault>;
  /** Decides whether an upload takes as long as the slowest request. */
  isUploadLate: (name: string, slot: number) => boolean = () => false;
  onPut: (name: string, bytes: Uint8Array, slot: number, cluster: string) => void = () => {};
  onRemove: (names: readonly string[], slot: number, cluster: string) => void = () => {};
  readonly #clock: Clock;
  readonly #random: SeededRandom;
  #restoreCount = 0;

  /** @param faults another store's faults, if both fail together */
  constructor(clock: Clock, random: SeededRandom, faults = new Set<StoreFault>()) {
    this.#clock = clock;
    this.#random = random;
    this.faults = faults;
  }

  /** Replaces all objects, as a restore from a backup does. The requests in flight fail. */
  restore(objects: ReadonlyMap<string, StoredObject>): void {
    this.#restoreCount++;
    this.memory.objects.clear();
    for (const [name, object] of objects) this.memory.objects.set(name, object);
  }

  /**
   * Returns one process's connection to the store. Requests in flight still reach the store after the process
   * has ended.
   * @param clock the process's clock
   */
  seenBy(cluster: string, slot: number, life: Life, clock: Clock): ObjectStore {
    const { memory } = this;
    const ask = <T>(request: () => Promise<T>, isLate = false): Promise<T> =>
      this.#ask(life, clock, request, isLate);
    return {
      name: memory.name,
      put: async (name, chunks) => {
        const body = await Array.fromAsync(chunks);
        const put = (): Promise<boolean> =>
          ask(() => this.#put(name, body, slot, cluster), this.isUploadLate(name, slot));
        const isNew = await put();
        if (!this.#hits("lost_answers")) return isNew;
        // After a lost response, an S3 client would retry and find that the object already exists.
        if (this.#random.chance(0.5)) return await put();
        throw failure("the response was lost");
      },
      get: (name, range) => ask(() => memory.get(name, range)),
      async *list(prefix, after) {
        yield* await ask(() => Array.fromAsync(memory.list(prefix, after)));
      },
      async *listDirectories(prefix) {
        yield* await ask(() => Array.fromAsync(memory.listDirectories(prefix)));
      },
      remove: async (names) => {
        // S3 deletes each object independently.
        const done = this.#hits("lost_answers") ? names.filter(() => this.#random.chance(0.5)) : names;
        await ask(() => this.#remove(done, slot, cluster));
        if (done !== names) throw failure("the response was lost");
      },
      removeUnfinished: () => ask(() => memory.removeUnfinished()),
    };
  }

  async #put(name: string, body: readonly Uint8Array[], slot: number, cluster: string): Promise<boolean> {
    if (this.faults.has("full_store")) throw failure("it is full");
    const isNew = await this.memory.put(name, body, this.#clock.wallMs());
    if (isNew) this.onPut(name, this.memory.objects.get(name)?.bytes as Uint8Array, slot, cluster);
    return isNew;
  }

  #remove(names: readonly string[], slot: number, cluster: string): Promise<void> {
    this.onRemove(names, slot, cluster);
    return this.memory.remove(names);
  }

  async #ask<T>(life: Life, clock: Clock, send: () => Promise<T>, isLate: boolean): Promise<T> {
    if (life.isOver) return new Promise(() => {});
    const restoreCount = this.#restoreCount;
    const request = (): Promise<T> =>
      restoreCount === this.#restoreCount ? send() : Promise.reject(failure("it was restarted"));
    const fails = this.faults.has("store_away") || this.#hits("failing_store");
    if (fails && this.#random.chance(FAULT_CHANCE)) {
      // The client has timed out, but the request is still in flight.
      this.#way(this.#clock, SLOW_WAY_MS_MAX).then(request).catch(() => {});
    }
    await (isLate ? wait(this.#clock, SLOW_WAY_MS_MAX) : this.#way(this.#clock));
    const response = fails ? Promise.reject(failure("it did not respond")) : request();
    await response.catch(() => {});
    await this.#way(clock);
    return await response;
  }

  #way(clock: Clock, msMax = this.faults.has("slow_store") ? SLOW_WAY_MS_MAX : WAY_MS_MAX): Promise<void> {
    return wait(clock, this.#random.integer(0, msMax));
  }

  #hits(fault: StoreFault): boolean {
    return this.faults.has(fault) && this.#random.chance(FAULT_CHANCE);
  }
}

function wait(clock: Clock, ms: Milliseconds): Promise<void> {
  return new Promise((resolve) => void clock.after(ms, resolve));
}

function failure(reason: string): NodeError {
  return new NodeError("archive_failed", `Cannot use the simulated store: ${reason}`);
}
