import assert from "node:assert/strict";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { upload } from "./upload.ts";

Deno.test("the demo's upload survives an election", () =>
  ClientCluster.with(3, "CREATE TABLE t AS SELECT 7 AS n", async ({ client, cluster, db }) => {
    const file = await new Response(db.backup()).bytes();
    let attempts = 0;
    const { leaderId } = cluster;
    const open = (): ReadableStream<Uint8Array> => {
      // The leader accepts the first upload, but cannot commit it.
      if (++attempts === 1) cluster.network.partition([leaderId], [1, 2, 3].filter((id) => id !== leaderId));
      return ReadableStream.from([file]);
    };
    const copy = client.database("copy");
    await upload(copy, open);
    assert.ok(attempts > 1);
    assert.deepEqual((await copy.query("SELECT n FROM t")).rows, [{ n: 7 }]);
  }));
