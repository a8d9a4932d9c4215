import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { FleetClusters } from "../../../tests/support/fleet_clusters.ts";

Deno.test("a write, branch, rollback or upload that fails claims no name", async () => {
  await using fleet = await FleetClusters.start({ a: 1, b: 1 });
  const a = fleet.service("a");
  const claims = (): string[] => [...fleet.store.objects.keys()].filter((name) => name.startsWith("claims/"));
  await rejects(fleet.execute("a", "shop", "INSERT INTO item VALUES (1)"), { message: /no such table/ });
  const timeoutMs = 10_000;
  await rejects(fleet.finish(a.branch("missing", { name: "shop", timeoutMs })), {
    code: "database_not_found",
  });
  const rollback = a.rollback("missing", { target: { database: "other" }, keepAs: "shop", timeoutMs });
  await rejects(fleet.finish(rollback), { code: "database_not_found" });
  const { index } = await fleet.execute("a", "original", "CREATE TABLE item AS SELECT zeroblob(9000)");
  const { chunks } = await fleet.finish(a.backup("original", timeoutMs));
  const [file] = await fleet.finish(Array.fromAsync(chunks));
  await rejects(fleet.finish(a.restore("shop", ReadableStream.from([file!.slice(0, 8_192)]), timeoutMs)));
  deepStrictEqual(claims(), ["claims/original"]);
  const { store } = fleet.cluster("a").node(1).member.group.options;
  await fleet.until(() => store.publishedIndex > index && store.staged().length === 0);

  // The name is free in the other cluster, and an upload that began earlier cannot take it.
  const resumed = Promise.withResolvers<void>();
  const upload = a.restore(
    "shop",
    (async function* () {
      yield file!.slice(0, 4_096);
      await resumed.promise;
      yield file!.slice(4_096);
    })(),
    timeoutMs,
  );
  await fleet.advance(200);
  await fleet.execute("b", "shop", "CREATE TABLE item (name)");
  resumed.resolve();
  await rejects(fleet.finish(upload), { code: "database_moved" });
  strictEqual(store.find("shop"), undefined);
});

Deno.test("concurrent first writes keep their order", async () => {
  await using fleet = await FleetClusters.start({ a: 1 });
  const writes = ["CREATE TABLE t (a)", "INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)"].map((sql) =>
    fleet.cluster("a").node(1).write({
      database: "shop",
      kind: "execute",
      statements: [{ sql, parameters: [] }],
      timeoutMs: 10_000,
      format: "json",
      rowShape: "arrays",
    })
  );
  await fleet.finish(Promise.all(writes));
  deepStrictEqual(await fleet.rows("a", "shop", "SELECT a FROM t"), [[1], [2]]);
});
