import { deepStrictEqual, ok, strictEqual, throws } from "node:assert/strict";
import { NodeCluster } from "../support/node_cluster.ts";

Deno.test("watch() reports every kind of change to a database, and nothing else", async () => {
  const cluster = await NodeCluster.start(2, { retainMs: 60_000 });
  const [leader, follower] = [cluster.node(1), cluster.node(2)];
  const names = new Set<string>();
  let mainIndex = 0;
  const stopMain = follower.watch("main", (_, index) => mainIndex = index);
  follower.watch((name) => name.startsWith("m"), (name) => names.add(name));
  const expect = async <T extends { index: number }>(change: Promise<T>, ...expected: string[]) => {
    const response = await cluster.finish(change);
    await cluster.advance(200);
    deepStrictEqual([...names].sort(), expected);
    strictEqual(mainIndex >= response.index, expected.includes("main"));
    names.clear();
    return response;
  };
  await expect(leader.createDatabase("main", true, 10_000), "main");
  const { index } = await expect(cluster.write(1, "CREATE TABLE t (a)"), "main");
  await expect(cluster.write(1, "CREATE TABLE t (a)", { database: "other" }));
  await expect(cluster.write(1, "INSERT INTO t VALUES (1)"), "main");
  await expect(leader.branch("main", { name: "my-branch", timeoutMs: 10_000 }), "my-branch");
  const rollback = { target: { index }, keepAs: "main-kept", timeoutMs: 10_000 };
  await expect(leader.rollback("main", rollback), "main", "main-kept");
  const undo = { target: { database: "main-kept" }, keepAs: "mistake", timeoutMs: 10_000 };
  await expect(leader.rollback("main", undo), "main", "main-kept", "mistake");
  const { chunks } = await cluster.finish(leader.backup("other", 10_000));
  await expect(leader.restore("main", chunks, 10_000), "main");
  await expect(leader.dropDatabase("main", 10_000), "main");
  stopMain();
  const before = mainIndex;
  await cluster.execute("CREATE TABLE t (a)");
  await cluster.until(() => names.has("main"));
  strictEqual(mainIndex, before);
  await cluster.close();
});

Deno.test("watch() reports the databases that a snapshot changes, creates and drops", async () => {
  const cluster = await NodeCluster.start(3, { logBytesMax: 1024 * 1024 });
  for (const name of ["main", "old"]) await cluster.execute("CREATE TABLE t (a)", name);
  await cluster.rows(3, "SELECT 1");
  const names = new Set<string>();
  cluster.node(3).watch(() => true, (name) => names.add(name));
  cluster.network.partition([3], [1, 2]);
  await cluster.finish(cluster.node(1).dropDatabase("old", 10_000));
  await cluster.execute("CREATE TABLE t (a)", "new");
  for (let i = 0; i < 20; i++) {
    await cluster.execute("INSERT INTO t VALUES (zeroblob(200000))");
    await cluster.advance(500, 50);
  }
  cluster.network.partition([3], [1, 2], false);
  await cluster.until(() => cluster.events.some(({ name }) => name === "snapshot_installed"));
  await cluster.advance(5);
  for (const name of ["main", "new", "old"]) ok(names.has(name), name);
  await cluster.close();
});

Deno.test("a watch ends when its node becomes a spare or stops", async () => {
  const cluster = await NodeCluster.start(2);
  const ends: string[] = [];
  for (const id of [1, 2]) cluster.node(id).watch("main", () => {}, ({ code }) => ends.push(code));
  await cluster.finish(cluster.node(1).changeMember(2, { role: "spare" }, 10_000));
  await cluster.until(() => ends.length > 0);
  throws(() => cluster.node(2).watch("main", () => {}), { code: "not_leader" });
  await cluster.close();
  deepStrictEqual(ends, ["not_leader", "stopping"]);
});
