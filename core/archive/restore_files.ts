import { decodeHeader, HEADER_BYTES, type LtxHeader } from "./ltx/header.ts";
import { type ArchiveFile, droppedPrefix, fileName, levelPrefix, parseFileName } from "./names.ts";
import type { ObjectInfo, ObjectStore } from "./object_store.ts";

export interface StoredFile extends ArchiveFile, ObjectInfo {}

/**
 * Maximum number of names that one list request returns. Most databases have fewer files, so a single request
 * lists all of their levels.
 */
const NAMES_PER_LISTING_MAX = 1_000;

/** The archive files of one database, excluding those found to be corrupt or missing. */
export class StoredFiles {
  readonly store: ObjectStore;
  readonly database: string;
  readonly #headers = new Map<string, LtxHeader>();
  readonly #corrupt = new Map<string, string>();
  /** The cached listing of the database's objects. Resolves to undefined if there are too many. */
  #all: Promise<ObjectInfo[] | undefined> | undefined;

  constructor(store: ObjectStore, database: string) {
    this.store = store;
    this.database = database;
  }

  /** The names of unusable files, each with the reason. */
  get damaged(): ReadonlyMap<string, string> {
    return this.#corrupt;
  }

  passOver(name: string, reason: string): void {
    if (!this.#corrupt.has(name)) this.#corrupt.set(name, reason);
    // Discard the cached listing, because the file may have been replaced by a merged file.
    this.#all = undefined;
  }

  /** Yields the skipped files, with their headers where known. */
  *passedOver(): Generator<ArchiveFile & { readonly header: LtxHeader | undefined }> {
    for (const name of this.#corrupt.keys()) {
      const file = this.#parse(name);
      if (file !== undefined) yield { ...file, header: this.#headers.get(name) };
    }
  }

  /** Returns the database's drop notes, oldest first. */
  dropNotes(): Promise<ObjectInfo[]> {
    return Array.fromAsync(this.#objects(droppedPrefix(this.database)));
  }

  /**
   * Lists the files of one level, sorted by last number.
   * @param from the lowest first number to include
   * @param to the highest first number to include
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

  /**
   * @throws NodeError if the header cannot be read. The file is then also added to `damaged`, unless the
   * store itself failed.
   */
  async header({ name }: StoredFile): Promise<LtxHeader> {
    const known = this.#headers.get(name);
    if (known !== undefined) return known;
    const bytes = await this.store.get(name, { from: 0, length: HEADER_BYTES });
    try {
      const header = decodeHeader(bytes ?? new Uint8Array(0));
      this.#headers.set(name, header);
      return header;
    } catch (error) {
      this.passOver(name, bytes === undefined ? "it is missing" : (error as Error).message);
      throw error;
    }
  }

  /**
   * Parses an object name. The directory is first replaced with a placeholder, because Litestream allows
   * directory names that are not valid database names.
   */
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
      if (all.push(object) === NAMES_PER_LISTING_MAX) return undefined;
    }
    return all;
  }
}

/**
 * Returns one file for each distinct `last` number, in ascending order. Prefers the lowest level, because
 * Litestream stamps a snapshot with its creation time rather than the time of its last change.
 */
export function onePerNumber(files: readonly StoredFile[]): StoredFile[] {
  const byNumber = new Map(files.toSorted((a, b) => b.level - a.level).map((file) => [file.last, file]));
  return [...byNumber.values()].sort((a, b) => a.last - b.last);
}
