import type { ObjectStore } from "../../core/archive/object_store.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import type { Clock } from "../../core/base/ports.ts";
import { MemoryObjectStore } from "../support/memory_object_store.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import type { Life } from "./life.ts";

/**
 * - `slow_store`: requests take longer than an election, so that deposed leaders still upload.
 * - `failing_store`: some requests fail; a few of those are carried out later all the same.
 * - `full_store`: it takes no object.
 * - `lost_answers`: some changes are made, and the answer is lost.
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

/** Each way of a request. */
const WAY_MS_MAX: Milliseconds = 10;
const SLOW_WAY_MS_MAX: Milliseconds = 900;
const FAULT_CHANCE = 0.4;

/** The object store of a run: one for all machines, at the other end of a network. */
export class SimStore {
  /** What it holds; asked directly, it has no faults. */
  readonly memory = new MemoryObjectStore();
  /** What is wrong with it now. */
  readonly faults = new Set<StoreFault>();
  onPut: (name: string, bytes: Uint8Array, slot: number, cluster: string) => void = () => {};
  onRemove: (names: readonly string[], slot: number, cluster: string) => void = () => {};
  readonly #clock: Clock;
  readonly #random: SeededRandom;

  constructor(clock: Clock, random: SeededRandom) {
    this.#clock = clock;
    this.#random = random;
  }

  /**
   * The store as a process sees it. What the process has sent arrives also after its end.
   *
   * @param clock of the process
   */
  seenBy(cluster: string, slot: number, life: Life, clock: Clock): ObjectStore {
    const { memory } = this;
    const ask = <T>(request: () => Promise<T>): Promise<T> => this.#ask(life, clock, request);
    return {
      name: memory.name,
      put: async (name, chunks) => {
        const body = await Array.fromAsync(chunks);
        const put = (): Promise<boolean> => ask(() => this.#put(name, body, slot, cluster));
        const isNew = await put();
        if (!this.#hits("lost_answers")) return isNew;
        // A client of S3 tries again, and hears that the name is taken.
        if (this.#random.chance(0.5)) return await put();
        throw failure("the answer was lost");
      },
      get: (name, range) => ask(() => memory.get(name, range)),
      async *list(prefix, after) {
        yield* await ask(() => Array.fromAsync(memory.list(prefix, after)));
      },
      async *listDirectories(prefix) {
        yield* await ask(() => Array.fromAsync(memory.listDirectories(prefix)));
      },
      remove: async (names) => {
        // S3 removes each by itself.
        const done = this.#hits("lost_answers") ? names.filter(() => this.#random.chance(0.5)) : names;
        await ask(() => this.#remove(done, slot, cluster));
        if (done !== names) throw failure("the answer was lost");
      },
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

  async #ask<T>(life: Life, clock: Clock, request: () => Promise<T>): Promise<T> {
    if (life.isOver) return new Promise(() => {});
    const fails = this.faults.has("store_away") || this.#hits("failing_store");
    if (fails && this.#random.chance(FAULT_CHANCE)) {
      // The client has given up; the request is still on its way.
      this.#way(this.#clock, SLOW_WAY_MS_MAX).then(request).catch(() => {});
    }
    await this.#way(this.#clock);
    const response = fails ? Promise.reject(failure("it does not answer")) : request();
    await response.catch(() => {});
    await this.#way(clock);
    return await response;
  }

  #way(clock: Clock, msMax = this.faults.has("slow_store") ? SLOW_WAY_MS_MAX : WAY_MS_MAX): Promise<void> {
    return new Promise((resolve) => void clock.after(this.#random.integer(0, msMax), resolve));
  }

  #hits(fault: StoreFault): boolean {
    return this.faults.has(fault) && this.#random.chance(FAULT_CHANCE);
  }
}

function failure(reason: string): NodeError {
  return new NodeError("archive_failed", `Cannot use the simulated store: ${reason}`);
}
