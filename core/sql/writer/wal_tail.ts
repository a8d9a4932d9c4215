import type { PageNumber } from "../../base/ids.ts";
import { TemporaryFile, type TemporarySpace } from "../temporary_file.ts";

/** The frame number of a page that SQLite added to the database without writing it. */
export const NO_FRAME = -1;

/** The frames of a large transaction that come after the in-memory part of the WAL. */
export class WalTail {
  readonly firstFrame: number;
  readonly space: TemporarySpace;
  /** Starts at `firstFrame`. */
  readonly file: TemporaryFile;
  #pageNumbers = new Uint32Array(1_024);

  constructor(firstFrame: number, space: TemporarySpace) {
    this.firstFrame = firstFrame;
    this.space = space;
    this.file = new TemporaryFile(space);
  }

  pageNumberOf(frame: number): PageNumber {
    return this.#pageNumbers[frame - this.firstFrame]!;
  }

  setPageNumber(frame: number, pageNumber: PageNumber): void {
    const known = this.#pageNumbers;
    if (frame - this.firstFrame === known.length) {
      (this.#pageNumbers = new Uint32Array(2 * known.length)).set(known);
    }
    this.#pageNumbers[frame - this.firstFrame] = pageNumber;
  }
}

/** Finds the newest frame of each page, using eight bytes per frame. */
export class NewestFrames {
  /** Pairs of a frame number plus one and a page number. As little-endian 64-bit integers, they sort by page. */
  readonly #pairs: Uint32Array;
  count = 0;

  constructor(countMax: number) {
    this.#pairs = new Uint32Array(2 * countMax);
  }

  add(pageNumber: PageNumber, frame: number): void {
    this.#pairs[2 * this.count] = frame + 1;
    this.#pairs[2 * this.count++ + 1] = pageNumber;
  }

  /** Sorts by page number, and removes all but the newest frame of each page. */
  settle(): void {
    const { count } = this;
    new BigUint64Array(this.#pairs.buffer, 0, count).sort();
    this.count = 0;
    for (let at = 0; at < count; at++) {
      const isNewest = at + 1 === count || this.pageNumberAt(at + 1) !== this.pageNumberAt(at);
      if (isNewest) this.add(this.pageNumberAt(at), this.frameAt(at));
    }
  }

  pageNumberAt(at: number): PageNumber {
    return this.#pairs[2 * at + 1]!;
  }

  frameAt(at: number): number {
    return this.#pairs[2 * at]! - 1;
  }
}
