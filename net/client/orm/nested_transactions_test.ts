/** Tests overlapping nested transactions through Drizzle, on a node with a manual clock. */
import assert from "node:assert/strict";
import { sql } from "drizzle-orm";
import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NEVER_ABORTED } from "../calls/signals.ts";
import { drizzle, type WalraftDatabase, type WalraftTransaction } from "./drizzle.ts";

const t = sqliteTable("t", { id: integer().primaryKey() });
const SHORT = { timeoutMs: 2_000 };
const MINE = new Error("mine");

type Body = (orm: WalraftDatabase, sleep: (ms: number) => Promise<void>) => Promise<void>;

/** Runs `body`, and checks the rows that it leaves. */
function test(name: string, expected: readonly number[], body: Body): void {
  Deno.test(`nested transactions ${name}`, () =>
    ClientCluster.with(1, "CREATE TABLE t (id INTEGER PRIMARY KEY)", async ({ db, runtime }) => {
      const orm = drizzle(db);
      await body(orm, (ms) => runtime.sleep(ms, NEVER_ABORTED));
      assert.deepEqual((await orm.select().from(t)).map(({ id }) => id), expected);
    }));
}

async function add(tx: WalraftTransaction, ...ids: number[]): Promise<void> {
  for (const id of ids) await tx.insert(t).values({ id });
}

const addNested = (tx: WalraftTransaction, ...ids: number[]) => tx.transaction((inner) => add(inner, ...ids));
const statuses = async (calls: Promise<unknown>[]) => (await Promise.allSettled(calls)).map((r) => r.status);

test("take turns, so that a failure undoes only its own rows", [1, 3, 11, 13], async (orm) => {
  for (const [base, rerun] of [[0, false], [10, true]] as const) {
    await orm.transaction(async (tx) => {
      const calls = [[1], [2, 1], [3]].map((ids) => addNested(tx, ...ids.map((id) => base + id)));
      assert.deepEqual(await statuses(calls), ["fulfilled", "rejected", "fulfilled"]);
    }, { rerun });
  }
});

test(
  "delay the writes of their parent, and keep those in order",
  [2],
  (orm, sleep) =>
    orm.transaction(async (tx) => {
      const failing = tx.transaction((inner) =>
        add(inner, 1).then(() => sleep(100)).then(() => add(inner, 1))
      );
      await sleep(10);
      const [write, read] = [tx.insert(t).values({ id: 2 }).execute(), tx.select().from(t).execute()];
      assert.deepEqual(await statuses([failing, write]), ["rejected", "fulfilled"]);
      assert.deepEqual(await read, [{ id: 2 }]);
    }),
);

test(
  "include what their callback runs through the outer handle",
  [1, 2],
  (orm) =>
    orm.transaction(async (tx) => {
      await tx.transaction(() => add(tx, 1).then(() => addNested(tx, 2)));
      const failing = tx.transaction(async () => {
        await add(tx, 3);
        await assert.rejects(addNested(tx, 4, 4));
        throw MINE;
      });
      await assert.rejects(failing, MINE);
    }),
);

test(
  "run in the order in which they and their parent's statements started",
  [1],
  (orm) =>
    orm.transaction(async (tx) => {
      const count = () => tx.transaction(async (inner) => await inner.$count(t));
      const before = count();
      const write = tx.insert(t).values({ id: 1 }).execute();
      assert.deepEqual([await count(), await before], [1, 0]);
      await write;
    }),
);

test(
  "leave their handle usable for other code after a rollback",
  [1],
  (orm) =>
    orm.transaction(async (tx) => {
      let handle = tx;
      await assert.rejects(tx.transaction((inner) => add(handle = inner, 9, 9)));
      await add(handle, 1);
    }),
);

test("finish before their parent does", [1, 2, 3, 4], (orm) =>
  orm.transaction(async (tx) => {
    await tx.transaction((inner) =>
      Promise.all([addNested(inner, 9, 9), addNested(inner, 1, 2)]).catch(() => {})
    );
    await Promise.all([addNested(tx, 9, 9), addNested(tx, 3, 4)]).catch(() => {});
  }));

test("run nothing after their rollback", [5], (orm, sleep) =>
  orm.transaction(async (tx) => {
    let late: Promise<unknown>[] = [];
    const failing = tx.transaction(async (inner) => {
      const slow = inner.transaction((deep) => add(deep, 1).then(() => sleep(100)).then(() => add(deep, 2)));
      late = [slow, addNested(inner, 3), sleep(100).then(() => add(inner, 4))];
      await sleep(50);
      throw MINE;
    });
    await assert.rejects(failing, MINE);
    assert.deepEqual(await statuses(late), ["rejected", "rejected", "rejected"]);
    await add(tx, 5);
  }));

