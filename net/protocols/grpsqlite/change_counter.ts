/**
 * Offset of the change counter on page 1 (https://sqlite.org/fileformat2.html#file_change_counter). Every
 * write transaction increments the counter. The new value therefore shows whether the transaction started
 * from the latest state.
 */
const COUNTER_OFFSET = 24;
/**
 * Offset of the "version-valid-for" number. SQLite trusts the header's page count only if this number equals
 * the change counter.
 */
const COPY_OFFSET = 92;

/** Patches the counter into `bytes`, which were read from the database at `offset`. */
export function showCounter(counter: number, bytes: Uint8Array, offset: number): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (const at of [COUNTER_OFFSET - offset, COPY_OFFSET - offset]) {
    if (at >= 0 && at + 4 <= bytes.length) view.setUint32(at, counter);
  }
}

/** Returns the change counter in `writes`, or undefined if they do not include page 1. */
export function counterOf(
  writes: readonly { readonly offset: number; readonly data: Uint8Array }[],
): number | undefined {
  const first = writes.find(({ offset, data }) => offset === 0 && data.length >= COUNTER_OFFSET + 4)?.data;
  return first && new DataView(first.buffer, first.byteOffset).getUint32(COUNTER_OFFSET);
}
