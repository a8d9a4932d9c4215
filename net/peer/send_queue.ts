import { assert, assertDefined } from "../../core/base/assert.ts";
import type { EncodedFrame } from "./wire/frame.ts";

/**
 * `urgent` frames are sent before `bulk` frames, so that a heartbeat never waits behind megabytes of log
 * entries.
 */
export type Lane = "urgent" | "bulk";

interface QueuedFrame {
  readonly frame: EncodedFrame;
  readonly lane: Lane;
  /** An optional key. If a queued frame has the same key, the new frame takes that frame's place in the queue. */
  readonly slot?: string | undefined;
  /**
   * Called just before the frame is written. Returning `false` skips the frame, for example because its call
   * timed out.
   */
  readonly onTake?: () => boolean;
}

/**
 * The outgoing frames of one connection, in order within each lane. The size limit includes frames that are
 * being written, so memory use stays bounded even if the peer stops reading.
 */
export class SendQueue {
  readonly #bytesMax: number;
  readonly #reserveBytes: number;
  readonly #lanes: Record<Lane, LaneQueue> = { urgent: new LaneQueue(), bulk: new LaneQueue() };
  #waitingBytes = 0;
  #takenBytes = 0;

  /** @param reserveBytes the part of `bytesMax` that only urgent frames may use */
  constructor(bytesMax: number, reserveBytes: number) {
    this.#bytesMax = bytesMax;
    this.#reserveBytes = reserveBytes;
  }

  /** The number of bytes queued or being written. */
  get bytes(): number {
    return this.#waitingBytes + this.#takenBytes;
  }

  get isEmpty(): boolean {
    return this.#lanes.urgent.length === 0 && this.#lanes.bulk.length === 0;
  }

  /**
   * Whether a frame of this size fits. Callers check this first to avoid encoding a frame that would be
   * dropped.
   */
  hasSpace(byteLength: number, lane: Lane): boolean {
    const max = lane === "bulk" ? this.#bytesMax - this.#reserveBytes : this.#bytesMax;
    return this.bytes + byteLength <= max;
  }

  /** @returns false if the queue is full, in which case the new frame is dropped */
  push(item: QueuedFrame): boolean {
    const lane = this.#lanes[item.lane];
    const replaced = item.slot === undefined ? undefined : lane.bySlot(item.slot);
    const added = item.frame.byteLength - (replaced?.frame.byteLength ?? 0);
    if (!this.hasSpace(added, item.lane)) return false;
    lane.push(item);
    this.#waitingBytes += added;
    return true;
  }

  /**
   * Removes and returns the next frames to write, starting with urgent frames. Takes at least one frame, and
   * continues while the total fits in `bytesMax`. The returned frames count toward the queue's size limit
   * until `release()` is called.
   */
  take(bytesMax: number): EncodedFrame[] {
    const frames: EncodedFrame[] = [];
    let bytes = 0;
    while (!this.isEmpty) {
      const lane = this.#lanes.urgent.length > 0 ? this.#lanes.urgent : this.#lanes.bulk;
      const { frame, onTake } = assertDefined(lane.first(), "first frame of a lane");
      if (frames.length > 0 && bytes + frame.byteLength > bytesMax) break;
      lane.shift();
      this.#waitingBytes -= frame.byteLength;
      if (onTake !== undefined && !onTake()) continue;
      bytes += frame.byteLength;
      frames.push(frame);
    }
    this.#takenBytes += bytes;
    return frames;
  }

  /** Marks the frames returned by `take()` as written. */
  release(): void {
    this.#takenBytes = 0;
  }

  /** Discards all frames after the connection is lost. */
  clear(): void {
    this.#lanes.urgent = new LaneQueue();
    this.#lanes.bulk = new LaneQueue();
    this.#waitingBytes = 0;
    this.#takenBytes = 0;
  }
}

/**
 * An array-backed FIFO queue. `shift()` advances a cursor, and the array is compacted once half of it is
 * consumed.
 */
class LaneQueue {
  #items: (QueuedFrame | undefined)[] = [];
  #head = 0;
  /** The position of each slot. Positions are absolute, so they survive compaction and need no deletion. */
  readonly #slots = new Map<string, number>();
  #cut = 0;

  get length(): number {
    return this.#items.length - this.#head;
  }

  first(): QueuedFrame | undefined {
    return this.#items[this.#head];
  }

  bySlot(slot: string): QueuedFrame | undefined {
    const position = this.#slots.get(slot);
    return position === undefined || position < this.#cut ? undefined : this.#items[position - this.#cut];
  }

  push(item: QueuedFrame): void {
    const position = item.slot === undefined ? undefined : this.#slots.get(item.slot);
    if (position !== undefined && position >= this.#cut + this.#head) {
      this.#items[position - this.#cut] = item;
      return;
    }
    if (item.slot !== undefined) this.#slots.set(item.slot, this.#cut + this.#items.length);
    this.#items.push(item);
  }

  shift(): void {
    const item = this.#items[this.#head];
    assert(item !== undefined, "Cannot take from an empty queue");
    this.#items[this.#head] = undefined;
    this.#head += 1;
    if (this.#head * 2 >= this.#items.length) {
      this.#items = this.length === 0 ? [] : this.#items.slice(this.#head);
      this.#cut += this.#head;
      this.#head = 0;
    }
  }
}
