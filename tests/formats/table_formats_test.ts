/** Golden files for system tables created by released versions, and for the fork report. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import { SELECT_QUOTAS } from "../../core/service/quota_table.ts";
import { SETTINGS_DATABASE } from "../../core/base/settings.ts";
import { FORK_REPORT_PATH, readForkReport, writeForkReport } from "../../core/group/health/fork_report.ts";
import { Tokens } from "../../net/server/access/tokens.ts";
import { MemoryPages } from "../support/memory_pages.ts";
import { NodeCluster } from "../support/node_cluster.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { SimDisk } from "../support/sim_disk.ts";
import { decodeJson, job, SqlDatabase } from "../support/sql_database.ts";

const golden = (name: string): Uint8Array<ArrayBuffer> => Deno.readFileSync(new URL(name, import.meta.url));

for (const version of ["v1", "v2"]) {
  Deno.test(`${version}/idempotency.db: a retry with the same key gets the original response`, async () => {
    const pages = MemoryPages.fromFile(golden(`${version}/idempotency.db`), 1);
    const database = await SqlDatabase.open({ pages });
    const write = job("INSERT INTO t VALUES ('once') RETURNING a, 1.5 AS r");
    const [result] = database.runBatch([{ ...write, idempotencyKey: "order-1" }]).results;
    ok(result!.ok && result!.replayed && !result!.wrote);
    deepEqual(decodeJson(result!.fields.bytes).rows, [["once", 1.5]]);
  });
}

Deno.test("request_keys/page_count_1.db: the stored page count of the keys is used as it is", async () => {
  const pages = MemoryPages.fromFile(golden("request_keys/page_count_1.db"), 1);
  const database = await SqlDatabase.open({ pages });
  database.writer.limitSize(3 * pages.pageSize);
  const { results, pages: written } = database.runBatch([job("INSERT INTO t VALUES (zeroblob(5000))")]);
  ok(results[0]!.ok);
  equal(written.length, 4, "only the header, the row, its overflow page and the count of added pages change");
});

Deno.test("v2/settings.db: tokens and quotas can be read", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const { clock } = cluster.network;
  async function* chunks() {
    yield golden("v2/settings.db");
  }
  await cluster.finish(node.restore(SETTINGS_DATABASE, chunks(), 10_000));
  const tokens = await cluster.finish(new Tokens(node, clock, new SeededRandom(1)).list());
  deepEqual(tokens.map(({ id, role, note }) => [id, role, note]), [["d508bacf969a", "admin", "golden"]]);
  const request = { database: SETTINGS_DATABASE, sql: SELECT_QUOTAS, parameters: [], timeoutMs: 10_000 };
  const { fields } = await cluster.finish(
    Promise.resolve(node.query({ ...request, level: "linearizable", format: "json", rowShape: "arrays" })),
  );
  deepEqual(decodeJson(fields.bytes).rows, [["main", 1_048_576, 100, null]]);
  await cluster.close();
});

Deno.test("the fork report matches v1/fork.json and can be read", async () => {
  const disk = new SimDisk({ seed: 1 });
  const report = {
    wallMs: 1_700_000_000_000,
    nodeId: 3,
    index: 41,
    reason: "hash_differs",
    ours: { term: 2, hash: 0xab, committed: true },
    theirs: { 1: { term: 2, hash: 0xcd, committed: true }, 2: null },
  };
  await writeForkReport(disk, report);
  equal(
    new TextDecoder().decode(disk.contentOf(FORK_REPORT_PATH)),
    new TextDecoder().decode(golden("v1/fork.json")),
  );
  const file = disk.openFile(FORK_REPORT_PATH, "write");
  file.writeAt(golden("v1/fork.json"), 0);
  file.close();
  deepEqual(JSON.parse(JSON.stringify(readForkReport(disk))), {
    formatVersion: 1,
    ...JSON.parse(JSON.stringify(report)),
    whatToDo: JSON.parse(new TextDecoder().decode(golden("v1/fork.json"))).whatToDo,
  });
});

Deno.test("v1/replica_generations.sql: a stored generation keeps its frame numbers", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const { index } = await cluster.execute("CREATE TABLE t (v)");
  const { id } = await cluster.finish(node.describeDatabase("main"));
  const values = { CLUSTER: node.clusterId, NAMED_AT: id, MARK: index };
  for (const line of new TextDecoder().decode(golden("v1/replica_generations.sql")).trim().split("\n")) {
    const sql = line.replace(/CLUSTER|NAMED_AT|MARK/g, (name) => `${values[name as keyof typeof values]}`);
    await cluster.execute(sql, SETTINGS_DATABASE);
  }
  const read = (generation: number, first: number) =>
    cluster.finish(node.readFrames({ database: "main", generation, first, count: 128, timeoutMs: 10_000 }));
  equal((await read(5_000_000, 4_096)).generation, 5_000_000);
  await cluster.execute("INSERT INTO t VALUES (1)");
  deepEqual((await read(5_000_000, 4_096)).frames, [{ pageNumber: 2, pageCount: 2 }]);
  // Frame 4,096 completes the generation.
  equal((await read(5_000_000, 4_097)).generation, 5_000_001);
  await cluster.close();
});

Deno.test("v1/history_holds.sql: consumers and leases can be read and changed", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const { index } = await cluster.execute("CREATE TABLE t (v)");
  for (const sql of new TextDecoder().decode(golden("v1/history_holds.sql")).trim().split("\n")) {
    await cluster.execute(sql.replaceAll("CLUSTER", node.clusterId), SETTINGS_DATABASE);
  }
  const consumers = await cluster.finish(node.listConsumers("main", 10_000));
  deepEqual(consumers.map(({ name, position, updatedMs }) => [name, position, updatedMs]), [[
    "search",
    3,
    1.7e12,
  ]]);
  await cluster.until(() => node.member.group.holds.leasedUntilMs("main") === Date.UTC(2100, 0));
  equal((await cluster.finish(node.acknowledge("main", "search", index, 10_000))).position, index);
  await cluster.close();
});

Deno.test("v1/revoked_tokens.sql: a restore omits the revoked token", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  for (const sql of new TextDecoder().decode(golden("v1/revoked_tokens.sql")).trim().split("\n")) {
    await cluster.execute(sql, SETTINGS_DATABASE);
  }
  await cluster.finish(
    node.restore(SETTINGS_DATABASE, ReadableStream.from([golden("v2/settings.db")]), 10_000),
  );
  deepEqual(await cluster.finish(new Tokens(node, cluster.network.clock, new SeededRandom(1)).list()), []);
  await cluster.close();
});

Deno.test("v1/used_names.sql: a stored name is not created on first use", async () => {
  const cluster = await NodeCluster.start(1);
  for (const sql of new TextDecoder().decode(golden("v1/used_names.sql")).trim().split("\n")) {
    await cluster.execute(sql, SETTINGS_DATABASE);
  }
  const firstUse = { prefix: "team-", suffix: "", countMax: 1, perMinuteMax: 1 };
  const options = { name: "team-gone", isTemplate: true, firstUse, timeoutMs: 10_000 };
  await rejects(cluster.finish(cluster.node(1).branch("main", options)), /was dropped/);
  await cluster.close();
});
