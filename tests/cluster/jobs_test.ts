/** Tests job workers while nodes are killed. */
import assert from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { eventually, ProcessCluster } from "./process_cluster.ts";

const JOBS = 200;
const KILLS = 3;

Deno.test("every job runs exactly once while leaders are killed", async () => {
  await using cluster = await ProcessCluster.start(3);
  const urls = cluster.nodes.map(({ url }) => url);
  const db = connect(urls).database("main");
  const runs = new Map<number, number>();
  const end = new AbortController();
  const workers = Array.from(
    { length: 4 },
    () =>
      connect(urls).database("main").jobs("mail.*", { signal: end.signal }).each((job) => {
        runs.set(job.id, (runs.get(job.id) ?? 0) + 1);
      }, { concurrency: 2 }),
  );
  const adding = (async () => {
    const ids: number[] = [];
    while (ids.length < JOBS) ids.push(await db.jobs.add("mail.receipt", ids.length));
    return ids;
  })();
  for (let kill = 1; kill <= KILLS; kill++) {
    await eventually(
      "the workers make progress",
      () => Promise.resolve(runs.size >= kill * JOBS / (KILLS + 1)),
    );
    const leader = await cluster.leader();
    await leader.kill();
    leader.start();
    await cluster.ready();
  }
  const ids = await adding;
  await eventually("every job is done", async () => (await db.jobs.list()).length === 0);
  end.abort();
  await Promise.all(workers);
  assert.deepEqual([...runs].sort(([a], [b]) => a - b), ids.map((id) => [id, 1]));
});
