/** Tests when sibling transactions join, and that they then lose no update. */
import { equal, match, rejects } from "node:assert/strict";
import { sql } from "drizzle-orm";
import { LIMITS } from "../../../core/base/limits.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { NEVER_ABORTED } from "../calls/signals.ts";
import { drizzle, type WalraftTransaction } from "./drizzle.ts";
import { READ_BYTES_MAX } from "./remembered_reads.ts";

const TIMEOUT_MS = 2_000;
const LOST = /a sibling changed what it had read/;

type Tx = WalraftTransaction;
type Work = (tx: Tx, sleep: (share: number) => Promise<void>) => Promise<unknown>;

/** Runs a transaction on two items with a stock of 10 each. `expected` is their stocks afterward, or the error. */
function test(name: string, expected: string | RegExp, work: Work, timeoutMs = TIMEOUT_MS): void {
  Deno.test(`siblings ${name}`, () =>
    ClientCluster.with(1, "CREATE TABLE stock (id INTEGER PRIMARY KEY, n)", async ({ db, runtime }) => {
      await db.batch(["INSERT INTO stock VALUES (1, 10), (2, 10)", "CREATE TABLE other AS SELECT 1 AS x"]);
      const sleep = (share: number) => runtime.sleep(share * TIMEOUT_MS, NEVER_ABORTED);
      const done = drizzle(db).transaction((tx) => work(tx, sleep), { timeoutMs });
      if (typeof expected === "string") await done;
      else await rejects(done, (error: Error) => (match(`${error} ${error.cause}`, expected), true));
      const stocks = await db.first("SELECT group_concat(n, ' ') AS text FROM stock");
      equal(stocks?.text, typeof expected === "string" ? expected : "10 10");
    }));
}

const read = async (tx: Tx, id = 1) =>
  (await tx.values<[number]>(sql`SELECT n FROM stock WHERE id = ${id}`))[0]![0];
const write = async (tx: Tx, n: number, id = 1) =>
  void await tx.run(sql`UPDATE stock SET n = ${n} WHERE id = ${id}`);

async function take(tx: Tx, id = 1, between = async () => {}): Promise<void> {
  const n = await read(tx, id);
  await between();
  await write(tx, n - 1, id);
}

/** Starts a nested transaction that gets a later sibling to await. */
function awaiting(tx: Tx, first: (inner: Tx, later: () => Promise<void>) => Promise<void>, second: Work) {
  const both: Promise<unknown>[] = [
    tx.transaction((inner) => first(inner, async () => void await both[1])),
    tx.transaction((inner) => second(inner, () => Promise.resolve())),
  ];
  return Promise.allSettled(both);
}

const slowFirst = (share: number, count: number): Work => (tx, sleep) =>
  Promise.allSettled(
    Array.from({ length: count }, (_, i) =>
      tx.transaction((inner) => take(inner, 1, () => sleep(i === 0 ? share : 0)))),
  );

test("take turns behind one that needs 80% of the timeout", "5 10", slowFirst(0.8, 5));
test("fail instead of losing updates behind one that needs 105%", LOST, slowFirst(1.05, 5));
test("fail if the slow one alone would lose an update", LOST, slowFirst(1.05, 2));

test("continue after one that needs 80% of the timeout has failed", "9 10", (tx, sleep) => {
  const declined = () => sleep(0.8).then(() => Promise.reject(new Error("declined")));
  return Promise.allSettled([tx.transaction((inner) => take(inner).then(declined)), tx.transaction(take)]);
});

test("commit behind one that needs 105% if they use other rows", "9 9", (tx, sleep) =>
  Promise.all([
    tx.transaction((inner) => take(inner, 1, () => sleep(1.05))),
    tx.transaction((inner) => take(inner, 2)),
  ]));

test(
  "time out behind one that needs 130%",
  /timed out/,
  (tx, sleep) => Promise.all([tx.transaction(() => sleep(1.3)), tx.transaction(take)]),
);

test(
  "may change what they have read themselves, before and after a join",
  "7 8",
  (tx) =>
    awaiting(tx, async (inner, later) => {
      await take(inner);
      await later();
      await inner.transaction(take);
      await take(inner);
    }, (inner) => take(inner, 2).then(() => inner.transaction((deep) => take(deep, 2)))),
);

