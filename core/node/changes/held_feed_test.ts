/** Tests the change feed through the client, on nodes that retain nothing and checkpoint every change. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import type { Change, ChangesOptions } from "../../../net/client/mod.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { metric, NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import type { NodeId } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { ChangesRequest, ChangesResponse } from "../../service/changes.ts";

const REQUEST = { database: "main", changesMax: 100, format: "json", timeoutMs: 10_000 } as const;

class Fixture extends ClientCluster {
  static async start(size: number, tuning = {}): Promise<Fixture> {
    const fixture = new Fixture(await NodeCluster.start(size, { checkpointBytes: 1, ...tuning }));
    await fixture.cluster.execute("CREATE TABLE t (id INTEGER PRIMARY KEY)");
    return fixture;
  }

  /** Writes, and gives every node time to checkpoint. */
  async run(sql: string): Promise<number> {
    const { index } = await this.cluster.finish(this.db.execute(sql));
    await this.cluster.advance(300, 25);
    return index;
  }

  read(id: NodeId, request: Partial<ChangesRequest> = {}): Promise<ChangesResponse> {
    return this.cluster.finish(this.cluster.node(id).readChanges({ ...REQUEST, ...request }));
  }

  /** Reads as the consumer `search` until it has caught up, or stops abruptly after `count` changes. */
  consume(count = Infinity, options: ChangesOptions = {}): Promise<string[]> {
    const read = async (): Promise<string[]> => {
      const seen: string[] = [];
      for await (const change of this.db.changes({ consumer: "search", follow: false, ...options })) {
        if (seen.push(show(change)) === count) break;
      }
      return seen;
    };
    return this.cluster.finish(read());
  }
}

function show(change: Change): string {
  return change.op === "reset" ? `reset ${change.reason}` : `${change.op} ${change.key.id}`;
}

