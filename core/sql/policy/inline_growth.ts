/** Larger than the pages that one inline statement reads, and far larger than any array that it can return. */
export const GROWTH_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Limits the memory that `json_group_array` takes in an inline statement. SQLite 3.53 applies the limit on a value's
 * size only after the last row.
 */
export class InlineGrowth {
  readonly #connection: { readonly allocatedBytes: number };
  /** Undefined unless the current statement is limited. */
  #startBytes: number | undefined;
  #allowedBytes = GROWTH_BYTES_MAX;

  constructor(connection: { readonly allocatedBytes: number }) {
    this.#connection = connection;
  }

  begin(isLimited: boolean): void {
    this.#startBytes = isLimited ? this.#connection.allocatedBytes : undefined;
  }

  get isLimited(): boolean {
    return this.#startBytes !== undefined;
  }

  isExceeded(): boolean {
    return this.#startBytes !== undefined &&
      this.#connection.allocatedBytes - this.#startBytes > this.#allowedBytes;
  }

  /**
   * Returns whether the session must be closed. If SQLite does not count its allocations, only the heap's growth is
   * visible. Failed statements then share one allowance, or each could reuse what the others freed, and add to it.
   */
  isExceededAfterFailure(): boolean {
    if (this.#startBytes !== undefined) {
      this.#allowedBytes -= this.#connection.allocatedBytes - this.#startBytes;
    }
    return this.#allowedBytes < 0;
  }
}
