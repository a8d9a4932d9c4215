import { deepStrictEqual, notDeepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { BranchCluster, ROW_COUNT } from "../../../tests/support/branch_cluster.ts";
import { MemoryObjectStore } from "../../../tests/support/memory_object_store.ts";
import { deployment } from "../../../tests/support/module_text.ts";

const MIB = 1024 * 1024;

Deno.test("a branch has its source's pages on every node without writing them to the log (promise 4)", async () => {
  const bench = await BranchCluster.start();
  const pages = await bench.pages(1, "main");
  const bytesBefore = bench.logBytes(1);
  const made = await bench.branch("main", "test", 2);
  ok(bench.logBytes(1) - bytesBefore < 4_096);
  deepStrictEqual([made.pages, made.index], [pages.length, bench.cluster.node(1).changeIndex("test")]);
  await bench.mustHave("test", pages);
  await bench.insert("test", 1);
  await bench.write("main", "DELETE FROM t WHERE id > 1");
  deepStrictEqual(await bench.cluster.rows(3, "SELECT count(*) FROM t", { database: "test" }), [[
    ROW_COUNT + 1,
  ]]);
  deepStrictEqual(await bench.cluster.rows(3, "SELECT count(*) FROM t"), [[1]]);
  await bench.close();
});

Deno.test("a branch contains exactly the writes before its entry, even if the source shrank or is empty", async () => {
  const bench = await BranchCluster.start();
  await bench.write("main", "DELETE FROM t WHERE id > 5");
  await bench.write("main", "VACUUM");
  await bench.insert("main", 3);
  const pages = await bench.pages(1, "main");
  bench.holdCopies(1, 2, 3);
  const made = bench.begin("main", "test");
  await bench.churn("main", 1);
  notDeepStrictEqual(await bench.pages(1, "main"), pages);
  bench.releaseCopies(1, 2, 3);
  await bench.cluster.finish(made);
  await bench.mustHave("test", pages);
  await bench.cluster.finish(bench.cluster.node(1).createDatabase("empty", true, 1_000));
  strictEqual((await bench.branch("empty", "other")).pages, 0);
  await bench.write("other", "CREATE TABLE t (a)");
  await bench.close();
});

Deno.test("a branch becomes visible once a majority has copied it and never replaces a newer database", async () => {
  const bench = await BranchCluster.start();
  bench.holdCopies(2, 3);
  const [first, second] = [bench.begin("main", "first"), bench.begin("main", "second")];
  await bench.cluster.advance(2_000);
  deepStrictEqual([bench.store(1).uncopied.size, bench.store(1).find("first")], [0, undefined]);
  await rejects(bench.branch("main", "first"), { code: "database_exists" });
  await bench.write("second", "CREATE TABLE mine (a)");
  bench.releaseCopies(2);
  await bench.cluster.finish(first);
  await rejects(bench.cluster.finish(second), {
    code: "database_exists",
    message: /^Cannot branch main as second/,
  });
  deepStrictEqual(await bench.cluster.rows(1, "SELECT count(*) FROM mine", { database: "second" }), [[0]]);
  await rejects(bench.branch("none", "third"), { code: "database_not_found" });
  await rejects(bench.branch("main", "main"), { code: "database_exists" });
  bench.releaseCopies(3);
  await bench.close();
});

Deno.test("a branch survives a leader crash, and a retry with the same key returns the first result (promise 5)", async () => {
  const bench = await BranchCluster.start();
  const pages = await bench.pages(1, "main");
  bench.holdCopies(1);
  const options = { idempotencyKey: "once" };
  const attempts = [bench.begin("main", "test", 2, options), bench.begin("main", "test", 3, options)];
  await bench.cluster.advance(200);
  strictEqual(bench.store(2).staged().length, 1);
  bench.crash(1);
  const [made, again] = await bench.cluster.finish(Promise.all(attempts));
  deepStrictEqual(again, made);
  await bench.cluster.boot(1);
  await bench.mustHave("test", pages);
  await bench.insert("test", 5);
  await bench.cluster.finish(bench.cluster.node(2).transferLeadership(1, 10_000));
  deepStrictEqual(await bench.branch("main", "test", 2, options), made);
  await rejects(bench.branch("main", "test", 2, { idempotencyKey: "other" }), { code: "database_exists" });
  await bench.close();
});

Deno.test("a branch is abandoned when it times out or pins half of the log", async () => {
  const bench = await BranchCluster.start(3, { logBytesMax: 2 * MIB });
  bench.holdCopies(1);
  await rejects(bench.branch("main", "late", 2, { timeoutMs: 1_000 }), { code: "timeout" });
  bench.releaseCopies(1);
  await bench.cluster.advance(500);
  bench.holdCopies(2, 3);
  const made = bench.begin("main", "test");
  await bench.churn("main", 1.2 * MIB);
  await rejects(bench.cluster.finish(made), { code: "view_expired", message: /--log-bytes/ });
  // The copies are still blocked.
  await bench.churn("main", 2 * MIB);
  for (const { id, disk } of bench.cluster.members) {
    ok(bench.logBytes(id) <= 2 * MIB);
    deepStrictEqual(disk.list("db").filter((name) => !name.startsWith("main.")), ["catalog"]);
  }
  await bench.close();
});

Deno.test("a branch is rejected if a voter lacks disk space for it", async () => {
  const bench = await BranchCluster.start();
  const { disk } = bench.cluster.member(3);
  disk.capacityBytes = disk.usedBytes + ROW_COUNT * 2_048;
  bench.holdCopies(2);
  await rejects(bench.branch("main", "test"), {
    code: "disk_full",
    message: /node 3 does not have \d+ bytes of free disk space/,
  });
  bench.releaseCopies(2);
  disk.capacityBytes = Infinity;
  await bench.branch("main", "test");
  await bench.close();
});

Deno.test("a branch falls back to restore if a node is too old for its entry or it uses asOf", async () => {
  const bench = await BranchCluster.start(3, { retainMs: 60_000 });
  const pages = await bench.pages(1, "main");
  const asOf = { index: bench.store(1).publishedIndex };
  const { versions } = bench.cluster.node(1).member.group;
  versions.heard(3, 5);
  await bench.branch("main", "present", 2);
  versions.heard(3, 6);
  Reflect.deleteProperty(bench.cluster.node(1).member.handlers, "branch");
  await bench.branch("main", "older-leader", 2);
  await bench.insert("main", 1);
  await bench.branch("main", "past", 2, { asOf });
  await rejects(bench.branch("main", "past", 2, { asOf }), { message: /^Cannot branch main as past/ });
  strictEqual(bench.store(1).lastNewKindIndex, 0);
  for (const name of ["present", "older-leader", "past"]) await bench.mustHave(name, pages);
  await bench.close();
});

Deno.test("a branch inherits its source's modules and runs their timers", async () => {
  const bench = await BranchCluster.start(1);
  const { cluster } = bench;
  const module = deployment("shop", 'tidy: () => ask("DELETE FROM t")', [], { tidy: { every_ms: 5_000 } });
  const statements = [{ sql: "CALL modules.deploy(?)", parameters: [module] }];
  await cluster.finish(cluster.write(1, "", { statements }));
  await bench.branch("main", "test");
  await cluster.finish(cluster.node(1).dropDatabase("main", 1_000));
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t", { database: "test" }), [[ROW_COUNT]]);
  await cluster.advance(6_000, 100);
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t", { database: "test" }), [[0]]);
  await bench.close();
});

Deno.test("a branch is archived, and a leader can drop a branch that it has not copied", async () => {
  const archive = {
    store: new MemoryObjectStore(),
    everyMs: 1_000,
    keepMs: 86_400_000,
    requestsPerSecond: 100,
  };
  const bench = await BranchCluster.start(3, { archive });
  const { cluster } = bench;
  const pages = await bench.pages(1, "main");
  bench.holdCopies(3);
  for (const name of ["test", "dropped"]) await bench.branch("main", name);
  await cluster.finish(cluster.node(1).transferLeadership(3, 10_000));
  await cluster.advance(3_000, 50);
  await cluster.finish(cluster.node(3).dropDatabase("dropped", 1_000));
  bench.releaseCopies(3);
  await bench.write("main", "DELETE FROM t");
  await cluster.advance(20_000, 50);
  const asOf = { wallMs: cluster.network.clock.wallMs() - 1_000 };
  await cluster.finish(cluster.node(3).dropDatabase("test", 1_000));
  strictEqual((await bench.branch("test", "back", 3, { asOf })).shows.source, "archive");
  await bench.mustHave("back", pages);
  await bench.close();
});
