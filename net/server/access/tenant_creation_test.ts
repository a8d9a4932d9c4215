import { deepEqual, equal, rejects } from "node:assert/strict";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import { BranchCluster } from "../../../tests/support/branch_cluster.ts";
import { deployment } from "../../../tests/support/module_text.ts";
import { DROPPED, startTeams, TIMEOUT_MS } from "../../../tests/support/team_cluster.ts";
import { storeSettings } from "../../../tests/support/old_settings.ts";

Deno.test("the first authorized call creates a database exactly once", async () => {
  const { cluster, add, read, watch, tickets } = await startTeams();
  await rejects(cluster.finish(add(2, "a", "CALL other.add()")), { code: "forbidden" });
  await rejects(cluster.finish(watch(2, "a", "CALL other.team()")), { code: "forbidden" });
  await rejects(cluster.finish(add(2, "a", "CALL nonsense")));
  equal(cluster.store(1).findAtTip("team-a"), undefined);
  await cluster.finish(Promise.all([1, 2, 3, 2].map((via) => add(via, "a"))));
  equal(await tickets("a"), 4);
  deepEqual(await cluster.finish(read(3, "b")), [['"b"', null]]);
  await cluster.finish(watch(2, "c"));

  // The leader crashes before, and then just after, it makes the copy visible.
  for (const team of ["staged", "visible"]) {
    const leader = cluster.leaderId;
    const calls = Promise.all([1, 2, 3].filter((id) => id !== leader).map((via) => add(via, team)));
    const store = cluster.store(leader);
    await cluster.until(
      () =>
        (team === "staged"
          ? store.staged().find(({ name }) => name === "team-staged")
          : store.findAtTip(`team-${team}`)) !== undefined,
      1,
    );
    cluster.crash(leader);
    await cluster.finish(calls);
    equal(await tickets(team), 2);
    await cluster.restart(leader);
  }
  await cluster.close();
});

Deno.test("a claim selects no paused copy, even on a node that has not received it yet", async () => {
  const { cluster, add, read, watch, tickets } = await startTeams();
  await cluster.finish(add(1, "red"));
  cluster.network.partition([3], [1, 2]);
  await cluster.branch("team-red", "team-red-copy");
  const early = rejects(add(3, "red-copy"), /paused copy/);
  cluster.network.partition([3], [1, 2], false);
  await cluster.finish(early);
  for (const use of [add, read, watch]) {
    await rejects(cluster.finish<unknown>(use(2, "red-copy")), { code: "forbidden", message: /paused copy/ });
  }
  await cluster.finish(cluster.node(2).resume("team-red-copy", TIMEOUT_MS));
  await cluster.finish(add(1, "red-copy"));
  equal(await tickets("red-copy"), 2);
  await cluster.close();
});

Deno.test("a dropped or renamed database is recreated only by an administrator", async () => {
  const { cluster, add, read, watch, tickets, drop } = await startTeams();
  const admin = cluster.node(2);
  const backup = await cluster.finish(admin.backup(SETTINGS_DATABASE, TIMEOUT_MS));
  const settings = await cluster.finish(Array.fromAsync(backup.chunks, (chunk) => chunk.slice()));
  await cluster.finish(add(2, "automatic"));
  for (const name of ["team-manual", "team-renamed"]) await cluster.branch("main", name);
  const rollback = { target: { database: "team-renamed" }, keepAs: "old", timeoutMs: TIMEOUT_MS };
  await cluster.finish(admin.rollback("team-manual", rollback));
  for (const team of ["automatic", "manual"]) await drop(team);
  await cluster.finish(admin.restore(SETTINGS_DATABASE, ReadableStream.from(settings), TIMEOUT_MS));
  for (const id of [1, 2, 3]) cluster.crash(id);
  for (const id of [1, 2, 3]) await cluster.boot(id);
  await cluster.until(() => cluster.leader !== undefined);
  for (const team of ["automatic", "manual", "renamed"]) {
    for (const use of [add, watch, read]) await rejects(cluster.finish<unknown>(use(3, team)), DROPPED);
  }
  await cluster.branch("main", "team-manual", 2, { isTemplate: true });
  await cluster.finish(add(3, "manual"));
  equal(await tickets("manual"), 1);
  await cluster.close();
});

