/**
 * A model of every database at every index, built from the committed Raft log. Archives, branches,
 * restores and live query results are compared with this model. The model keeps all history, and the only code that it shares with
 * the page store is the entry decoder.
 */
import type { DatabaseId, LogIndex, Milliseconds } from "../../core/base/ids.ts";
import { crc32 } from "../../core/codec/crc32.ts";
import { emptyDatabasePage, pageSizeOf } from "../../core/pages/database_header.ts";
import { decodeEntryBody, type EntryBody, type PagesBody } from "../../core/pages/entry_body.ts";
import { type Entry, EntryType } from "../../core/raft/message.ts";
import type { Machine } from "./sim_cluster.ts";

/** One checksum per database page, starting at page 1. */
export type PageSums = readonly number[];

/**
 * The state of a database name: which database has the name, and what that database contains. A state lasts
 * from `index` until the name's next state.
 */
export interface State {
  readonly index: LogIndex;
  /** The wall time of the leader that created the entry. */
  readonly wallMs: Milliseconds;
  /** `id`, `sums` and `pages` are undefined if the name no longer refers to a database. */
  readonly id: DatabaseId | undefined;
  readonly sums: PageSums | undefined;
  readonly pages: readonly Uint8Array[] | undefined;
}

interface ModelDatabase {
  readonly id: DatabaseId;
  /** The database's current name, or the name that it will get when it is activated. */
  name: string;
  readonly pageSize: number;
  sums: PageSums;
  pages: readonly Uint8Array[];
  isPaused: boolean;
  /** The pages that an unfinished transaction has written so far. It continues in the next entry. */
  unfinished: Map<number, Uint8Array>;
}

/**
 * The byte ranges of page 1 that differ between the Raft log and a database file. They hold the journal mode,
 * the change counters and the database size.
 */
const PRESENTED = [[18, 20], [24, 32], [92, 96]] as const;

export class LogModel {
  /** The last index applied to the model. */
  #index: LogIndex = 0;
  readonly #databases = new Map<DatabaseId, ModelDatabase>();
  readonly #named = new Map<string, ModelDatabase>();
  /** The states of each name, oldest first. */
  readonly #states = new Map<string, State[]>();
  readonly #checks: { readonly index: LogIndex; readonly check: () => void }[] = [];

  get index(): LogIndex {
    return this.#index;
  }

