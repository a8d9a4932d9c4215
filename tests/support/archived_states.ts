import { LtxWriter } from "../../core/archive/ltx/writer.ts";
import { PagePacker } from "../../core/archive/ltx/packed_pages.ts";
import { writeDropNote } from "../../core/archive/drop_note.ts";
import { fileName } from "../../core/archive/names.ts";
import type { ObjectStore } from "../../core/archive/object_store.ts";
import type { SeededRandom } from "./seeded_random.ts";

const PAGE_SIZE = 512;

/** One state of a synthetic database whose pages are random bytes. */
export interface ArchivedState {
  readonly pages: readonly Uint8Array[];
  readonly timeMs: number;
  readonly index: number;
}

/** Writes synthetic databases to an archive, as a leader would. File n holds state n. */
export class ArchivedStates {
  readonly states: ArchivedState[] = [{ pages: [], timeMs: 0, index: 0 }];
  readonly #store: ObjectStore;
  readonly #database: string;
  readonly clusterHash: number;

  constructor(store: ObjectStore, database: string, clusterHash = 7) {
    this.#store = store;
    this.#database = database;
    this.clusterHash = clusterHash;
  }

  get last(): number {
    return this.states.length - 1;
  }

  /** Archives a new state, in which some pages differ and the size may have changed. */
  async change(random: SeededRandom, timeMs: number, index: number): Promise<void> {
    const { pages: before } = this.states.at(-1) as ArchivedState;
    const count = random.integer(1, 12);
    const pages = Array.from({ length: count }, (_, i) => {
      const old = before[i];
      return old === undefined || random.next() < 0.3 ? random.bytes(PAGE_SIZE) : old;
    });
    this.states.push({ pages, timeMs, index });
    await this.write(0, this.last, this.last);
  }

  /** Writes a file with the changes from state `first - 1` to state `last`. */
  async write(level: number, first: number, last: number): Promise<string> {
    const { pages, timeMs, index } = this.states[last] as ArchivedState;
    const others = this.states.slice(first - 1, last);
    const writer = new LtxWriter({
      pageSize: PAGE_SIZE,
      pageCount: pages.length,
      first,
      last,
      timeMs,
      index,
      clusterHash: this.clusterHash,
      databaseId: 1,
    });
    const packer = new PagePacker(PAGE_SIZE, pages.length, writer.crc);
    for (const [i, page] of pages.entries()) {
      if (first === 1 || others.some((other) => other.pages[i] !== page)) packer.add(i + 1, page);
    }
    const packed = writer.add(packer.finish());
    const name = fileName(this.#database, { level, first, last });
    await this.#store.put(name, [writer.head, packed, ...writer.end()], timeMs);
    return name;
  }

  async drop(timeMs: number, index: number): Promise<void> {
    await writeDropNote(this.#store, this.#database, { index, timeMs, last: this.states.length - 1 });
  }

  bytesOf(number: number): Uint8Array {
    const { pages } = this.states[number] as ArchivedState;
    return new Uint8Array(Buffer.concat(pages));
  }
}
