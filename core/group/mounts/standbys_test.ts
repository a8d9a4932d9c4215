import { deepStrictEqual, equal, match, ok, rejects } from "node:assert/strict";
import { formatStatus } from "../../../net/cli/admin/run_status.ts";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import {
  CALL_MS,
  directoryRequest,
  mountDirectory,
  mountRequest,
} from "../../../tests/support/mounted_file.ts";
import { LIMITS } from "../../base/limits.ts";
import { Standbys } from "./standbys.ts";

Deno.test("Standbys lists a bounded number, until each has not polled for a lease", () => {
  const standbys = new Standbys();
  for (let at = 0; at < LIMITS.mountStandbysMax + 5; at++) standbys.add(`web${at}`, {}, 0);
  standbys.add("web1", { position: 3 }, 1);
  equal(standbys.list(LIMITS.mountLeaseMs).length, LIMITS.mountStandbysMax);
  standbys.add("new", {}, LIMITS.mountLeaseMs + 1);
  deepStrictEqual(standbys.list(LIMITS.mountLeaseMs + 1), [
    { holder: "new", waitedMs: 0 },
    { holder: "web1", waitedMs: 1, position: 3 },
  ]);
});

Deno.test("status and the metrics show the standbys, their reports and a reached quota", async () => {
  await ClientCluster.with(2, "CREATE TABLE t (x)", async (fixture) => {
    const { client, cluster } = fixture;
    const node = cluster.node(2);
    const { shop, files } = await mountDirectory(node);
    await node.acquireMount(mountRequest("old1", "main"), CALL_MS);
    await node.renewMount(shop.owner, CALL_MS, { position: 9, setAside: 1 });
    await shop.renew();
    const polls = [{ ...directoryRequest("web2"), position: 7, setAside: 0 }, mountRequest("old2", "main")];
    for (const poll of polls) await rejects(node.acquireMount(poll, CALL_MS), { code: "database_mounted" });
    await rejects(node.acquireMount(mountRequest("wrong", "shop"), CALL_MS), { code: "statement_refused" });
    await client.setQuota("files", { sizeBytes: 8_192 });
    await rejects(files.commit("CREATE TABLE u (x)"), { code: "database_full" });

    deepStrictEqual(await node.cluster().then(({ mounts }) => mounts?.[0]?.standbys), [
      { holder: "web2", waitedMs: 0, position: 7, setAside: 0 },
    ]);
    const status = formatStatus(await client.cluster(), [], undefined);
    const mounts = `
files is mounted by web1: files at version 9, 1 file in .walraft/set-aside
  standby: web2: files at version 7, 2 versions behind
  databases: files, shop
  Its size quota recently rejected a commit; see walraft quota
shop is mounted by web1: files at version 9, 1 file in .walraft/set-aside
main is mounted by old1
  standby: old2: current
`;
    ok(status.endsWith(mounts), status);
    const metrics = await (await fixture.fetch(1, "/metrics", { method: "GET", headers: {} })).text();
    match(metrics, /^walraft_mount_standby_seconds\{database="main",standby="old2"\} 0$/m);
    match(metrics, /^walraft_mount_files_position\{database="shop",role="standby",mount="web2"\} 7$/m);
    match(metrics, /^walraft_mount_set_aside_files\{database="shop",role="owner",mount="web1"\} 1$/m);
    match(metrics, /^walraft_mount_at_quota\{database="files"\} 1\n.*"main"\} 0$/m);
    ok(!metrics.includes('mount="old'));
  });
});
