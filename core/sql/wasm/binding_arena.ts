import type { ModuleSource, SqliteModule } from "./sqlite_module.ts";

/**
 * Large enough for the parameters of nearly every statement. Values that do not fit are allocated
 * individually.
 */
const ARENA_BYTES_MAX = 64 * 1024;
/** The arena starts small and grows on demand, because a shared instance copies it on every swap. */
const ARENA_BYTES_MIN = 1024;

/**
 * Memory for the strings and blobs that are bound to running statements. It lets a value be bound without an
 * allocation or a second copy. The memory is reused once all bindings in it have been cleared.
 */
export class BindingArena {
  readonly #instance: ModuleSource;
  #start = 0;
  #capacity = 0;
  /** The capacity that the arena gets the next time that it is empty. */
  #wanted = ARENA_BYTES_MIN;
  #used = 0;
  #holders = 0;

  constructor(instance: ModuleSource) {
    this.#instance = instance;
  }

  get #module(): SqliteModule {
    return this.#instance.module;
  }

  /** Reserves `bytes` bytes and returns their address, or 0 if they do not fit. */
  take(bytes: number): number {
    const needed = this.#used + bytes;
    if (needed > ARENA_BYTES_MAX) return 0;
    while (this.#wanted < needed) this.#wanted *= 2;
    if (this.#used === 0 && this.#capacity < this.#wanted) {
      this.#module._sqlite3_free(this.#start);
      this.#start = this.#module._sqlite3_malloc(this.#wanted);
      this.#capacity = this.#start === 0 ? 0 : this.#wanted;
    }
    if (needed > this.#capacity) return 0;
    const pointer = this.#start + this.#used;
    this.#used += bytes;
    return pointer;
  }

  /** Releases the unused end of the most recent reservation. */
  releaseUnused(bytes: number): void {
    this.#used -= bytes;
  }

  hold(): void {
    this.#holders += 1;
  }

  release(): void {
    this.#holders -= 1;
    if (this.#holders === 0) this.#used = 0;
  }
}
