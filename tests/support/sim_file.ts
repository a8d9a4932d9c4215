import { SeededRandom } from "./seeded_random.ts";

/** A byte buffer that doubles its capacity as it grows. */
class GrowingBytes {
  bytes = new Uint8Array(0);
  size = 0;

  resize(size: number): void {
    if (size > this.bytes.length) {
      const grown = new Uint8Array(Math.max(size, this.bytes.length * 2, 4096));
      grown.set(this.bytes.subarray(0, this.size));
      this.bytes = grown;
    }
    if (size < this.size) this.bytes.fill(0, size, this.size);
    this.size = size;
  }

  write(from: Uint8Array, offset: number): void {
    if (offset + from.length > this.size) this.resize(offset + from.length);
    this.bytes.set(from, offset);
  }

  copy(): GrowingBytes {
    const copy = new GrowingBytes();
    copy.bytes = this.bytes.slice(0, this.size);
    copy.size = this.size;
    return copy;
  }
}

/** A range of unsynced bytes within one unit, as file offsets. */
interface DirtyRange {
  from: number;
  to: number;
  /** The number of the latest change in the range. */
  change: number;
}

/** The data that a sync captures when it begins. */
export interface SyncCapture {
  readonly change: number;
  readonly size: number;
  readonly chunks: readonly { readonly from: number; readonly bytes: Uint8Array }[];
}

/**
 * A simulated file with two copies of its content: one in the operating system's cache and one on the device.
 * The file is divided into units of `unitBytes`. A crash independently drops, keeps or garbles the unsynced
 * data in each unit. A crash never affects the other bytes in a unit (powersafe overwrite).
 */
export class SimFile {
  readonly #unitBytes: number;
  #cached = new GrowingBytes();
  #durable = new GrowingBytes();
  readonly #units = new Map<number, DirtyRange[]>();
  /** Writes that are not yet divided into units. Some large files are never synced, so this is done on demand. */
  readonly #undivided: DirtyRange[] = [];
  #changes = 0;
  #capturedChange = 0;

  constructor(unitBytes: number) {
    this.#unitBytes = unitBytes;
  }

  get size(): number {
    return this.#cached.size;
  }

  /** The file's size on the device. */
  get durableSize(): number {
    return this.#durable.size;
  }

  /** Returns a copy of the cached content. */
  content(): Uint8Array {
    return this.#cached.bytes.slice(0, this.size);
  }

  read(into: Uint8Array, offset: number): number {
    const count = Math.max(0, Math.min(into.length, this.size - offset));
    into.set(this.#cached.bytes.subarray(offset, offset + count));
    return count;
  }

  write(bytes: Uint8Array, offset: number): void {
    this.#cached.write(bytes, offset);
    this.#undivided.push({ from: offset, to: offset + bytes.length, change: ++this.#changes });
  }

  truncate(size: number): void {
    if (size > this.size) {
      this.write(new Uint8Array(size - this.size), this.size);
      return;
    }
    this.#cached.resize(size);
    this.#changes++;
    for (const [unit, ranges] of this.#dirty) {
      const left = ranges.filter(({ from }) => from < size);
      for (const range of left) range.to = Math.min(range.to, size);
      this.#setRanges(unit, left);
    }
  }

  beginSync(): SyncCapture {
    const ranges = [...this.#dirty.values()].flat();
    this.#capturedChange = this.#changes;
    const spans: { from: number; to: number }[] = [];
    for (const { from, to } of ranges) {
      const last = spans.at(-1);
      if (last?.to === from) last.to = to;
      else spans.push({ from, to });
    }
    const chunks = spans.map(({ from, to }) => ({ from, bytes: this.#cached.bytes.slice(from, to) }));
    return { change: this.#changes, size: this.size, chunks };
  }

  completeSync(capture: SyncCapture): void {
    this.#durable.resize(capture.size);
    for (const { from, bytes } of capture.chunks) this.#durable.write(bytes, from);
    this.#forget(capture);
  }

  /**
   * Imitates Linux after a failed writeback. The data that the sync covered is marked clean and stays
   * readable, but it never reaches the device.
   */
  failSync(capture: SyncCapture): void {
    this.#forget(capture);
  }

  /** Flips a bit both on the device and in the cache. */
  flipBit(offset: number, bit: number): void {
    for (const { bytes, size } of [this.#cached, this.#durable]) {
      if (offset < size) bytes[offset] = (bytes[offset] as number) ^ (1 << bit);
    }
  }

  crash(random: SeededRandom): void {
    const seen = this.#cached;
    const survivor = this.#durable;
    if (seen.size < survivor.size && random.chance(0.5)) survivor.resize(seen.size);
    for (const ranges of this.#dirty.values()) {
      const fate = random.integer(0, 9);
      if (fate < 4) continue;
      for (const { from, to } of ranges) {
        survivor.write(fate < 8 ? seen.bytes.slice(from, to) : random.bytes(to - from), from);
      }
    }
    // The new file size may reach the device even though the data does not. The missing data then reads as
    // zeros.
    if (seen.size > survivor.size && random.chance(0.3)) {
      survivor.resize(random.integer(survivor.size, seen.size));
    }
    this.#cached = survivor.copy();
    this.#dirty.clear();
  }

  /**
   * The unsynced byte ranges in each unit. A write that happens during a sync gets its own range, separate
   * from the ranges that the sync covers.
   */
  get #dirty(): Map<number, DirtyRange[]> {
    const size = this.#unitBytes;
    for (const { from, to, change } of this.#undivided.splice(0)) {
      for (let unit = Math.floor(from / size); unit * size < to; unit++) {
        this.#markDirty(unit, {
          from: Math.max(from, unit * size),
          to: Math.min(to, (unit + 1) * size),
          change,
        });
      }
    }
    return this.#units;
  }

  #markDirty(unit: number, { from, to, change }: DirtyRange): void {
    const ranges = this.#units.get(unit) ?? [];
    const last = ranges.at(-1);
    if (last !== undefined && last.change > this.#capturedChange) {
      last.from = Math.min(last.from, from);
      last.to = Math.max(last.to, to);
      last.change = change;
    } else {
      ranges.push({ from, to, change });
    }
    this.#units.set(unit, ranges);
  }

  #forget(capture: SyncCapture): void {
    for (const [unit, ranges] of this.#dirty) {
      this.#setRanges(unit, ranges.filter(({ change }) => change > capture.change));
    }
  }

  #setRanges(unit: number, ranges: DirtyRange[]): void {
    if (ranges.length === 0) this.#units.delete(unit);
    else this.#units.set(unit, ranges);
  }
}
