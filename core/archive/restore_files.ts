import { decodeHeader, HEADER_BYTES, type LtxHeader } from "./ltx/header.ts";
import { type ArchiveFile, droppedPrefix, fileName, levelPrefix, parseFileName } from "./names.ts";
import type { ObjectInfo, ObjectStore } from "./object_store.ts";

export interface StoredFile extends ArchiveFile, ObjectInfo {}

/** So many names come with one request. Most databases have fewer files, and then need no list for each level. */
const CONCURRENT_LISTINGS_MAX = 1_000;

/** The files of one database in an archive, without those that have proved to be damaged or gone. */
export class StoredFiles {
  readonly store: ObjectStore;
  readonly database: string;
  readonly #headers = new Map<string, LtxHeader>();
  readonly #corrupt = new Map<string, string>();
  /** All objects of the database; undefined within: they are too many. */
  #all: Promise<ObjectInfo[] | undefined> | undefined;

  constructor(store: ObjectStore, database: string) {
    this.store = store;
    this.database = database;
  }

  /** Names of files that one has to do without, and why. */
  get damaged(): ReadonlyMap<string, string> {
    return this.#corrupt;
  }

  passOver(name: string, reason: string): void {
    if (!this.#corrupt.has(name)) this.#corrupt.set(name, reason);
    // A file goes when a merged one has come.
    this.#all = undefined;
  }

  /** The files that were passed over, with the time of their state where that is known. */
  *passedOver(): Generator<ArchiveFile & { readonly header: LtxHeader | undefined }> {
    for (const name of this.#corrupt.keys()) {
      const file = this.#parse(name);
      if (file !== undefined) yield { ...file, header: this.#headers.get(name) };
    }
  }

  /** The notes that the database was dropped, oldest first. */
  dropNotes(): Promise<ObjectInfo[]> {
    return Array.fromAsync(this.#objects(droppedPrefix(this.database)));
  }

  /**
   * Those of a level, in the order of their last numbers.
   *
   * @param from number with which the files begin, or a later one
   * @param to number with which they begin, or an earlier one
   */
  async list(level: number, from = 1, to = Infinity): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    const before = fileName(this.database, { level, first: from, last: 0 });
    for await (const object of this.#objects(levelPrefix(this.database, level), before)) {
      const file = this.#parse(object.name);
      if (file === undefined || this.#corrupt.has(object.name)) continue;
      if (file.first > to) break;
      files.push({ ...object, ...file });
    }
    return files.sort((a, b) => a.last - b.last);
  }

  /** @throws NodeError when it cannot be read; `damaged` has the file from then on, unless the store was to blame */
  async header({ name }: StoredFile): Promise<LtxHeader> {
    const known = this.#headers.get(name);
    if (known !== undefined) return known;
    const bytes = await this.store.get(name, { from: 0, length: HEADER_BYTES });
    try {
      const header = decodeHeader(bytes ?? new Uint8Array(0));
      this.#headers.set(name, header);
      return header;
    } catch (error) {
      this.passOver(name, bytes === undefined ? "it is gone" : (error as Error).message);
      throw error;
    }
  }

  /** Litestream's folders may have names that no database can have. */
  #parse(name: string): ArchiveFile | undefined {
    return parseFileName(`any${name.slice(this.database.length)}`);
  }

  async *#objects(prefix: string, after = ""): AsyncGenerator<ObjectInfo> {
    const all = await (this.#all ??= this.#listAll());
    if (all === undefined) yield* this.store.list(prefix, after === "" ? undefined : after);
    else yield* all.filter(({ name }) => name.startsWith(prefix) && name > after);
  }

  async #listAll(): Promise<ObjectInfo[] | undefined> {
    const all: ObjectInfo[] = [];
    for await (const object of this.store.list(`${this.database}/`)) {
      if (all.push(object) === CONCURRENT_LISTINGS_MAX) return undefined;
    }
    return all;
  }
}

/** The file of the lowest level for each number at which one ends, by these numbers: snapshots of Litestream tell when they were made. */
export function onePerNumber(files: readonly StoredFile[]): StoredFile[] {
  const byNumber = new Map(files.toSorted((a, b) => b.level - a.level).map((file) => [file.last, file]));
  return [...byNumber.values()].sort((a, b) => a.last - b.last);
}
