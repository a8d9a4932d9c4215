import type { LogIndex, PageNumber } from "../../core/base/ids.ts";
import { crc32 } from "../../core/codec/crc32.ts";

/** A page that a client has read. It is read again later, possibly from another node. */
export interface KnownPage {
  readonly database: string;
  readonly pageNumber: PageNumber;
  readonly index: LogIndex;
}

/**
 * Checks that all nodes have identical bytes for a page at a given log index (promises 3 and 4). The page may
 * come from the Raft log, the `.db` file or a long-running backup.
 */
export class PageChecker {
  readonly #sums = new Map<string, { readonly sum: number; readonly who: string }>();
  readonly known: KnownPage[] = [];

  /** @param who the page's source, for the error message */
  note(page: KnownPage, bytes: Uint8Array, who: string): void {
    const { database, pageNumber, index } = page;
    const key = `${database} ${pageNumber} ${index}`;
    const sum = crc32(bytes);
    const first = this.#sums.get(key);
    if (first === undefined) {
      this.#sums.set(key, { sum, who });
      this.known.push(page);
    } else if (first.sum !== sum) {
      throw new Error(
        `Page ${pageNumber} of ${database} at index ${index} differs between ${who} and ${first.who}`,
      );
    }
  }

  /** Records the pages of a `.db` file. Page 1 is skipped because its header is rewritten to reflect the index. */
  noteFile(database: string, index: LogIndex, bytes: Uint8Array, who: string): void {
    const pageSize = new DataView(bytes.buffer, bytes.byteOffset).getUint16(16) || 65_536;
    for (let page = 2; page * pageSize <= bytes.length; page++) {
      this.note(
        { database, pageNumber: page, index },
        bytes.subarray((page - 1) * pageSize, page * pageSize),
        who,
      );
    }
  }
}
