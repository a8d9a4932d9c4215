/** Tests which state a borrower's queries return at each read level. */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { NodeCluster, type NodeTuning } from "../../../tests/support/node_cluster.ts";
import { createRows, fillLog, ROW_COUNT, ViewBorrower } from "../../../tests/support/view_borrower.ts";
import { Abort } from "../../base/async/abort.ts";
import type { NodeId } from "../../base/ids.ts";

const LINEARIZABLE = { level: "linearizable" } as const;
const SMALL_LOG = { logBytesMax: 1024 * 1024 };
const all = (value: number): number[] => Array(ROW_COUNT).fill(value);

/** Runs the body with a borrower that is ready to read `main`, whose rows all hold 1. */
async function withBorrower(
  { size = 1, id = 1, ...tuning }: NodeTuning & { readonly size?: number; readonly id?: NodeId },
  body: (cluster: NodeCluster, borrower: ViewBorrower) => Promise<void>,
): Promise<void> {
  const cluster = await NodeCluster.start(size, tuning);
  await createRows(cluster, "main", 1);
  await cluster.rows(id, "SELECT 1");
  const borrower = new ViewBorrower(cluster, id);
  deepStrictEqual((await borrower.warm()).values, all(1));
  await body(cluster, borrower);
  borrower.close();
  await cluster.close();
}

Deno.test("a stale read sends no message until the node publishes an entry, and then sees it", async () => {
  await withBorrower({}, async (cluster, borrower) => {
    for (let value = 2; value < 10; value++) {
      const { index } = await cluster.execute(`UPDATE t SET v = ${value}`);
      const sentCount = borrower.toLender.sentCount;
      for (const rows of [await borrower.start(), await borrower.start(), await borrower.start()]) {
        deepStrictEqual([rows?.values, rows?.index], [all(value), index]);
      }
      strictEqual(borrower.toLender.sentCount, sentCount + 1);
    }
    deepStrictEqual(borrower.views.takeReads().counts, [["main", 1 + 8 * 3]]);
  });
});

Deno.test("concurrent linearizable reads share a request, but not one that was sent before they began", async () => {
  await withBorrower({ size: 3, id: 2 }, async (cluster, borrower) => {
    const before = borrower.requests.length;
    const startMany = () => Promise.all(Array.from({ length: 20 }, () => borrower.start(LINEARIZABLE)));
    borrower.toBorrower.pause();
    const early = startMany();
    await cluster.advance(50);
    // The follower does not learn of this write unless it waits for the leader.
    cluster.network.link(1, 2).delayMs = 100;
    await cluster.execute("UPDATE t SET v = 2");
    const late = startMany();
    borrower.toBorrower.resume();
    for (const rows of await cluster.finish(early)) deepStrictEqual(rows?.values, all(1));
    for (const rows of await cluster.finish(late)) deepStrictEqual([rows?.values, rows?.ageMs], [all(2), 0]);
    strictEqual(borrower.requests.length, before + 2);
  });
});

Deno.test("a deposed leader's borrower serves stale reads but no linearizable ones", async () => {
  await withBorrower({ size: 3 }, async (cluster, borrower) => {
    cluster.network.partition([1], [2, 3]);
    const early = borrower.start({ ...LINEARIZABLE, timeoutMs: 100 });
    await cluster.until(() => cluster.leaderId !== 1);
    await cluster.execute("UPDATE t SET v = 2");
    const late = borrower.start(LINEARIZABLE);
    deepStrictEqual((await borrower.start())?.values, all(1));
    deepStrictEqual(await cluster.finish(Promise.all([early, late])), [undefined, undefined]);
    cluster.network.partition([1], [2, 3], false);
    deepStrictEqual((await borrower.warm(LINEARIZABLE)).values, all(2));
  });
});

Deno.test("a borrower enforces `index` and `maxAgeMs`, and counts the time that an update spent in the pipe", async () => {
  await withBorrower({ size: 3, id: 2 }, async (cluster, borrower) => {
    const { index } = await borrower.warm();
    strictEqual((await borrower.read({ level: "index", index }))?.index, index);
    strictEqual(await borrower.read({ level: "index", index: index + 1 }), undefined);
    cluster.network.partition([2], [1, 3]);
    await cluster.advance(200);
    borrower.toBorrower.pause();
    const { age } = cluster.node(2).member.group.reads;
    const reads = [Infinity, age.ms + 299, age.ms + 300].map((maxAgeMs) => borrower.start({ maxAgeMs }));
    await cluster.advance(300);
    borrower.toBorrower.resume();
    deepStrictEqual((await Promise.all(reads)).map((rows) => rows?.ageMs), [age.ms, undefined, age.ms]);
    cluster.network.partition([2], [1, 3], false);
  });
});

