import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { NodeCluster } from "../../tests/support/node_cluster.ts";
import { LIMITS } from "../base/limits.ts";
import { inRange, type NameRange } from "../base/names/name_range.ts";

Deno.test("the database list honors the requested range as databases are created and dropped, including on a spare", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.add(2, { role: "spare" });
  await cluster.until(() => cluster.node(2).member.group.known.isSpare);
  const node = cluster.node(1);
  const names = new Set<string>();
  const compare = async (): Promise<void> => {
    const all = [...names].sort().map((name) => ({ name }));
    const ranges: NameRange[] = [
      {},
      { limit: 2 },
      { prefix: "b" },
      { prefix: "b", after: "b" },
      { prefix: "x" },
    ];
    for (const after of ["a", "b-0", "b-1", "c"]) ranges.push({ after, limit: 2 }, { after, prefix: "b-" });
    for (const range of ranges) {
      for (const { node } of cluster.members) {
        const found = await cluster.finish(node.listDatabases("linearizable", range));
        deepStrictEqual(found.map(({ name }) => ({ name })), inRange(all, range), JSON.stringify(range));
      }
    }
  };
  for (const round of [["c", "b-2", "b", "a"], ["b-1", "B", "c", "d"], ["b", "c", "a"]]) {
    for (const name of round) {
      if (names.delete(name)) await cluster.finish(node.dropDatabase(name, 10_000));
      else await cluster.finish(node.createDatabase(name, true, 10_000)).then(() => names.add(name));
    }
    await compare();
  }
  await cluster.close();
});

Deno.test("listing a page visits only that page's databases, and a long list yields between chunks", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const names = Array.from({ length: LIMITS.databasesListedPerTurn + 5 }, (_, i) => `tenant-${i}`).sort();
  await cluster.finish(Promise.all(names.map((name) => node.createDatabase(name, true, 10_000))));
  const { store } = node.member.group.options;
  const find = store.find.bind(store);
  let looks = 0;
  store.find = (name) => (name.startsWith("tenant") && looks++, find(name));
  await node.listDatabases("stale", { after: "tenant-5", limit: 3 });
  await node.listDatabases("stale", { prefix: "tenant-77" });
  strictEqual(looks, 3 + 11);
  looks = 0;
  const all = node.listDatabases("stale");
  await new Promise((resolve) => setTimeout(resolve, 0));
  strictEqual(looks, LIMITS.databasesListedPerTurn);
  deepStrictEqual((await cluster.finish(all)).map(({ name }) => name), names);
  await cluster.close();
});
