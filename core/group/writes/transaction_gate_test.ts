import { deepStrictEqual, notStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { LIMITS } from "../../base/limits.ts";
import { sleep } from "../../base/async/sleep.ts";
import type { Transaction, TransactionAccess } from "../../service/sql.ts";

const timeoutMs = 30_000;

function run(transaction: Transaction, sql: string): unknown {
  const needsWriter = !sql.startsWith("SELECT");
  return transaction.run(
    { sql, parameters: [] },
    { format: "json", rowShape: "arrays", timeoutMs, needsWriter },
  );
}

const TRANSFERS: Readonly<Record<string, (cluster: NodeCluster) => Promise<unknown>>> = {
  "a shutdown": (cluster) => cluster.node(1).member.resign(LIMITS.drainMsMax),
  "a requested transfer": (cluster) => cluster.node(2).transferLeadership(3, timeoutMs),
  "the return of leadership": async (cluster) => {
    await cluster.node(1).changeMember(1, { weight: 5 }, timeoutMs);
    while (cluster.node(1).leads()) await sleep(cluster.network.clock, 50);
  },
};

for (const [name, transfer] of Object.entries(TRANSFERS)) {
  Deno.test(`${name} fails none of the transactions that overlap continuously`, async () => {
    const cluster = await NodeCluster.start(3, { leadershipReturnMs: 50 });
    await cluster.execute("CREATE TABLE t (a)");
    let [isOver, count] = [false, 0];
    const work = async (id: number, access: TransactionAccess): Promise<void> => {
      while (!isOver) {
        const transaction = await cluster.node(id).beginTransaction("main", { access, timeoutMs });
        for (const sql of ["SELECT * FROM t WHERE a = 0", "INSERT INTO t VALUES (1)"]) {
          await run(transaction, sql);
          await sleep(cluster.network.clock, access === "deferred" ? 300 : 70);
        }
        await transaction.commit(timeoutMs);
        count += 1;
      }
    };
    const clients = Promise.all([1, 2].flatMap((id) => [work(id, "write"), work(id, "deferred")]));
    await cluster.advance(50);
    await cluster.finish(Promise.all([clients, transfer(cluster).finally(() => isOver = true)]));
    notStrictEqual(cluster.leaderId, 1);
    deepStrictEqual(await cluster.finish(cluster.rows(2, "SELECT count(*) FROM t")), [[count]]);
    await cluster.close();
  });
}

Deno.test("an abandoned transaction delays a transfer only for the grace period", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.execute("CREATE TABLE t (a)");
  const node = cluster.node(1);
  const abandoned = await cluster.finish(node.beginTransaction("main", { access: "write", timeoutMs }));
  const waiting = node.beginTransaction("main", { access: "write", timeoutMs });
  const resigned = node.member.resign(500);
  strictEqual(node.isReady(), false);
  await cluster.finish(resigned);
  await rejects(abandoned.commit(timeoutMs), { code: "not_leader" });
  await cluster.finish(waiting.then((transaction) => transaction.commit(timeoutMs)));
  await cluster.close();
});

Deno.test("followers do not suspect a leader that transfers leadership", async () => {
  const cluster = await NodeCluster.start(3);
  const doubted: number[] = [];
  for (const id of [2, 3]) {
    cluster.node(id).member.options.transport.doubt = (peer) => void doubted.push(peer);
  }
  await cluster.finish(cluster.node(1).transferLeadership(2, timeoutMs));
  deepStrictEqual(doubted, []);
  await cluster.close();
});
