import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { pageIndexOf } from "../../tests/support/page_index_of.ts";
import { Database } from "./database.ts";
import { FeedCursor, versionCount } from "./feed.ts";
import { PageIndex } from "./page_index.ts";

const PAGE = 512;

/** A database to which tests append one entry per transaction. */
class Bench {
  readonly database = new Database(1, "main", PAGE, true);
  index = 1;

  append(pageNumbers: readonly number[], pageCount: number): void {
    this.index++;
    this.database.append(this.index, {
      kind: "pages",
      transactions: 1,
      databaseId: 1,
      pageSize: PAGE,
      wallMs: 0,
      first: true,
      last: true,
      pageCount,
      pageNumbers: Uint32Array.from(pageNumbers),
      offsets: Float64Array.from(pageNumbers),
      checksums: Uint32Array.from(pageNumbers, (pageNumber) => this.index * 1_000 + pageNumber),
    }, this.index * 1_000_000);
  }

  publish(): void {
    this.database.publish(this.index);
  }
}

/** A feed consumer that maintains a page index. */
class Follower {
  readonly pages = new PageIndex();
  readonly #cursor: FeedCursor;

  constructor(database: Database, reads: "published" | "tip") {
    this.#cursor = new FeedCursor(database, reads);
  }

  follow(): void {
    for (const { file, versions, keepFrom } of this.#cursor.readAll()) {
      if (file !== undefined) this.pages.checkpointed(file.index, file.pageCount);
      this.pages.add(versions, keepFrom);
    }
  }

  shown(at: number): (number | undefined)[] {
    return Array.from({ length: this.pages.pageCountAt(at) }, (_, i) => this.pages.locate(i + 1, at));
  }
}

Deno.test("a reader receives only published versions, and a writer receives all (promise 2)", () => {
  const bench = new Bench();
  const [reader, writer] = [new Follower(bench.database, "published"), new Follower(bench.database, "tip")];
  bench.append([1], 1);
  bench.publish();
  bench.append([1, 2], 2);
  for (const follower of [reader, writer]) follower.follow();
  deepStrictEqual(reader.shown(Infinity), [2_000_001]);
  deepStrictEqual(writer.shown(Infinity), [3_000_001, 3_000_002]);
  bench.publish();
  reader.follow();
  deepStrictEqual(reader.shown(Infinity), [3_000_001, 3_000_002]);
});

Deno.test("a large transaction is delivered in chunks", () => {
  const bench = new Bench();
  const count = 10_000;
  bench.append(Array.from({ length: count }, (_, i) => i + 1), count);
  bench.append([7], count);
  bench.publish();
  const cursor = new FeedCursor(bench.database, "published");
  const chunks = cursor.readAll().map(({ versions }) => versionCount(versions));
  ok(chunks.length > 2 && Math.max(...chunks) < count / 2, `${chunks}`);
  strictEqual(chunks.reduce((sum, length) => sum + length, 0), count + 1);
  const follower = new Follower(bench.database, "published");
  follower.follow();
  deepStrictEqual([follower.pages.locate(7, 2), follower.pages.locate(7, 3)], [2_000_007, 3_000_007]);
});

Deno.test("a feed holds only the versions that are not checkpointed", () => {
  const bench = new Bench();
  for (let i = 0; i < 20_000; i++) bench.append([1 + i % 50], 50);
  bench.publish();
  strictEqual(bench.database.bytesSinceCheckpoint, 20_000 * PAGE);
  bench.database.checkpointed({ index: bench.index - 5, pageCount: 50 });
  strictEqual(bench.database.bytesSinceCheckpoint, 5 * PAGE);
  strictEqual(bench.database.oldestPosition, (bench.index - 4) * 1_000_000 + 46);
  bench.database.checkpointed({ index: bench.index, pageCount: 50 });
  deepStrictEqual([bench.database.oldestPosition, bench.database.pageCount], [undefined, 50]);
});

Deno.test("a consumer locates every page, however late it joins and however rarely it updates (promises 2, 3, 4)", async () => {
  const step = fc.oneof(
    {
      weight: 6,
      arbitrary: fc.record({
        do: fc.constant("append" as const),
        pages: fc.uniqueArray(fc.integer({ min: 1, max: 9 }), { minLength: 1 }),
        size: fc.integer({ min: 1, max: 9 }),
      }),
    },
    {
      weight: 3,
      arbitrary: fc.record({ do: fc.constantFrom("publish", "follow", "join", "checkpoint", "lose") }),
    },
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const bench = new Bench();
      const { database } = bench;
      const followers: Follower[] = [];
      for (const each of steps) {
        switch (each.do) {
          case "append": {
            const { pages, size } = each as { pages: number[]; size: number };
            const inside = pages.filter((page) => page <= size).sort((a, b) => a - b);
            bench.append(inside.length === 0 ? [1] : inside, size);
            break;
          }
          case "publish":
            bench.publish();
            break;
          case "lose":
            database.dropFrom(database.published + 1);
            // Another leader's entry takes this index.
            bench.index = database.published + 1;
            break;
          case "join":
            followers.push(new Follower(database, "published"));
            break;
          case "checkpoint": {
            const index = database.published;
            if (index > database.checkpoint.index) {
              database.checkpointed({ index, pageCount: database.pageCountAt(index) });
            }
            break;
          }
          case "follow": {
            const at = database.published;
            const expected = pageIndexOf(database);
            for (const follower of followers) {
              follower.follow();
              strictEqual(follower.pages.pageCountAt(at), database.pageCount);
              follower.shown(at).forEach((position, i) => strictEqual(position, expected.locate(i + 1, at)));
            }
          }
        }
      }
    }),
    { numRuns: 500 },
  );
});
