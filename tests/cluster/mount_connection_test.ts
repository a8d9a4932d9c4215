import { deepStrictEqual, ok, rejects } from "node:assert/strict";
import type { NodeError } from "../../core/base/errors.ts";
import { connectMounts } from "../../net/mount/connection/mount_connection.ts";
import { MountedFile } from "../support/mounted_file.ts";
import { eventually, ProcessCluster } from "./process_cluster.ts";

const TOKEN = "a-token-for-the-mount-test";

Deno.test("a mount that knows one node keeps its lease and its commits when that node is killed", async () => {
  await using cluster = await ProcessCluster.start(3, ["--token", TOKEN]);
  const leader = await cluster.leader();
  const mounts = connectMounts({ urls: [leader.url], token: TOKEN });
  const anonymous = connectMounts({ urls: [leader.url] });
  try {
    await rejects(MountedFile.open(anonymous), { code: "unauthorized" });
    const file = await MountedFile.open(mounts);
    await file.commit("PRAGMA page_size = 512; CREATE TABLE t (x); INSERT INTO t VALUES (randomblob(3e6))");
    await file.renew();
    await leader.kill();
    const errors: NodeError[] = [];
    await eventually(
      "the lease is renewed",
      () => file.renew().then(() => true, (error) => errors.push(error) < 0),
    );
    ok(errors.every(({ retry }) => retry !== "never"), String(errors));
    await file.assertStored();
    await file.commit("INSERT INTO t VALUES (1)");
    deepStrictEqual((await cluster.running[0]!.query("SELECT length(x) FROM t")).body.rows, [[3e6], [1]]);
  } finally {
    mounts.close();
    anonymous.close();
  }
});