  /** Every name that a database has ever had. */
  get names(): string[] {
    return [...this.#states.keys()];
  }

  statesOf(name: string): readonly State[] {
    return this.#states.get(name) ?? [];
  }

  /** Returns the name's state at `index`. Returns undefined if no database had the name at or before `index`. */
  stateAt(name: string, index: LogIndex): State | undefined {
    return this.statesOf(name).findLast((state) => state.index <= index);
  }

  /** @param what describes the checked data in the error message */
  assertPages(name: string, index: LogIndex, sums: PageSums | undefined, what: string): void {
    const difference = differenceOf(sums, this.stateAt(name, index)?.sums);
    if (difference !== undefined) {
      throw new Error(`${what} does not match ${name} at index ${index}: ${difference}`);
    }
  }

  /** Checks that a machine at the model's index agrees on whether the database is paused. */
  assertPausing(name: string, { node, disk, slot }: Machine): void {
    const store = node?.member.group.options.store;
    if (disk.isDown || store?.publishedIndex !== this.#index) return;
    const state = store.find(name)?.state;
    if (state === undefined || (state !== "live") === this.#named.get(name)?.isPaused) return;
    throw new Error(`${name} is ${state} on machine ${slot} at index ${this.#index}, unlike in the Raft log`);
  }

  /**
   * Queues a check to run when the model reaches `index`. Checks run in order. If a check fails, the `follow`
   * method throws its error.
   */
  check(index: LogIndex, check: () => void): void {
    this.#checks.push({ index, check });
  }

  /** Throws if checks are still queued. Call this when no operation is in progress. */
  assertAllChecked(): void {
    const [first] = this.#checks;
    if (first === undefined) return;
    throw new Error(`A client saw index ${first.index}, but only ${this.#index} entries are committed`);
  }

  /** Applies newly published entries to the model. Call this on every step, before the logs are compacted. */
  follow(machines: readonly Machine[]): void {
    for (const machine of machines) {
      for (const entry of publishedAfter(machine, this.#index)) {
        if (entry.type === EntryType.data) this.#apply(entry, decodeEntryBody(entry.data));
        this.#index = entry.index;
      }
    }
    while ((this.#checks[0]?.index ?? Infinity) <= this.#index) this.#checks.shift()?.check();
  }

  #apply({ index, data }: Entry, body: EntryBody): void {
    const show = (name: string, database: ModelDatabase | undefined): void => {
      if (database === undefined) this.#named.delete(name);
      else this.#named.set(name, Object.assign(database, { name }));
      const state = {
        index,
        wallMs: body.wallMs,
        id: database?.id,
        sums: database?.sums,
        pages: database?.pages,
      };
      this.#states.set(name, [...this.statesOf(name), state]);
    };
    if (body.kind === "create" || body.kind === "branch") {
      const { name, pageSize } = body;
      const source = body.kind === "branch" ? this.#databases.get(body.sourceId) : undefined;
      const pages = source?.pages ?? [emptyDatabasePage(pageSize)];
      const sums = source?.sums ?? [sumOfPage(1, pages[0]!)];
      const database = { id: index, name, pageSize, sums, pages, isPaused: false, unfinished: new Map() };
      this.#databases.set(index, database);
      if (body.kind === "create" && !body.staged && !this.#named.has(name)) show(name, database);
      return;
    }
    if (body.kind === "fleet") return;
    const database = this.#databases.get(body.databaseId);
    if (database === undefined) return;
    const { name } = database;
    const hasName = this.#named.get(name) === database;
    switch (body.kind) {
      case "activate":
        database.isPaused = body.isPaused === true || body.isUndone === true;
        return show(name, database);
      case "resume":
        database.isPaused = false;
        return;
      case "drop":
        this.#databases.delete(database.id);
        if (hasName) show(name, undefined);
        return;
      case "rollback": {
        const undone = this.#named.get(body.name);
        if (undone !== undefined) undone.isPaused = true;
        database.isPaused = body.isPaused === true;
        if (hasName && name !== body.keepAs) show(name, undefined);
        show(body.keepAs, undone);
        return show(body.name, database);
      }
      case "pages":
        write(database, body, data);
        if (hasName && body.last && body.pageNumbers.length > 0) show(name, database);
        return;
      default:
        body satisfies never;
    }
  }
}

function write(database: ModelDatabase, body: PagesBody, data: Uint8Array): void {
  const { pageSize, sums, pages } = database;
  if (body.first) database.unfinished = new Map();
  const { unfinished } = database;
  body.pageNumbers.forEach((pageNumber, at) => {
    const offset = body.offsets[at] as number;
    unfinished.set(pageNumber, new Uint8Array(data.subarray(offset, offset + pageSize)));
  });
  if (!body.last || unfinished.size === 0) return;
  // Treat pages that were never written as zeros. SQLite skips writing a page if one transaction both
  // allocates and frees it.
  const zeros = new Uint8Array(pageSize);
  database.pages = Array.from(
    { length: body.pageCount },
    (_, at) => unfinished.get(at + 1) ?? pages[at] ?? zeros,
  );
  database.sums = database.pages.map((page, at) => page === pages[at] ? sums[at]! : sumOfPage(at + 1, page));
}

/**
 * Returns the machine's published entries after `index`. If the next entry is missing or corrupt on this
 * machine, the result is empty. Another machine will supply that entry.
 */
function publishedAfter({ node, disk }: Machine, index: LogIndex): Entry[] {
  if (node === undefined || disk.isDown) return [];
  const { log, store } = node.member.group.options;
  const last = Math.min(store.publishedIndex, log.lastIndex());
  if (last <= index || log.firstIndex() > index + 1) return [];
  try {
    return log.entries(index + 1, last, Infinity);
  } catch (error) {
    if ((error as Error).name === "DamageError") return [];
    throw error;
  }
}

export function sumOfPage(pageNumber: number, bytes: Uint8Array): number {
  if (pageNumber !== 1) return crc32(bytes);
  const page = bytes.slice();
  for (const [from, to] of PRESENTED) page.fill(0, from, to);
  return crc32(page);
}

/** Returns the page checksums of a `.db` file. */
export function sumsOfFile(bytes: Uint8Array): PageSums {
  const pageSize = pageSizeOf(bytes) ?? bytes.length;
  return Array.from(
    { length: Math.ceil(bytes.length / pageSize) },
    (_, at) => sumOfPage(at + 1, bytes.subarray(at * pageSize, (at + 1) * pageSize)),
  );
}

/**
 * Describes how two databases differ, or returns undefined if they match. An undefined argument means that
 * the database does not exist.
 */
function differenceOf(
  found: PageSums | undefined,
  expected: PageSums | undefined,
): string | undefined {
  if (expected === undefined) return found === undefined ? undefined : "there was no such database";
  if (found === undefined) return "it is missing";
  if (found.length !== expected.length) return `it has ${found.length} pages instead of ${expected.length}`;
  const at = expected.findIndex((sum, at) => found[at] !== sum);
  return at < 0 ? undefined : `page ${at + 1} of ${found.length} differs`;
}