Deno.test("a borrower leaves point-in-time, described, canceled and failing queries to the node", async () => {
  await withBorrower({}, async (_, borrower) => {
    const signal = new Abort();
    signal.abort();
    const asOf = { level: "as_of", asOf: { index: 1 } } as const;
    for (
      const options of [
        asOf,
        { isDescribed: true },
        { signal },
        { parameters: [] },
        { sql: "PRAGMA user_version" },
      ]
    ) {
      strictEqual(await borrower.read(options), undefined, JSON.stringify(options));
    }
    deepStrictEqual((await borrower.read())?.values, all(1));
  });
});

Deno.test("a borrower reads nothing once its node is a spare, even if the node published no entry", async () => {
  for (const options of [LINEARIZABLE, {}]) {
    await withBorrower({ size: 3, id: 3 }, async (cluster, borrower) => {
      const { known } = cluster.node(3).member.group;
      cluster.network.link(1, 3).drop = () => true;
      const demoted = cluster.node(1).changeMember(3, { role: "spare" }, 10_000);
      while (!known.isSpare) await borrower.read();
      await cluster.finish(demoted);
      await cluster.execute("UPDATE t SET v = 2");
      strictEqual(await borrower.read(options), undefined);
    });
  }
});

Deno.test("a query falls back to the node if its view expires before, during or after its page reads", async () => {
  let isAnswered = false;
  for (let readCount = 0; !isAnswered; readCount++) {
    await withBorrower(SMALL_LOG, async (cluster, borrower) => {
      await cluster.execute("UPDATE t SET v = 2");
      await borrower.recall();
      await cluster.checkpoint(1);
      await borrower.warm({ parameters: [1, 1] });
      borrower.toBorrower.pause();
      const reading = borrower.start(LINEARIZABLE);
      await cluster.advance(5);
      borrower.suspendAfter(readCount);
      await cluster.execute("UPDATE t SET v = 3");
      await fillLog(cluster, SMALL_LOG.logBytesMax);
      ok(cluster.events.some(({ name }) => name === "views_expired"));
      borrower.toBorrower.resume();
      const rows = await reading;
      isAnswered = rows !== undefined;
      // Only a query that has already read the notice may return the old rows.
      deepStrictEqual(rows?.values, borrower.wake() ? all(2) : undefined);
      deepStrictEqual((await borrower.warm()).values, all(3));
    });
  }
});

Deno.test("a view that waits in the pipe stays readable until it expires, however often the counter advances", async () => {
  for (const expirations of [0, 1, 256]) {
    await withBorrower({}, async (cluster, borrower) => {
      const { index } = await cluster.execute("UPDATE t SET v = 2");
      await borrower.recall();
      await cluster.checkpoint(1);
      await borrower.warm({ parameters: [1, 1] });
      borrower.toBorrower.delayMs = () => 10_000;
      const reading = borrower.start(LINEARIZABLE);
      await cluster.advance(5);
      await cluster.execute("UPDATE t SET v = 3");
      borrower.toBorrower.delayMs = () => 20_000;
      const database = borrower.store.find("main")!;
      for (let count = 0; count < expirations; count++) {
        await borrower.lender.lend(borrower.requests.findLast(({ confirmMs }) => confirmMs === undefined)!);
        database.expireBefore(database.published + 1);
      }
      const checkpoint = cluster.node(1).checkpoint("main", "passive", 1_000);
      strictEqual((await cluster.finish(checkpoint)).complete, expirations > 0);
      await cluster.advance(10_000, 1_000);
      deepStrictEqual(await reading, expirations > 0 ? undefined : { values: all(2), index, ageMs: 0 });
    });
  }
});

Deno.test("a borrower never reads the files that a snapshot has replaced", async () => {
  await withBorrower({ ...SMALL_LOG, size: 3, id: 3 }, async (cluster, borrower) => {
    await cluster.execute("UPDATE t SET v = 2");
    await cluster.rows(3, "SELECT 1");
    await cluster.finish(borrower.recall());
    await cluster.checkpoint(3);
    await borrower.warm({ parameters: [1, 1] });
    await cluster.advance(100);
    cluster.network.partition([3], [1, 2]);
    borrower.toBorrower.pause();
    const reading = borrower.start();
    await cluster.execute("UPDATE t SET v = 3");
    await fillLog(cluster, 2 * SMALL_LOG.logBytesMax);
    cluster.network.partition([3], [1, 2], false);
    await cluster.until(() => cluster.events.some(({ name }) => name === "snapshot_installed"));
    borrower.toBorrower.resume();
    strictEqual(await reading, undefined);
    deepStrictEqual((await borrower.warm()).values, all(3));
  });
});

