import assert from "node:assert/strict";
import { decode } from "@msgpack/msgpack";
import { NodeCluster } from "../../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../../tests/support/open_access.ts";
import { Diff } from "../../api/response_schemas.ts";
import { fetchFrom } from "../../../embedded/app_fetch.ts";
import { createApp } from "../app.ts";

Deno.test("a diff matches its schema in JSON, msgpack and NDJSON, and a disconnect releases its views", async () => {
  const cluster = await NodeCluster.start(1);
  const { clock } = cluster.network;
  await cluster.finish(cluster.write(1, "CREATE TABLE t AS SELECT 1.0 AS a UNION ALL SELECT 'b'"));
  await cluster.finish(cluster.node(1).createDatabase("empty", true, 10_000));
  const fetch = fetchFrom(createApp({ clock, version: "test", access: openAccess(cluster.node(1), clock) }));
  const post = (route: string, accept = "application/json") =>
    cluster.finish(fetch(`http://127.0.0.1/v1/databases/main/${route}`, {
      method: "POST",
      headers: { "content-type": "application/json", accept },
      body: '{"from":"empty"}',
    }));
  const json = Diff.parse(await (await post("diff")).json());
  assert.deepEqual(json.tables[0]?.rows.map(({ after }) => after), [[1, { real: 1 }], [2, "b"]]);
  assert.deepEqual(decode(await (await post("diff", "application/msgpack")).bytes()), json);
  const text = await cluster.finish((await post("diff-all")).text());
  assert.deepEqual(text.trimEnd().split("\n").map((line) => JSON.parse(line)), [
    { ...json, tables: [{ ...json.tables[0], rows: [] }] },
    { table: "t", rows: json.tables[0]?.rows },
  ]);
  await cluster.finish((await post("diff-all")).body!.cancel());
  assert.equal(cluster.node(1).member.group.reads.find("main").viewCount, 0);
  await cluster.close();
});