test(
  "notice a change to a row that they had already written",
  LOST,
  (tx) =>
    awaiting(tx, (inner, later) => take(inner).then(() => take(inner, 1, later)), (inner) => write(inner, 0)),
);

test(
  "are also checked if they use the outer handle",
  LOST,
  (tx) => awaiting(tx, (_, later) => take(tx, 1, later), () => take(tx)),
);

test(
  "are checked against the reads of their own nested transactions",
  LOST,
  (tx) =>
    awaiting(tx, async (inner, later) => {
      const n = await inner.transaction(read);
      await later();
      await inner.transaction((deep) => write(deep, n - 1));
    }, (inner) => take(inner)),
);

test("are still checked after the idle one has ended", LOST, (tx, sleep) =>
  Promise.allSettled([
    tx.transaction(() => sleep(1.01)),
    ...[0.05, 0.1].map((share) =>
      tx.transaction((inner) => sleep(0.03).then(() => take(inner, 1, () => sleep(share))))
    ),
  ]));

test(
  "may read random values and large results from tables that no sibling changes",
  "9 9",
  (tx) =>
    awaiting(tx, async (inner, later) => {
      await inner.all(sql`SELECT random() FROM other`);
      for (const _ of [1, 2]) await inner.all(sql`SELECT zeroblob(${READ_BYTES_MAX / 2}) FROM other`);
      await take(inner, 1, later);
    }, (inner) => take(inner, 2)),
);

test(
  "fail if they have read too much of a table that a sibling changes",
  /too much/,
  (tx) =>
    awaiting(tx, async (inner, later) => {
      for (const id of [1, 2]) {
        await inner.all(sql`SELECT zeroblob(${READ_BYTES_MAX / 2}) FROM stock WHERE id = ${id}`);
      }
      await take(inner, 1, later);
    }, (inner) => take(inner, 2)),
);

const awaitOther = (tx: Tx) => awaiting(tx, (_, later) => later(), (inner) => take(inner));

test("can join more than once", "8 10", (tx) => awaitOther(tx).then(() => awaitOther(tx)));

test(
  "join at the inner level first",
  "9 9",
  (tx) => Promise.all([tx.transaction(awaitOther), tx.transaction((inner) => take(inner, 2))]),
);

test("join although their parent has already returned", "9 10", (tx) => Promise.resolve(void awaitOther(tx)));

test(
  "finish a write that they do not await",
  "10 1",
  (tx) =>
    awaiting(tx, (_, later) => later(), async (inner) => {
      await read(inner, 2);
      for (const n of [3, 2, 1]) void write(inner, n, 2);
    }),
);

test("are checked if other code uses their handle", LOST, (tx) => {
  const handle = Promise.withResolvers<Tx>();
  const stock = handle.promise.then((inner) => read(inner));
  return awaiting(tx, async (inner, later) => {
    handle.resolve(inner);
    const n = await stock;
    await later();
    await write(inner, n - 1);
  }, (inner) => take(inner));
});

test(
  "get no extra time if none of them waits",
  /timed out/,
  (tx, sleep) => tx.transaction((inner) => take(inner, 1, () => sleep(1.05))),
);

Deno.test("siblings with a long timeout join before one of the node's limits ends the transaction", async () => {
  const cluster = await NodeCluster.start(1);
  const { db } = new ClientCluster(cluster);
  await cluster.finish(db.execute("CREATE TABLE stock AS SELECT 1 AS id, 10 AS n"));
  for (const timeoutMs of [LIMITS.hranaStreamIdleMsMax, 75_000, 3_600_000]) {
    const done = drizzle(db).transaction((tx) => tx.transaction(awaitOther), { timeoutMs });
    await cluster.advance(1_000);
    await cluster.advance(Math.min(timeoutMs, 0.76 * LIMITS.transactionAloneMsMax), 1_000);
    await cluster.finish(done);
  }
  equal((await cluster.finish(db.first("SELECT n FROM stock")))?.n, 7);
  await cluster.close();
});
