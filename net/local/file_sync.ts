import { NodeError } from "../../core/base/errors.ts";
import type { LogIndex, PageNumber } from "../../core/base/ids.ts";
import { LIMITS } from "../../core/base/limits.ts";
import { chunkCountOf, readChunk } from "../../core/group/reads/file_view.ts";
import type { Node } from "../../core/node/node.ts";
import type { Database } from "../../core/pages/database.ts";
import { emptyDatabasePage } from "../../core/pages/database_header.ts";
import { Field, FIELDS } from "../../core/pages/feed.ts";
import type { LocalFile } from "./local_file.ts";

const PAGE_BYTES = 4_096;

/** Keeps a node's database and a file equal. */
export class FileSync {
  readonly #node: Node;
  readonly #name: string;
  readonly #file: LocalFile;
  /** The change up to which the file has the database's rows. */
  #index: LogIndex;
  /** The database whose pages the file has. A restore may lay out the same rows differently. */
  #database: Database | undefined;
  /** Stays rejected after a failed save, because the node then has rows that the file lacks. */
  #last: Promise<void> = Promise.resolve();

  /** The database must be empty. */
  constructor(node: Node, name: string, file: LocalFile) {
    this.#node = node;
    this.#name = name;
    this.#file = file;
    this.#index = node.changeIndex(name);
  }

  /** Replaces the database if the file is new to it. */
  load(): Promise<void> {
    const before = this.#last;
    const loaded = before.then(() => this.#loadChanges());
    this.#last = loaded.catch(() => before);
    this.#last.catch(() => {});
    return loaded;
  }

  /** Resolves when the file has every change that was committed before the call. */
  save(): Promise<void> {
    return this.#last = this.#last.then(() => this.#saveChanges());
  }

  async #loadChanges(): Promise<void> {
    const bytes = this.#file.readIfChanged();
    if (bytes === undefined) return;
    // SQLite treats an empty file as an empty database.
    const chunks = chunksOf(bytes.length > 0 ? bytes : emptyDatabasePage(PAGE_BYTES));
    try {
      // This fails if the database has a change that is not saved yet.
      this.#index =
        (await this.#node.restore(this.#name, chunks, LIMITS.requestMsMax, this.#index, undefined, "live"))
          .index;
    } catch (error) {
      this.#file.forget();
      if (!(error instanceof NodeError)) throw error;
      throw new NodeError(
        error.code,
        error.message.replace("the uploaded file", this.#file.path),
        error.details,
      );
    }
  }

  async #saveChanges(): Promise<void> {
    if (this.#node.changeIndex(this.#name) === this.#index) return;
    const { reads, options: { clock } } = this.#node.member.group;
    await reads.copied(this.#name, clock.nowMs() + LIMITS.requestMsMax);
    const [database, view] = [reads.find(this.#name), reads.openPages(this.#name)];
    try {
      const { index, pageSize, pageCount } = view;
      const pages = new Map<PageNumber, Uint8Array>();
      const changed = this.#changedPages(database);
      if (changed === undefined) {
        for (let chunk = 0; chunk < chunkCountOf(view); chunk++) {
          const bytes = await readChunk(view, chunk);
          for (let at = 0; at < bytes.length; at += pageSize) {
            pages.set(pages.size + 1, bytes.subarray(at, at + pageSize));
          }
        }
      }
      for (const number of changed ?? []) {
        if (number <= pageCount) pages.set(number, await view.read(number, 1));
      }
      this.#file.write({ pageSize, pageCount, pages });
      [this.#index, this.#database] = [index, database];
    } finally {
      view.close();
    }
  }

  /** Returns undefined if the node does not know them, as after a checkpoint. */
  #changedPages(database: Database): Set<PageNumber> | undefined {
    const { feed, checkpoint } = database;
    if (database !== this.#database || checkpoint.index > this.#index) return undefined;
    const numbers = new Set([1]);
    for (let from = feed.endOf(this.#index); from < feed.publishedEnd;) {
      const versions = feed.read(from, feed.publishedEnd);
      for (let at = Field.pageNumber; at < versions.length; at += FIELDS) numbers.add(versions[at]!);
      from += versions.length / FIELDS;
    }
    return numbers;
  }
}

async function* chunksOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}
