import type { Milliseconds, PageNumber } from "../../base/ids.ts";
import type { ArchiveFile } from "../names.ts";
import { PageSet } from "./page_set.ts";

interface Window {
  /** The number behind which it begins. */
  readonly after: number;
  /** The id of the state with that number. */
  readonly base: number;
  readonly pages: PageSet;
}

export interface MergedFile extends ArchiveFile {
  /** The id of the state that it extends. */
  readonly base: number;
  readonly pages: PageSet;
}

/**
 * What has changed since the last window of each level began. The first file of a window ends the one before. So the ranges follow from
 * the times of the files of level 0, and members that lead one after the other choose the same names.
 */
export class MergeWindows {
  /** By level; a level whose window began before this member looked is left out until the next one. */
  readonly #windows = new Map<number, Window>();
  readonly #windowsMs: readonly Milliseconds[];

  /** @param windowsMs of level 1, 2 … */
  constructor(windowsMs: readonly Milliseconds[]) {
    this.#windowsMs = windowsMs;
  }

  /**
   * Takes in a file of level 0.
   *
   * @param beforeMs the time of the file before
   * @param stateId the id of its state
   * @returns the files that it completes
   */
  add(
    number: number,
    timeMs: Milliseconds,
    beforeMs: Milliseconds,
    pages: PageSet,
    stateId: number,
  ): MergedFile[] {
    const merged: MergedFile[] = [];
    let longest = 1;
    this.#windowsMs.forEach((windowMs, at) => {
      const level = at + 1;
      const window = this.#windows.get(level);
      window?.pages.addAll(pages);
      if (Math.floor(timeMs / windowMs) === Math.floor(beforeMs / windowMs)) return;
      this.#windows.set(level, { after: number, base: stateId, pages: new PageSet() });
      // The same range is in a file of a lower level already.
      if (window === undefined || number - window.after <= longest) return;
      // The file before stands for a long time, and must not give way to a merged one.
      if (timeMs - beforeMs > windowMs) return;
      longest = number - window.after;
      merged.push({ level, first: window.after + 1, last: number, base: window.base, pages: window.pages });
    });
    return merged;
  }
}

/** All pages up to the last one. */
export function wholeSet(pageCount: PageNumber): PageSet {
  const pages = new PageSet();
  pages.addRange(1, pageCount);
  return pages;
}
