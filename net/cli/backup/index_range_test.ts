import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { savedOrigin } from "./backup_origin.ts";
import { leaveUsedIndexes } from "./index_range.ts";

Deno.test("leaveUsedIndexes() keeps the history of other databases, and warns instead", async () => {
  const cluster = await NodeCluster.start(1, { retainMs: 3_600_000 });
  const { client, db } = new ClientCluster(cluster);
  const { index } = await cluster.finish(db.execute("CREATE TABLE t (a)"));
  await cluster.finish(db.execute("INSERT INTO t VALUES (1)"));
  // The simulated clock is in the past, so this history counts as long.
  for (const origin of [undefined, "another"]) {
    const context = { ...capturedContext(), client };
    await cluster.finish(leaveUsedIndexes({ names: ["shop"], replace: true, origin }, context));
    match(context.output.err, /keeps its log indexes, because it has other databases, such as main/);
    deepStrictEqual((await cluster.finish(db.query("SELECT * FROM t", [], { asOf: index }))).rows, []);
  }
  await cluster.finish(client.createDatabase("empty"));
  const context = { ...capturedContext(), client };
  await cluster.finish(leaveUsedIndexes({ names: ["main"], replace: true, origin: "another" }, context));
  strictEqual(context.output.err, "");
  ok((await cluster.finish(db.query("SELECT 1"))).index > 2 ** 40);
  await cluster.close();
});

Deno.test("leaveUsedIndexes() keeps the history of replaced databases if the files may be the cluster's own", async () => {
  const cluster = await NodeCluster.start(1, { retainMs: 3_600_000 });
  const { client, db } = new ClientCluster(cluster);
  const { index } = await cluster.finish(db.execute("CREATE TABLE t (a)"));
  await cluster.finish(db.execute("INSERT INTO t VALUES (1)"));
  const context = { ...capturedContext(), client };
  await cluster.finish(leaveUsedIndexes({ names: ["main"], replace: true, origin: undefined }, context));
  deepStrictEqual((await cluster.finish(db.query("SELECT * FROM t", [], { asOf: index }))).rows, []);
  match(context.output.err, /keeps its log indexes, because main has more than an hour of history/);
  await cluster.close();
});

Deno.test("leaveUsedIndexes() keeps the unread changes of a consumer, however short the history is", async () => {
  const cluster = await NodeCluster.start(1);
  const { client, db } = new ClientCluster(cluster);
  const { index } = await cluster.finish(db.execute("CREATE TABLE t (a)"));
  await cluster.finish(db.consumers.create("search"));
  await cluster.finish(db.execute("INSERT INTO t VALUES (1)"));
  const databases = await cluster.finish(client.databases());
  const { now } = Date;
  Date.now = () => databases.find(({ name }) => name === "main")!.historyTime!.getTime();
  const context = { ...capturedContext(), client };
  await cluster.finish(leaveUsedIndexes({ names: ["shop"], replace: false, origin: "another" }, context))
    .finally(() => Date.now = now);
  deepStrictEqual((await cluster.finish(db.query("SELECT * FROM t", [], { asOf: index }))).rows, []);
  match(context.output.err, /keeps its log indexes, because it has other databases, such as main/);
  await cluster.close();
});

Deno.test("version 1 of a backup's origin file stays readable", async () => {
  const directory = await Deno.makeTempDir();
  try {
    strictEqual(await savedOrigin(directory), undefined);
    await Deno.writeTextFile(`${directory}/_walraft.origin`, '{"version":1,"clusterId":"ab"}\n');
    strictEqual((await savedOrigin(directory))?.clusterId, "ab");
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});
