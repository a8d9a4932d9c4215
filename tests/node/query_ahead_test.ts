/** Tests the queries that run while their read round is in flight. */
import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { metric, NodeCluster } from "../support/node_cluster.ts";
import type { NodeId } from "../../core/base/ids.ts";
import type { QueryRequest, QueryResponse } from "../../core/service/sql.ts";

/** The second column shows when the query ran. */
const SQL = "SELECT v, round(unixepoch('subsec') * 1000) FROM t WHERE id = 1";
/** Shorter than an election timeout. */
const DELAY_MS = 100;

class Cluster extends NodeCluster {
  /** Starts three nodes, of which the given one runs `SQL` inline. */
  static async with(id: NodeId, body: (cluster: Cluster) => Promise<void>): Promise<void> {
    const cluster = await new Cluster(1).addVoters(3);
    await cluster.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, v)");
    await cluster.execute("INSERT INTO t VALUES (1, 'old')");
    await cluster.untilInline(id, "reads", () => cluster.rows(id, SQL));
    // The node starts a round of its own every second. No query may overlap the next one.
    const { age } = cluster.node(id).member.group.reads;
    await cluster.until(() => age.ms > DELAY_MS);
    await cluster.until(() => age.ms < DELAY_MS);
    await body(cluster);
    await cluster.close();
  }

  query(id: NodeId, options: Partial<QueryRequest> = {}): Promise<QueryResponse> {
    const request = {
      database: "main",
      sql: SQL,
      parameters: [],
      level: "linearizable",
      timeoutMs: 10_000,
    } as const;
    return Promise.resolve(
      this.node(id).query({ ...request, format: "json", rowShape: "arrays", ...options }),
    );
  }

  delayReplies(): void {
    for (const id of [2, 3]) this.network.link(id, 1).delayMs = DELAY_MS;
  }

  /** Returns whether the query ran before its round had ended. */
  async runsAhead(id: NodeId, options: Partial<QueryRequest> = {}): Promise<boolean> {
    const startMs = this.network.clock.wallMs();
    const [, ranMs] = rowOf(await this.finish(this.query(id, options)));
    ok(this.network.clock.wallMs() - startMs >= DELAY_MS, "the response did not wait for the round");
    return ranMs - startMs < DELAY_MS / 2;
  }

  async counts(id: NodeId): Promise<number[]> {
    const { statements } = await this.finish(this.node(id).statistics("main"));
    const { calls } = statements.find(({ key }) => key.includes("unixepoch"))!;
    return [calls, metric(this.node(id), "short_reads_total")];
  }
}

function rowOf({ fields }: QueryResponse): [value: string, ranMs: number] {
  return JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`).rows[0];
}

for (const [id, at] of [[1, "at the leader"], [2, "at a follower"]] as const) {
  Deno.test(`a lone query ${at} runs during its read round, and responds after it`, () =>
    Cluster.with(id, async (cluster) => {
      const before = await cluster.counts(id);
      cluster.delayReplies();
      ok(await cluster.runsAhead(id));
      deepStrictEqual(await cluster.counts(id), before.map((count) => count + 1));
    }));

  Deno.test(`a lone query ${at} runs again if a write precedes its round (promise 2)`, () =>
    Cluster.with(id, async (cluster) => {
      const before = await cluster.counts(id);
      const others = [1, 2, 3].filter((other) => other !== id);
      cluster.network.partition([id], others);
      const query = cluster.query(id);
      // If the node was the leader, it is deposed.
      await cluster.until(() => cluster.leaderId !== id);
      const { index } = await cluster.execute("UPDATE t SET v = 'new'");
      cluster.network.partition([id], others, false);
      const response = await cluster.finish(query);
      ok(response.index >= index);
      strictEqual(rowOf(response)[0], "new");
      deepStrictEqual(await cluster.counts(id), before.map((count) => count + 1));
    }));
}

Deno.test("a query that ran during its read round can still be canceled", () =>
  Cluster.with(1, async (cluster) => {
    cluster.delayReplies();
    const controller = new AbortController();
    const query = cluster.query(1, { signal: controller.signal });
    await cluster.advance(DELAY_MS / 2);
    controller.abort();
    await rejects(cluster.finish(query), { code: "cancelled" });
  }));

Deno.test("a query waits for its read round if it is not alone, or if a commit is pending", () =>
  Cluster.with(1, async (cluster) => {
    cluster.delayReplies();
    const [, second] = await Promise.all([cluster.finish(cluster.query(1)), cluster.runsAhead(1)]);
    strictEqual(second, false);
    await cluster.rows(1, SQL);
    for (const id of [2, 3]) cluster.network.link(1, id).drop = ({ kind }) => kind === "append";
    const write = cluster.write(1, "UPDATE t SET v = 'new'");
    await cluster.advance(50);
    strictEqual(await cluster.runsAhead(1), false);
    for (const id of [2, 3]) cluster.network.link(1, id).drop = () => false;
    await cluster.finish(write);
  }));

Deno.test("a lone request for a query's description does not run the query", () =>
  Cluster.with(1, async (cluster) => {
    const before = metric(cluster.node(1), "short_reads_total");
    await cluster.finish(cluster.query(1, { isDescribed: true }));
    strictEqual(metric(cluster.node(1), "short_reads_total"), before);
  }));
