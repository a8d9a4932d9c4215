import assert from "node:assert/strict";
import { inRange, type NameRange } from "../../../core/base/names/name_range.ts";
import { undoneName } from "../../../core/base/names/undone_name.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { grantedRanges } from "./granted_ranges.ts";
import { type Grant, may } from "../../common/principal.ts";

const grantsOf = (patterns: readonly string[]): Grant[] =>
  patterns.map((database) => ({ database, right: "read" }));

Deno.test("grantedRanges() scans one database for an exact name and one page for a prefix", () => {
  assert.deepEqual(grantedRanges(grantsOf(["shop", "s-*", "blog"]), { prefix: "s", limit: 10 }), [
    { prefix: "shop", after: undefined, limit: 1 },
    { prefix: "s-", after: undefined, limit: 11 },
  ]);
});

Deno.test("a token's database pages are full and contain only its own databases", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const all = ["A", SETTINGS_DATABASE, "a", "a-1", "a-2", "a-2x", "ab", "b-x", "c"].map((name) => ({ name }));
  for (const { name } of all) await cluster.finish(node.createDatabase(name, true, 10_000));
  const access = openAccess(node, cluster.network.clock, "first");
  const ranges: NameRange[] = [
    {},
    { limit: 2 },
    { after: "a", limit: 2 },
    { prefix: "a-", limit: 1 },
    { prefix: "b" },
  ];
  for (const patterns of [[], ["*"], ["a"], ["a-"], ["c", "a-*", "a-2", "a"], ["*x"], ["a*2", "a*"]]) {
    const principal = { id: undefined, role: "client", grants: grantsOf(patterns) } as const;
    const own = all.filter(({ name }) => may(principal, "read", name));
    for (const range of ranges) {
      const found = await cluster.finish(access.nodeFor(principal).listDatabases("stale", range));
      assert.deepEqual(
        found.map(({ name }) => ({ name })),
        inRange(own, range),
        JSON.stringify([patterns, range]),
      );
    }
  }
  await cluster.close();
});

Deno.test("grantedRanges() narrows each scan to the requested range, and keeps the larger of two limits", () => {
  const range = { prefix: "ab", after: "abc", limit: 3 };
  assert.deepEqual(grantedRanges(grantsOf(["b*", "abb", "c"]), range), [{
    prefix: "abb",
    after: "abc",
    limit: 1,
  }]);
  assert.deepEqual(grantedRanges(grantsOf(["a*", "ab"]), range), [{ ...range, limit: 4 }]);
  assert.deepEqual(grantedRanges(grantsOf(["a*x", "a*"]), range), [{ ...range, limit: undefined }]);
});

Deno.test("a token's database pages are full although its pattern matches copies that it may not read", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  for (const name of ["a-1", ...[1, 2, 3].map((count) => undoneName("a", 0, count)), "a-x", "a-y"]) {
    await cluster.finish(node.createDatabase(name, true, 10_000));
  }
  const client = openAccess(node, cluster.network.clock, "first")
    .nodeFor({ id: undefined, role: "client", grants: grantsOf(["a-*"]) });
  const page = await cluster.finish(client.listDatabases("linearizable", { limit: 2 }));
  assert.deepEqual(page.map(({ name }) => name), ["a-1", "a-x"]);
  await cluster.close();
});
