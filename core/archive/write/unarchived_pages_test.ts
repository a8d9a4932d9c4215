import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { LIMITS } from "../../base/limits.ts";
import type { Catalog } from "../../pages/catalog.ts";
import {
  decodeEntryBody,
  encodeActivate,
  encodeCreate,
  encodeDrop,
  encodePages,
  encodeRollback,
  type PagesBody,
} from "../../pages/entry_body.ts";
import { PageStore, type StoredCheckpoint } from "../../pages/page_store.ts";
import { UnarchivedPages } from "./unarchived_pages.ts";

const PAGE_SIZE = 512;

/** A simulated log that feeds a page store. By default, each entry is published immediately. */
class Bench {
  readonly changed = new UnarchivedPages();
  readonly store: PageStore;
  readonly entries: Uint8Array[] = [];
  #index = 0;

  constructor(checkpoints: StoredCheckpoint[] = [], catalog?: Catalog) {
    this.store = new PageStore(checkpoints, catalog, this.changed);
  }

  append(body: Uint8Array, publish = true): number {
    this.entries.push(body);
    this.#index++;
    this.store.append({ index: this.#index, body, bodyPosition: this.#index * 100_000 });
    if (publish) this.store.publish(this.#index);
    return this.#index;
  }

  create(name: string, staged = false): number {
    return this.append(encodeCreate({ name, staged, pageSize: PAGE_SIZE, wallMs: 1 }));
  }

  pages(databaseId: number, pageNumbers: number[], pageCount = 100, entryBytesMax = 1_000_000): number {
    const frames = pageNumbers.map((pageNumber) => ({ pageNumber, bytes: new Uint8Array(PAGE_SIZE) }));
    const options = { databaseId, pageSize: PAGE_SIZE, pageCount, entryBytesMax, wallMs: 1 };
    for (const body of encodePages(frames, options)) this.append(body);
    return this.#index;
  }

  since(id: number, index: number): number[] | undefined {
    const changes = this.changed.since(id, index);
    return changes && [...changes.pages.chunks(1_000, 1_000)].flatMap((chunk) => [...chunk]);
  }
}

Deno.test("UnarchivedPages keeps tracking pages that change during an upload", () => {
  const bench = new Bench();
  const id = bench.create("a");
  const first = bench.pages(id, [1, 2]);
  bench.since(id, 0);
  bench.changed.archived(id, first);
  strictEqual(bench.changed.count, 0);

  const second = bench.pages(id, [3]);
  deepStrictEqual(bench.since(id, first), [3]);
  const third = bench.pages(id, [4, 5]);
  bench.changed.archived(id, second);
  deepStrictEqual(bench.since(id, second), [4, 5]);
  bench.changed.archived(id, third);
  strictEqual(bench.changed.count, 0);
});

Deno.test("UnarchivedPages loses nothing after a failed upload", () => {
  const bench = new Bench();
  const id = bench.create("a");
  const first = bench.pages(id, [1]);
  bench.changed.archived(id, first);
  bench.pages(id, [2]);
  deepStrictEqual(bench.since(id, first), [2]);
  bench.pages(id, [3]);
  deepStrictEqual(bench.since(id, first), [2, 3]);
});

Deno.test("UnarchivedPages on a follower with delayed reports forgets only pages that are certainly archived", () => {
  const bench = new Bench();
  const id = bench.create("a");
  const reported: number[] = [bench.pages(id, [1])];
  for (let page = 2; page <= 9; page++) {
    reported.push(bench.pages(id, [page]));
    // The leader's report lags by two changes.
    bench.changed.archived(id, reported.at(-3) ?? 0);
  }
  const archived = reported.at(-3)!;
  const pages = bench.since(id, archived)!;
  deepStrictEqual(pages.slice(-2), [8, 9]);
  strictEqual(pages.length < 9, true, String(pages));
  strictEqual(bench.since(id, reported[0]!), undefined, "forgotten changes are reported as unknown");
});

Deno.test("UnarchivedPages reports untracked changes as unknown", () => {
  const bench = new Bench();
  const id = bench.create("a");
  bench.changed.archived(id, bench.pages(id, [1]));
  const before = bench.pages(id, [2]);
  bench.changed.archived(id, before);
  bench.pages(id, [3]);
  strictEqual(bench.since(id, before - 1), undefined);
  deepStrictEqual(bench.since(id, before), [3]);
});

Deno.test("UnarchivedPages tracks the smallest page count since the archived index", () => {
  const bench = new Bench();
  const id = bench.create("a");
  const first = bench.pages(id, [1], 50);
  bench.changed.archived(id, first);
  bench.pages(id, [1], 20);
  bench.pages(id, [1], 60);
  strictEqual(bench.changed.since(id, first)?.leastCount, 20);
  bench.pages(id, [1], 40);
  strictEqual(bench.changed.since(id, first)?.leastCount, 20);
});

Deno.test("UnarchivedPages is rebuilt from the log at startup, including checkpointed pages", () => {
  const before = new Bench();
  const id = before.create("a");
  const first = before.pages(id, [1, 2]);
  before.pages(id, [3, 4, 5], 100, 2 * (PAGE_SIZE + 16) + 40);
  const last = before.pages(id, [6]);

  const replay = (from: number, checkpoint: number): Bench => {
    const stored = { databaseId: id, name: "a", pageSize: PAGE_SIZE, pageCount: 100, index: checkpoint };
    const databases = [{ id, name: "a", pageSize: PAGE_SIZE, visibleFrom: id }];
    const bench = new Bench(checkpoint === 0 ? [] : [stored], { index: id, databases });
    before.entries.forEach((body, at) => {
      const index = at + 1;
      if (index >= from) bench.store.append({ index, body, bodyPosition: index * 100_000 });
    });
    bench.store.publish(last);
    return bench;
  };
  for (const checkpoint of [0, first, first + 1, last - 1, last]) {
    const pages = replay(1, checkpoint).since(id, first);
    deepStrictEqual(pages?.slice(-4), [3, 4, 5, 6], `checkpoint at ${checkpoint}`);
  }
  // The log starts in the middle of the transaction, so some of its changes are missing.
  strictEqual(replay(first + 2, last - 1).since(id, first), undefined);
  deepStrictEqual(replay(first + 2, last - 1).since(id, last - 1), [6]);
});

Deno.test("UnarchivedPages records a drop unless another database takes the name", () => {
  const bench = new Bench();
  const old = bench.create("a");
  bench.changed.archived(old, bench.pages(old, [1]));
  const staged = bench.create("a", true);
  bench.pages(staged, [1, 2]);
  const named = bench.append(encodeActivate({ databaseId: staged, wallMs: 1 }));
  strictEqual(bench.changed.drops.size, 0, "the name is still taken");
  bench.changed.archived(staged, named);
  strictEqual(bench.changed.count, 0);
  const dropped = bench.append(encodeDrop({ databaseId: staged, wallMs: 1 }));
  deepStrictEqual([...bench.changed.drops.values()], [{ name: "a", index: dropped, timeMs: 1 }]);
  bench.changed.archivedThrough(dropped);
  deepStrictEqual([bench.changed.drops.size, bench.changed.dropsFrom], [0, dropped]);
});

Deno.test("UnarchivedPages records the exact entry that frees a name when several are published together", () => {
  const bench = new Bench();
  const [a, b, c] = [bench.create("a"), bench.create("b"), bench.create("c")];
  const rollBack = (databaseId: number, name: string, keepAs: string): number =>
    bench.append(encodeRollback({ databaseId, name, keepAs, wallMs: 1 }), false);
  const drop = (databaseId: number): number => bench.append(encodeDrop({ databaseId, wallMs: 1 }), false);
  const freedB = rollBack(b, "a", "x");
  const freedX = rollBack(a, "c", "y");
  const freedA = drop(b);
  // This entry is truncated, so it frees no name.
  bench.store.dropFrom(drop(c));
  bench.store.publish(freedA);
  const freed = [...bench.changed.drops.values()].map(({ name, index }) => [name, index]);
  deepStrictEqual(freed, [["b", freedB], ["x", freedX], ["a", freedA]]);
});

Deno.test("UnarchivedPages does not use the last write's time for a later rename", () => {
  const before = new Bench();
  const id = before.create("a");
  const written = before.pages(id, [1]);
  const renamed = written + 1;
  const names = [{ name: "a", from: id }, { name: "b", from: renamed }];
  const databases = [{ id, name: "b", pageSize: PAGE_SIZE, visibleFrom: renamed, names }];
  const stored = { databaseId: id, name: "a", pageSize: PAGE_SIZE, pageCount: 100, index: written };
  const started = new Bench([stored], { index: renamed, databases });
  for (const body of before.entries) started.append(body);
  deepStrictEqual([written, renamed].map((index) => started.changed.timeOf(id, index)), [1, undefined]);
});

Deno.test("UnarchivedPages forgets exactly what an upload or a progress note covers", () => {
  const bench = new Bench();
  const id = bench.create("a");
  const first = bench.pages(id, [1]);
  bench.since(id, id);
  const second = bench.pages(id, [2]);
  bench.changed.archivedThrough(first);
  deepStrictEqual([bench.since(id, id), bench.since(id, first)], [undefined, [2]]);
  bench.changed.archivedThrough(second);
  deepStrictEqual([bench.since(id, second), bench.changed.count], [undefined, 0]);
});

Deno.test("UnarchivedPages tracks a transaction that fills a chunk of the feed", () => {
  const bench = new Bench();
  const id = bench.create("a");
  const first = bench.pages(id, [1], 5_000);
  const { changed, store } = bench;
  changed.archived(id, first);
  const { feed } = store.get(id)!;
  const numbers = Array.from({ length: 8_191 }, (_, at) => at + 2);
  const last = bench.pages(id, numbers, 9_000, 10_000_000);
  changed.beginAt(first);
  changed.published(id, first, 7, feed.readChunk(4_096, 8_192));
  const { pages, leastCount } = changed.since(id, first)!;
  deepStrictEqual([[...[...pages.chunks(9_000, 9_000)][0]!], leastCount], [numbers.slice(-4_096), 9_000]);
  deepStrictEqual([changed.timeOf(id, last), changed.timeOf(id, last + 1)], [7, undefined]);
});

Deno.test("UnarchivedPages learns the smallest size from the log, and reports the drops that it forgets", () => {
  const changed = new UnarchivedPages();
  const frames = [{ pageNumber: 1, bytes: new Uint8Array(PAGE_SIZE) }];
  for (const [at, pageCount] of [3, 9].entries()) {
    const options = { databaseId: 1, pageSize: PAGE_SIZE, pageCount, entryBytesMax: 9_999, wallMs: 1 };
    changed.read(1, 2 + at, decodeEntryBody(encodePages(frames, options)[0]!) as PagesBody);
  }
  strictEqual(changed.since(1, 1)?.leastCount, 3);
  for (let index = 0; index <= LIMITS.databaseCountMax; index++) {
    changed.freed({ name: `${index}`, index, timeMs: 1 });
  }
  changed.archivedThrough(0);
  deepStrictEqual(
    [changed.drops.size, changed.dropsFrom],
    [LIMITS.databaseCountMax, LIMITS.databaseCountMax],
  );
  changed.beginAt(7);
  deepStrictEqual([changed.count, changed.drops.size, changed.dropsFrom], [0, 0, 7]);
});
