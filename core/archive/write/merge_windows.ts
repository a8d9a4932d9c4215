import type { Milliseconds, PageNumber } from "../../base/ids.ts";
import type { ArchiveFile } from "../names.ts";
import { PageSet } from "./page_set.ts";

interface Window {
  /** The file number after which the window begins. */
  readonly after: number;
  /** The id of the state at file number `after`. */
  readonly base: number;
  readonly pages: PageSet;
}

interface MergedFile extends ArchiveFile {
  /** The id of the state that the file extends. */
  readonly base: number;
  readonly pages: PageSet;
}

/**
 * Collects changed pages for merged files. Each level divides time into fixed windows, and a window closes
 * when the first file of a later window is added. Only the timestamps of level-0 files determine the merged
 * ranges, so every leader chooses the same file names.
 */
export class MergeWindows {
  /** Keyed by level. A window that began before this node started archiving is skipped. */
  readonly #windows = new Map<number, Window>();
  readonly #windowsMs: readonly Milliseconds[];

  /** @param windowsMs the window lengths of levels 1, 2 and so on */
  constructor(windowsMs: readonly Milliseconds[]) {
    this.#windowsMs = windowsMs;
  }

  /**
   * Adds a level-0 file.
   * @param beforeMs the time of the previous file
   * @param stateId the id of this file's state
   * @returns the merged files that this file completes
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
      // Skip a range that a lower-level file already covers.
      if (window === undefined || number - window.after <= longest) return;
      // Do not merge across an idle period that is longer than the window. The database's state during that
      // period must stay restorable.
      if (timeMs - beforeMs > windowMs) return;
      longest = number - window.after;
      merged.push({ level, first: window.after + 1, last: number, base: window.base, pages: window.pages });
    });
    return merged;
  }
}

/** Returns the set of pages 1 to `pageCount`. */
export function wholeSet(pageCount: PageNumber): PageSet {
  const pages = new PageSet();
  pages.addRange(1, pageCount);
  return pages;
}