function changesOf({ fields, reset }: ChangesResponse): string[] {
  if (reset !== undefined) return [`reset ${reset}`];
  return JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`).changes.map(show);
}

Deno.test("a reader without a name continues on any node after its node or the leader is killed", async () => {
  const fixture = await Fixture.start(3);
  const { cluster } = fixture;
  let { position: after } = await fixture.read(2);
  for (const [victim, next] of [[2, 3], [1, 2]] as const) {
    await fixture.run(`INSERT INTO t VALUES (${victim})`);
    fixture.kill(cluster.member(victim));
    await fixture.run(`INSERT INTO t VALUES (${10 * victim})`);
    const response = await fixture.read(next, { after });
    deepStrictEqual(changesOf(response), [`insert ${victim}`, `insert ${10 * victim}`]);
    // The node has the history itself, even if it restarted since the reader began.
    await cluster.rows(next, "SELECT * FROM t", { level: "as_of", asOf: { index: Number(after) } });
    after = response.position;
    await cluster.boot(victim);
    fixture.serve(cluster.member(victim));
  }
  await cluster.close();
});

Deno.test("recent history is kept for a limited time, and only while the feed has a reader", async () => {
  const fixture = await Fixture.start(1);
  const { cluster } = fixture;
  const { clock } = cluster.network;
  const checkpointed = async () =>
    (await cluster.finish(cluster.node(1).describeDatabase("main"))).checkpointIndex;
  const { position: after } = await fixture.read(1);
  const first = await fixture.run("INSERT INTO t VALUES (1)");
  await cluster.advance(LIMITS.feedWindowMs - 5_000, 250);
  deepStrictEqual(changesOf(await fixture.read(1, { after })), ["insert 1"]);
  await cluster.advance(20_000, 250);
  deepStrictEqual(changesOf(await fixture.read(1, { after })), ["reset expired"]);
  // Only a read in the second half of the lease renews it.
  const { holds } = cluster.node(1).member.group;
  const leasedUntilMs = holds.leasedUntilMs("main");
  await cluster.until(() => clock.wallMs() > leasedUntilMs - LIMITS.feedLeaseMs / 2, 2_000);
  await fixture.read(1);
  await cluster.until(() => clock.wallMs() > leasedUntilMs, 2_000);
  await fixture.run("INSERT INTO t VALUES (2)");
  strictEqual(await checkpointed(), first);
  await cluster.until(() => clock.wallMs() > holds.leasedUntilMs("main"), 2_000);
  strictEqual(await fixture.run("INSERT INTO t VALUES (3)"), await checkpointed());
  await cluster.close();
});

Deno.test("a reader that pages through a difference keeps it past the window, on every node", async () => {
  const fixture = await Fixture.start(3);
  await fixture.run("INSERT INTO t VALUES (1), (2), (3), (4)");
  const seen: string[] = [];
  for (let after = "0"; seen.length < 4;) {
    if (seen.length === 3) fixture.kill(fixture.cluster.member(3));
    const response = await fixture.read(seen.length < 3 ? 3 : 2, { after, changesMax: 1 });
    seen.push(...changesOf(response));
    after = response.position;
    await fixture.run("INSERT INTO t VALUES (NULL)");
    await fixture.cluster.advance(LIMITS.feedWindowMs / 2, 500);
  }
  deepStrictEqual(seen, ["insert 1", "insert 2", "insert 3", "insert 4"]);
  await fixture.cluster.boot(3);
  await fixture.cluster.close();
});

Deno.test("a node that was rebuilt from a snapshot gets the history from another node", async () => {
  const fixture = await Fixture.start(2, { logBytesMax: 16 * 1024 * 1024 });
  const { cluster } = fixture;
  await cluster.execute("CREATE TABLE t (v)", "filler");
  while (metric(cluster.node(1), "log_trims_total") === 0) {
    await cluster.execute("INSERT INTO t VALUES (zeroblob(1e6))", "filler");
    await cluster.advance(200, 25);
  }
  await cluster.finish(cluster.node(1).dropDatabase("filler", 10_000));
  await fixture.consume();
  await fixture.run("INSERT INTO t VALUES (1)");
  await cluster.add(3);
  await cluster.until(() => cluster.node(3).isReady());
  strictEqual(metric(cluster.node(3), "snapshots_installed_total"), 1);
  const read = async () => changesOf(await fixture.read(3, { consumer: "search" }));
  deepStrictEqual(await read(), ["insert 1"]);
  await cluster.checkpoint(1);
  deepStrictEqual(await read(), ["insert 1"]);
  await cluster.checkpoint(2);
  deepStrictEqual(await read(), ["reset expired"]);
  await cluster.close();
});

Deno.test("a consumer that crashes gets the same difference again, so it misses no deletion", async () => {
  const fixture = await Fixture.start(3);
  deepStrictEqual(await fixture.consume(), []);
  await fixture.run("INSERT INTO t VALUES (1), (2), (3)");
  deepStrictEqual(await fixture.consume(2, { limit: 1 }), ["insert 1", "insert 2"]);
  await fixture.run("DELETE FROM t WHERE id = 1");
  fixture.kill(fixture.cluster.member(1));
  deepStrictEqual(await fixture.consume(), ["insert 1", "insert 2", "insert 3", "delete 1"]);
  deepStrictEqual(await fixture.consume(), []);
  await fixture.cluster.boot(1);
  await fixture.cluster.close();
});

Deno.test("concurrent requests of one consumer get the same difference", async () => {
  const fixture = await Fixture.start(3);
  const { cluster } = fixture;
  await fixture.consume();
  await fixture.run("INSERT INTO t VALUES (1)");
  // Node 2 reads the consumer and its changes, but its write is slow to reach the leader.
  cluster.network.link(2, 1).delayMs = 150;
  const slow = cluster.node(2).readChanges({ ...REQUEST, consumer: "search" });
  await cluster.advance(370);
  await cluster.execute("INSERT INTO t VALUES (2)");
  const fast = await fixture.read(1, { consumer: "search" });
  deepStrictEqual(changesOf(await cluster.finish(slow)), changesOf(fast));
  await cluster.close();
});

Deno.test("a consumer receives a reset until it acknowledges it, after a rollback and after a drop", async () => {
  const fixture = await Fixture.start(1);
  const { cluster, db } = fixture;
  await fixture.consume();
  const asOf = await fixture.run("INSERT INTO t VALUES (1)");
  await fixture.run("INSERT INTO t VALUES (2)");
  await cluster.finish(db.rollback({ asOf }));
  deepStrictEqual(await fixture.consume(1), ["reset replaced"]);
  deepStrictEqual(await fixture.consume(), ["reset replaced"]);
  await fixture.run("INSERT INTO t VALUES (3)");
  deepStrictEqual(await fixture.consume(), ["insert 3"]);
  await cluster.finish(cluster.node(1).dropDatabase("main", 10_000));
  await rejects(fixture.consume(), { code: "database_not_found" });
  await fixture.run("CREATE TABLE t (id INTEGER PRIMARY KEY)");
  deepStrictEqual(await fixture.consume(), ["reset replaced"]);
  await cluster.close();
});

Deno.test("a consumer that follows an idle database acknowledges its last change and then stops writing", async () => {
  const fixture = await Fixture.start(1);
  const { cluster, db } = fixture;
  const stop = new AbortController();
  const seen: string[] = [];
  const following = (async () => {
    for await (const change of db.changes({ consumer: "search", signal: stop.signal })) {
      seen.push(show(change));
    }
  })();
  await cluster.until(() => metric(cluster.node(1), "consumers") === 1);
  await fixture.run("INSERT INTO t VALUES (1)");
  await cluster.until(() => seen.length === 1 && metric(cluster.node(1), "consumer_lag_bytes") === 0);
  const tip = metric(cluster.node(1), "log_tip_index");
  await cluster.advance(50_000, 250);
  deepStrictEqual([seen, metric(cluster.node(1), "log_tip_index")], [["insert 1"], tip]);
  stop.abort();
  await cluster.finish(following);
  await cluster.close();
});

Deno.test("reading as a consumer needs write permission", async () => {
  const { cluster } = await Fixture.start(1);
  const reader = openAccess(cluster.node(1), cluster.network.clock, "first")
    .nodeFor({ id: undefined, role: "client", grants: [{ database: "main", right: "read" }] });
  ok((await cluster.finish(reader.readChanges(REQUEST))).isUnchanged);
  await rejects(cluster.finish(reader.readChanges({ ...REQUEST, consumer: "search" })), {
    code: "forbidden",
  });
  await cluster.close();
});

Deno.test("a consumer that restarts with an older position misses no deletion", async () => {
  const fixture = await Fixture.start(1);
  const first = await fixture.run("INSERT INTO t VALUES (1), (2)");
  const { position: partial } = await fixture.read(1, { after: "0", changesMax: 1 });
  const restart = (count = Infinity) => fixture.consume(count, { after: 0, limit: 1 });
  deepStrictEqual(await restart(), ["insert 1", "insert 2"]);
  for (const after of [0, first, partial]) {
    await fixture.run("INSERT INTO t VALUES (3)");
    deepStrictEqual(await fixture.consume(Infinity, { after }), ["insert 3"]);
    await fixture.run("DELETE FROM t WHERE id = 3");
    deepStrictEqual(await fixture.consume(Infinity, { after }), ["delete 3"]);
  }
  deepStrictEqual(await fixture.consume(Infinity, { after: 0, until: first }), ["insert 1", "insert 2"]);

  // After a reset, whether acknowledged or not, position 0 returns every row.
  await fixture.run("ALTER TABLE t ADD v");
  deepStrictEqual([await restart(1), await restart()], [["reset schema"], ["insert 1", "insert 2"]]);
  await fixture.run("DELETE FROM t WHERE id = 2");
  deepStrictEqual([await restart(), await restart()], [["insert 1", "insert 2", "delete 2"], []]);

  await fixture.cluster.finish(fixture.cluster.node(1).dropDatabase("main", 10_000));
  await fixture.run("CREATE TABLE t (id INTEGER PRIMARY KEY)");
  deepStrictEqual(await restart(), ["reset replaced"]);
  await fixture.cluster.close();
});
