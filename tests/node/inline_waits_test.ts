/** Tests the statements of transactions that wait for a later turn of the main thread. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { Client, countsOf, SCHEMA } from "../support/concurrent_clients.ts";
import { metric, NodeCluster } from "../support/node_cluster.ts";
import { AS_ROWS } from "../../core/base/settings.ts";
import { Rehearser } from "../../core/sql/journal/rehearser.ts";

const READ = "SELECT n FROM stock WHERE id = 1";
const TAKE = "UPDATE stock SET n = n - 1 WHERE id = 2 RETURNING n";

async function start() {
  const turn = { isLong: false };
  const cluster = await NodeCluster.start(1, { inline: { isTurnLong: () => turn.isLong } });
  const [client, other] = [new Client(cluster, 1), new Client(cluster, 1)];
  await client.run(SCHEMA);
  for (const sql of [READ, TAKE]) {
    await cluster.untilInline(1, "reads", () => client.run(`BEGIN; ${sql}; ROLLBACK`));
  }
  const inlineCount = () => metric(cluster.node(1), "short_reads_total");
  return { cluster, client, other, turn, inlineCount, [Symbol.asyncDispose]: () => cluster.close() };
}

Deno.test("a statement that waits for a later turn runs inline, on its transaction's snapshot", async () => {
  await using fixture = await start();
  const { cluster, client, other, turn, inlineCount } = fixture;
  await client.run(`BEGIN; ${READ}`);
  await other.run("UPDATE stock SET n = 5");
  turn.isLong = true;
  for (const [sql, rows] of [[READ, [[10]]], [TAKE, [[9]]], [TAKE, [[8]]]] as const) {
    const [before, sent] = [inlineCount(), client.send(sql)];
    strictEqual(inlineCount(), before);
    deepStrictEqual([await cluster.finish(sent), inlineCount()], [rows, before + 1]);
  }
  await rejects(client.run("COMMIT"), { code: "transaction_conflict" });
});

Deno.test("a statement that is canceled or rolled back while it waits has no effect", async () => {
  await using fixture = await start();
  const { cluster, other, turn, inlineCount } = fixture;
  const options = { ...AS_ROWS, timeoutMs: 10_000, needsWriter: true, mayRehearse: true };
  const transaction = await cluster.node(1).beginTransaction("main", {
    access: "deferred",
    timeoutMs: 10_000,
  });
  const take = async (signal?: AbortSignal) =>
    await transaction.run({ sql: TAKE, parameters: [] }, { ...options, signal });
  await cluster.finish(take());
  turn.isLong = true;
  const [abort, before] = [new AbortController(), inlineCount()];
  const canceled = take(abort.signal);
  abort.abort();
  await rejects(cluster.finish(canceled), { code: "cancelled" });
  strictEqual(inlineCount(), before);
  const late = take();
  await transaction.rollback();
  await rejects(cluster.finish(late), /no transaction is open/);
  deepStrictEqual(await other.run(`BEGIN; ${TAKE}`), [[9]]);
});

Deno.test("a query whose snapshot expires while it waits does not run inline", async () => {
  await using fixture = await start();
  const { cluster, client, other, turn } = fixture;
  await client.run(`BEGIN; ${READ}`);
  await other.run("UPDATE stock SET n = 5");
  turn.isLong = true;
  const sent = client.send(READ);
  const database = cluster.node(1).member.group.options.store.find("main")!;
  database.expireBefore(database.published);
  await rejects(cluster.finish(sent), { code: "view_expired" });
});

Deno.test("a preempted inline rehearsal does not make its transaction take the write lock", async () => {
  await using fixture = await start();
  const { cluster, client, inlineCount } = fixture;
  const { clock } = cluster.network;
  const [nowMs, { run }] = [clock.nowMs.bind(clock), Rehearser.prototype];
  Rehearser.prototype.run = function (...values) {
    // The first two readings precede the statement.
    let readings = 0;
    clock.nowMs = () => nowMs() + (++readings > 2 ? 900 : 0);
    try {
      return run.apply(this, values);
    } finally {
      clock.nowMs = nowMs;
      Rehearser.prototype.run = run;
    }
  };
  const before = inlineCount();
  await client.run(`BEGIN; ${TAKE}; ${TAKE}; COMMIT`);
  const { concurrentCommits, locks } = countsOf(cluster);
  deepStrictEqual([concurrentCommits, locks.size, inlineCount() - before], [1, 0, 2]);
});
