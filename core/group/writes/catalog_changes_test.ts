import { deepStrictEqual, ok } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { NodeError } from "../../base/errors.ts";
import { isUploadClosed } from "./catalog_changes.ts";

Deno.test("a closed upload is detected without its message", async () => {
  const cluster = await NodeCluster.start(1);
  const deadlineMs = cluster.network.clock.nowMs() + 1_000;
  const aborted = cluster.node(1).member.group.writes.catalog.abortImport(999, deadlineMs);
  const error = await cluster.finish(aborted.catch((thrown) => thrown));
  ok(isUploadClosed(new NodeError(error.code, "Reworded", error.details)));
  await cluster.close();
});

Deno.test("a new leader drops an upload that its predecessor left unfinished", async () => {
  const cluster = await NodeCluster.start(1);
  const { catalog } = cluster.node(1).member.group.writes;
  const id = await cluster.finish(catalog.beginImport("shop", 4_096, cluster.network.clock.nowMs() + 1_000));
  const staged = () => cluster.node(1).member.group.options.store.staged().map((database) => database.id);
  deepStrictEqual(staged(), [id]);
  cluster.crash(1);
  await cluster.boot(1);
  await cluster.until(() => cluster.node(1).isReady());
  deepStrictEqual(staged(), []);
  await cluster.close();
});