test("finish before their parent's write, however slow they are", [8], async (orm, sleep) => {
  await orm.insert(t).values({ id: 10 });
  await orm.transaction((tx) =>
    Promise.all([
      tx.transaction(async (inner) => {
        const [row] = await inner.select().from(t);
        await sleep(3_000);
        await inner.update(t).set({ id: row!.id - 1 });
      }),
      sleep(500).then(() => tx.update(t).set({ id: sql`id - 1` })),
    ])
  );
});

test("hide the changes that they undo from their parent", [], (orm, sleep) =>
  orm.transaction(async (tx) => {
    const failing = tx.transaction((inner) => add(inner, 1).then(() => sleep(100)).then(() => add(inner, 1)));
    const count = sleep(50).then(() => tx.$count(t));
    assert.deepEqual(await statuses([failing, count]), ["rejected", "fulfilled"]);
    assert.equal(await count, 0);
  }));

test("roll everything back if they await work that waits for them", [], async (orm, sleep) => {
  const laterWork = [(tx: WalraftTransaction) => add(tx, 2), (tx: WalraftTransaction) => addNested(tx, 2)];
  // The longer timeout exceeds the time for which a node keeps an idle transaction.
  for (const config of [SHORT, { timeoutMs: 90_000 }, { timeoutMs: 90_000, rerun: true }]) {
    for (const later of laterWork) {
      const outer = orm.transaction(async (tx) => {
        const waiting = sleep(10).then(() => later(tx));
        await statuses([tx.transaction((inner) => add(inner, 1).then(() => waiting)), waiting]);
      }, config);
      await assert.rejects(outer, { code: "timeout", message: /must not await a later sibling/ });
    }
  }
});

test("do not delay the timeout of a wait if they never end", [], async (orm) => {
  const outer = orm.transaction(
    (tx) => statuses([tx.transaction(() => new Promise(() => {})), add(tx, 1)]),
    SHORT,
  );
  await assert.rejects(outer, { code: "timeout" });
});

test("fail if they never get their turn", [], async (orm, sleep) => {
  const starved = orm.transaction(async (tx) => {
    const busy = tx.transaction(async (inner) => {
      for (;;) await inner.$count(t).then(() => sleep(1));
    });
    busy.catch(() => {});
    await addNested(tx, 1);
  }, { timeoutMs: 200 });
  await assert.rejects(starved, { code: "timeout", message: /nested transaction to end/ });
});

test(
  "keep their own savepoints while a sibling is idle for most of the timeout",
  [1],
  (orm, sleep) =>
    orm.transaction(async (tx) => {
      const slow = tx.transaction((inner) => sleep(1_600).then(() => add(inner, 1)));
      assert.deepEqual(await statuses([slow, addNested(tx, 2, 2)]), ["fulfilled", "rejected"]);
    }, SHORT),
);

test("fail the transaction if they cannot be rolled back", [], async (orm) => {
  const outer = orm.transaction(async (tx) => {
    const nested = tx.transaction(async (inner) => {
      await add(inner, 1);
      await inner.run(sql`RELEASE _walraft_nested_1`);
      throw MINE;
    });
    await assert.rejects(nested, MINE);
  });
  await assert.rejects(outer, (error: Error) => /no such savepoint/.test(String(error.cause)));
});

test("keep the error that rolled back the whole transaction", [], async (orm) => {
  const nested = (tx: WalraftTransaction) =>
    tx.transaction((inner) => inner.run(sql`INSERT OR ROLLBACK INTO t VALUES (1), (1)`));
  await assert.rejects(orm.transaction(nested), (error: Error) => /UNIQUE/.test(String(error.cause)));
  await assert.rejects(orm.transaction((tx) => nested(tx).catch(() => {})));
});

test("leave no savepoint that could hide one of the application", [], async (orm) => {
  for (const name of ["sp0", "write_lock", "_walraft_nested_1"].map(sql.raw)) {
    await orm.transaction(async (tx) => {
      await assert.rejects(tx.run(sql`RELEASE ${name}`));
      await tx.run(sql`SAVEPOINT ${name}`);
      await add(tx, 1);
      await assert.rejects(addNested(tx, 2, 2));
      await tx.run(sql`ROLLBACK TO ${name}`);
    }, { rerun: true, behavior: "immediate" });
  }
});
