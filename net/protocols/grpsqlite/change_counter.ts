/**
 * The change counter on page 1 (https://sqlite.org/fileformat2.html#file_change_counter). Each transaction that writes counts on from
 * the state it has read, which tells whether that was the newest one.
 */
const COUNTER_OFFSET = 24;
/** "version-valid-for": without this copy SQLite does not believe the number of pages. */
const COPY_OFFSET = 92;

/** Puts it into bytes of the database that were read from `offset` on. */
export function showCounter(counter: number, bytes: Uint8Array, offset: number): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (const at of [COUNTER_OFFSET - offset, COPY_OFFSET - offset]) {
    if (at >= 0 && at + 4 <= bytes.length) view.setUint32(at, counter);
  }
}

/** Undefined where page 1 is not written. */
export function counterOf(
  writes: readonly { readonly offset: number; readonly data: Uint8Array }[],
): number | undefined {
  const first = writes.find(({ offset, data }) => offset === 0 && data.length >= COUNTER_OFFSET + 4)?.data;
  return first && new DataView(first.buffer, first.byteOffset).getUint32(COUNTER_OFFSET);
}