Deno.test("the limits on creation hold across nodes and leaders", async () => {
  const { cluster, add, drop } = await startTeams({ countMax: 3, perMinuteMax: 2 });
  const outcomes = await cluster.finish(Promise.allSettled([1, 2, 3].map((via) => add(via, `${via}`))));
  equal(outcomes.filter(({ status }) => status === "fulfilled").length, 2);
  cluster.crash(1);
  await cluster.until(() => cluster.leader !== undefined);
  await rejects(cluster.finish(add(2, "a")), { code: "rate_limited", message: /2 new databases per minute/ });
  await cluster.restart(1);
  await cluster.advance(60_000, 100);
  await cluster.finish(add(2, "a"));
  await rejects(cluster.finish(add(3, "b")), { code: "bad_request", message: /3 databases named team-\*/ });
  await drop("a");
  await cluster.finish(add(3, "b"));
  await cluster.close();
});

Deno.test("a database that is created on first use gets its template's mark for local timestamps", async () => {
  const { cluster, add } = await startTeams();
  await cluster.finish(storeSettings(cluster.node(1), "main", { release: "0.5-local" }));
  await cluster.finish(add(2, "a"));
  const marked = await cluster.rows(1, "SELECT database FROM compatibility_2", {
    database: SETTINGS_DATABASE,
  });
  deepEqual(marked, [["main"], ["team-a"]]);
  await cluster.close();
});

Deno.test("no database is created during an archive restore", async () => {
  const { cluster, add } = await startTeams();
  await cluster.execute("CREATE TABLE unfinished_restores AS SELECT 1", SETTINGS_DATABASE);
  await rejects(cluster.finish(add(2, "a")), { code: "timeout" });
  await cluster.execute("DROP TABLE unfinished_restores", SETTINGS_DATABASE);
  await cluster.finish(add(2, "a"));
  await cluster.close();
});

Deno.test("a drop on a full disk succeeds, and is recorded once there is space", async () => {
  const { cluster, add } = await startTeams({ size: 1 });
  await cluster.branch("main", "team-a");
  const { disk } = cluster.member(1);
  disk.capacityBytes = 3 * 1024 * 1024;
  await rejects(async () => {
    for (;;) await cluster.insert("team-a", 50);
  }, { code: "disk_full" });
  await cluster.finish(cluster.node(1).dropDatabase("team-a", TIMEOUT_MS));
  disk.capacityBytes = Infinity;
  await cluster.advance(5_000, 100);
  await cluster.restart(1);
  await rejects(cluster.finish(add(1, "a")), DROPPED);
  await cluster.close();
});

Deno.test("a listing after a deployment to the template includes every copy of the old module", async () => {
  const { cluster, add } = await startTeams();
  cluster.holdCopies(2, 3);
  const added = add(2, "a");
  await cluster.until(() => cluster.store(1).staged().length > 0);
  const statements = [{ sql: "CALL modules.deploy(?)", parameters: [deployment("desk", "add: () => 2")] }];
  const listed = cluster.write(3, "", { statements }).then(() => cluster.node(3).listDatabases());
  await cluster.advance(500);
  cluster.releaseCopies(2, 3);
  deepEqual((await cluster.finish(listed)).map(({ name }) => name), [SETTINGS_DATABASE, "main", "team-a"]);
  await cluster.finish(added);
  await cluster.close();
});

Deno.test("a cluster without procedures does not record drops", async () => {
  const cluster = await BranchCluster.start(1);
  const { index } = await cluster.execute("CREATE TABLE other (a)", SETTINGS_DATABASE);
  await cluster.finish(cluster.node(1).dropDatabase("main", TIMEOUT_MS));
  equal(cluster.node(1).changeIndex(SETTINGS_DATABASE), index);
  await cluster.close();
});