Deno.test("a name that moves to another database never returns the previous database's rows", async () => {
  await withBorrower({ retainMs: 60_000 }, async (cluster, borrower) => {
    const node = cluster.node(1);
    const timeoutMs = 10_000;
    const expect = async (contents: Record<string, number>): Promise<void> => {
      const entries = Object.entries(contents);
      for (const [database, value] of entries) {
        deepStrictEqual((await borrower.warm({ database })).values, all(value));
      }
    };
    await cluster.finish(node.dropDatabase("main", timeoutMs));
    strictEqual(await borrower.read(), undefined);
    const index = await createRows(cluster, "main", 2);
    await expect({ main: 2 });
    await cluster.execute("UPDATE t SET v = 3");
    await cluster.finish(node.rollback("main", { target: { index }, keepAs: "undone", timeoutMs }));
    await expect({ main: 2, undone: 3 });
    await cluster.finish(
      node.rollback("main", { target: { database: "undone" }, keepAs: "undone", timeoutMs }),
    );
    await expect({ undone: 2, main: 3 });
    await cluster.finish(node.branch("undone", { name: "copy", timeoutMs }));
    await cluster.execute("UPDATE t SET v = 4 WHERE id > 0", "undone");
    await expect({ copy: 2, undone: 4, main: 3 });
    const { chunks } = await cluster.finish(node.backup("copy", timeoutMs));
    await cluster.finish(node.restore("main", chunks, timeoutMs));
    await expect({ main: 2 });
  });
});

Deno.test("a borrower sees a schema change", async () => {
  await withBorrower({}, async (cluster, borrower) => {
    await cluster.execute("ALTER TABLE t RENAME COLUMN v TO old");
    await cluster.execute("ALTER TABLE t ADD COLUMN v DEFAULT 5");
    deepStrictEqual((await borrower.read())?.values, all(5));
  });
});

Deno.test("a borrower returns nothing from a corrupt page, and reads it after the repair", async () => {
  await withBorrower({ size: 3, id: 2 }, async (cluster, borrower) => {
    await cluster.execute("UPDATE t SET v = 2");
    await borrower.warm({ ...LINEARIZABLE, parameters: [1, 1] });
    await cluster.finish(borrower.recall());
    for (const id of [1, 2, 3]) await cluster.checkpoint(id);
    cluster.member(2).disk.flipBit("db/main.db", 6 * 4096 - 1, 0);
    strictEqual(await borrower.read(), undefined);
    await cluster.finish(borrower.runOnNode()).catch(() => {});
    await cluster.until(() => cluster.events.some(({ name }) => name === "damage_repaired"));
    deepStrictEqual((await borrower.warm()).values, all(2));
  });
});

Deno.test("a borrower reads a database only after it has received the whole feed", async () => {
  await withBorrower({ logBytesMax: 64 * 1024 * 1024 }, async (cluster, borrower) => {
    // Small pages make a long feed cheap.
    const path = Deno.makeTempFileSync();
    const file = new DatabaseSync(path);
    file.exec("PRAGMA page_size = 512; PRAGMA synchronous = off; CREATE TABLE large (a)");
    file.close();
    const chunks = ReadableStream.from([Deno.readFileSync(path)]);
    Deno.removeSync(path);
    await cluster.finish(cluster.node(1).restore("main", chunks, 10_000));
    await createRows(cluster, "main", 1);
    await borrower.warm();
    await cluster.execute("INSERT INTO large VALUES (zeroblob(11000000))");
    await cluster.execute("UPDATE t SET v = 2");
    strictEqual(await borrower.read(), undefined);
    deepStrictEqual((await borrower.read())?.values, all(2));
  });
});

Deno.test("a borrower reads more databases than its memory holds", async () => {
  const cluster = await NodeCluster.start(1);
  const borrower = new ViewBorrower(cluster, 1, 2 * 1024 * 1024);
  const names = Array.from({ length: 70 }, (_, at) => `db${at}`);
  for (const [at, database] of names.entries()) {
    await createRows(cluster, database, at);
    for (let run = 0; run < 3; run++) await cluster.finish(borrower.runOnNode({ database }));
  }
  for (const added of [0, 100]) {
    for (const database of names) await cluster.execute(`UPDATE t SET v = v + ${added}`, database);
    // One request names more databases than the borrower can follow.
    const results = await cluster.finish(Promise.all(names.map((database) => borrower.start({ database }))));
    for (const [at, rows] of results.entries()) {
      deepStrictEqual(rows?.values ?? all(at + added), all(at + added));
    }
    for (const [at, database] of names.entries()) {
      deepStrictEqual((await borrower.warm({ database })).values, all(at + added));
    }
  }
  borrower.close();
  await cluster.close();
});

Deno.test("a borrower that failed to apply an update reads nothing more", async () => {
  await withBorrower({}, async (cluster, borrower) => {
    await createRows(cluster, "other", 1);
    await cluster.checkpoint(1, "other");
    await borrower.warm({ database: "other" });
    await cluster.execute("UPDATE t SET v = 2", "other");
    await cluster.finish(borrower.recall());
    await cluster.checkpoint(1, "other");
    await cluster.execute("UPDATE t SET v = 2");
    borrower.onClose = () => {
      borrower.onClose = () => {};
      throw new Error("Input/output error");
    };
    await cluster.finish(Promise.all([borrower.start({ database: "other" }), borrower.start()]));
    strictEqual(borrower.failures.splice(0).length, 1);
    await cluster.advance(200);
    strictEqual(await borrower.read(), undefined);
  });
});
