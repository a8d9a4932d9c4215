import type { SqliteModule } from "./sqlite_module.ts";

/**
 * Large enough for the parameters of nearly every statement. Values that do not fit are allocated
 * individually.
 */
const ARENA_BYTES = 64 * 1024;

/**
 * Memory for the strings and blobs that are bound to running statements. It lets a value be bound without an
 * allocation or a second copy. The memory is reused once all bindings in it have been cleared.
 */
export class BindingArena {
  readonly #module: SqliteModule;
  #start = 0;
  #used = 0;
  #holders = 0;

  constructor(module: SqliteModule) {
    this.#module = module;
  }

  /** Reserves `bytes` bytes and returns their address, or 0 if they do not fit. */
  take(bytes: number): number {
    if (bytes > ARENA_BYTES - this.#used) return 0;
    if (this.#start === 0) {
      this.#start = this.#module._sqlite3_malloc(ARENA_BYTES);
      if (this.#start === 0) return 0;
    }
    const pointer = this.#start + this.#used;
    this.#used += bytes;
    return pointer;
  }

  /** Releases the unused end of the most recent reservation. */
  giveBack(bytes: number): void {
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
