import type { Database, View } from "../../core/pages/database.ts";
import { encodeActivate, encodeCreate, encodeDrop, encodePart } from "../../core/pages/entry_body.ts";
import { Field, FIELDS } from "../../core/pages/feed.ts";
import type { PageChanges } from "../../core/pages/page_changes.ts";
import { PageStore } from "../../core/pages/page_store.ts";
import { ManualClock } from "./manual_clock.ts";

const ENTRY_POSITIONS = 2 ** 26;

/** A page store whose Raft log is in memory, without SQLite. A test fills each page with one byte value. */
export class EntryStore {
  readonly clock = new ManualClock();
  readonly store: PageStore;
  readonly onPublish = new Set<() => void>();
  lastIndex = 0;
  readonly #bodies = new Map<number, Uint8Array>();

  constructor(changes?: PageChanges) {
    this.store = new PageStore([], undefined, changes);
  }

  append(body: Uint8Array, publishes = true): number {
    const index = ++this.lastIndex;
    this.#bodies.set(index, body);
    this.store.append({ index, body, bodyPosition: index * ENTRY_POSITIONS });
    if (publishes) this.publish();
    return index;
  }

  publish(): void {
    this.store.publish(this.lastIndex);
    for (const listener of this.onPublish) listener();
  }

  create(name: string, { pageSize = 512, staged = false, publishes = true } = {}): Database {
    const body = encodeCreate({ name, staged, pageSize, wallMs: this.clock.wallMs() });
    return this.store.get(this.append(body, publishes))!;
  }

  /** @param values the new value of each changed page, by page number */
  write(database: Database, values: Record<number, number>, pageCount = database.pageCount): number {
    const { id: databaseId, pageSize } = database;
    const frames = Object.entries(values).map(([number, value]) => ({
      pageNumber: Number(number),
      bytes: new Uint8Array(pageSize).fill(value),
    }));
    const options = { databaseId, pageSize, pageCount, wallMs: this.clock.wallMs() };
    return this.append(encodePart(frames, options, true, true));
  }

  /** Creates a database in which page n has the value n. */
  filled(name: string, pageCount = 3, pageSize = 512): Database {
    const database = this.create(name, { pageSize });
    const values = Array.from({ length: pageCount }, (_, at) => [at + 1, at + 1]);
    this.write(database, Object.fromEntries(values), pageCount);
    return database;
  }

  activate({ id }: Database): number {
    return this.append(encodeActivate({ databaseId: id, wallMs: this.clock.wallMs() }));
  }

  drop({ id }: Pick<Database, "id">, publishes = true): number {
    return this.append(encodeDrop({ databaseId: id, wallMs: this.clock.wallMs() }), publishes);
  }

  /** A page that was never written, or that a truncation removed, has zeros. */
  page({ database: { feed, pageSize }, index }: View, pageNumber: number): Uint8Array {
    const versions = feed.read(feed.begin, feed.endOf(index));
    for (let at = versions.length - FIELDS; at >= 0; at -= FIELDS) {
      if (versions[at + Field.pageCount]! < pageNumber) break;
      if (versions[at + Field.pageNumber] !== pageNumber) continue;
      const offset = versions[at + Field.position]! % ENTRY_POSITIONS;
      return this.#bodies.get(versions[at + Field.index]!)!.subarray(offset, offset + pageSize);
    }
    return new Uint8Array(pageSize);
  }
}

/** Returns the value of each page. */
export function pageValues(pages: Uint8Array, pageSize = 512): number[] {
  return Array.from({ length: pages.length / pageSize }, (_, at) => pages[(at + 1) * pageSize - 1]!);
}
