import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeCluster } from "../../tests/support/node_cluster.ts";
import { openAccess } from "../../tests/support/open_access.ts";
import { connect } from "../client/client.ts";
import { createApp } from "../server/http/app.ts";
import { fetchFrom } from "./app_fetch.ts";

Deno.test("fetchFrom() lets a client upload and download files", async () => {
  const cluster = await NodeCluster.start(1);
  const { clock } = cluster.network;
  const app = createApp({ clock, version: "test", access: openAccess(cluster.node(1), clock) });
  const client = connect("http://localhost", { discover: false, fetch: fetchFrom(app) });
  const main = client.database("main");
  const copy = client.database("copy");
  await cluster.finish(main.batch(["CREATE TABLE t (a)", "INSERT INTO t VALUES ('å')"]));
  await cluster.finish(copy.restore(main.backup()));
  deepStrictEqual((await cluster.finish(copy.query("SELECT a FROM t"))).rows, [{ a: "å" }]);
  await cluster.close();
});

Deno.test("fetchFrom() rejects immediately on abort and passes the abort to the handler", async () => {
  const controller = new AbortController();
  let heard = false;
  const fetch = fetchFrom(({ signal }) => {
    signal.addEventListener("abort", () => (heard = true));
    return new Promise(() => {});
  });
  const response = fetch("http://localhost/", { signal: controller.signal });
  controller.abort(new Error("enough"));
  await rejects(response, /enough/);
  strictEqual(heard, true);
});
