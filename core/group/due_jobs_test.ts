import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { ClientCluster } from "../../tests/support/client_cluster.ts";
import type { NodeId } from "../base/ids.ts";
import { scrapeMetrics } from "../node/node_metrics.ts";

const withCluster = (size: number, test: (fixture: ClientCluster) => Promise<void>) =>
  ClientCluster.with(size, "CREATE TABLE t (a)", test);

function pass({ cluster }: ClientCluster, timeMs: number): Promise<void> {
  return new Promise((resolve) => void cluster.network.clock.after(timeMs, resolve));
}

/** Returns the number of due jobs, and the database and age in seconds of the oldest. */
async function scrape({ cluster }: ClientCluster, id: NodeId = 1): Promise<unknown[]> {
  const metrics = await scrapeMetrics(cluster.node(id).member);
  const [due, age] = ["jobs_due", "job_oldest_due_seconds"].map((name) =>
    metrics.find((each) => each.name === name)!
  );
  return [
    due!.value,
    ...age!.samples!.flatMap(({ labels, value }) => [labels.database, Math.round(value / 10) * 10]),
  ];
}

Deno.test("the gauges follow jobs that become due, are taken, lose their worker or are dropped", () =>
  withCluster(1, async (fixture) => {
    const { client } = fixture;
    const [a, b] = [client.database("a"), client.database("b")];
    deepStrictEqual(await scrape(fixture), [0]);
    await a.jobs.add("mail", null, { priority: -10, runAt: new Date(1_000) });
    await b.jobs.add("mail", null, { priority: 10, delayMs: 20_000 });
    await pass(fixture, 10_000);
    deepStrictEqual(await scrape(fixture), [1, "a", 10]);
    await pass(fixture, 20_000);
    deepStrictEqual(await scrape(fixture), [2, "a", 30]);

    await a.execute("CALL jobs.take(?)", ['{"names":"mail","lease_ms":5000}']);
    deepStrictEqual(await scrape(fixture), [1, "b", 10]);
    await pass(fixture, 10_000);
    deepStrictEqual(await scrape(fixture), [2, "b", 20]);

    const { database: copy } = await b.branch("copy");
    await client.dropDatabase("b");
    deepStrictEqual((await scrape(fixture)).slice(0, 2), [1, "a"]);
    await copy.resume();
    deepStrictEqual((await scrape(fixture)).slice(0, 2), [2, "copy"]);
  }));

Deno.test("a scrape queries no idle database, and only the leader reports jobs", () =>
  withCluster(3, async (fixture) => {
    const { client, cluster, db } = fixture;
    for (let tenant = 0; tenant < 12; tenant++) {
      await client.database(`tenant-${tenant}`).jobs.add("mail", null, { delayMs: tenant % 2 * 3_600_000 });
    }
    deepStrictEqual([(await scrape(fixture))[0], await scrape(fixture, 2)], [6, [0]]);
    const { reads } = cluster.node(1).member.group;
    const query = reads.query.bind(reads);
    const queried: string[] = [];
    reads.query = (request, ...rest) => (queried.push(request.database), query(request, ...rest));
    await db.execute("INSERT INTO t VALUES (1)");
    await client.database("tenant-3").jobs.add("mail");
    strictEqual((await scrape(fixture))[0], 7);
    ok(queried.includes("tenant-3"));
    deepStrictEqual(queried.filter((name) => name !== "tenant-3" && name !== "_walraft"), []);

    await client.transfer(2);
    await pass(fixture, 100);
    deepStrictEqual([await scrape(fixture), (await scrape(fixture, 2))[0]], [[0], 7]);
  }));
