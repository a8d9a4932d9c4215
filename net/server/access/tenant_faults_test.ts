import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import type { BranchCluster } from "../../../tests/support/branch_cluster.ts";
import { DROPPED, startTeams, TIMEOUT_MS } from "../../../tests/support/team_cluster.ts";

const MIB = 1024 * 1024;
const NODES = [1, 2, 3];

/** Removes the leader from the cluster, and returns a function that brings it back. */
type Fault = (cluster: BranchCluster, leader: number, others: number[]) => () => unknown;

const FAULTS: Readonly<Record<string, Fault>> = {
  crash(cluster, leader) {
    cluster.crash(leader);
    return () => cluster.boot(leader);
  },
  // The old leader keeps appending entries, which it must truncate later.
  partition({ network }, leader, others) {
    network.partition([leader], others);
    return () => network.partition([leader], others, false);
  },
};

/**
 * Runs `work` through both followers, and causes the fault once the leader has appended `entries` entries.
 * @returns the number of runs that succeeded, and whether all of them ended before the fault
 */
async function interrupt(
  cluster: BranchCluster,
  fault: Fault,
  entries: number,
  work: (via: number) => Promise<unknown>,
): Promise<{ succeeded: number; isLate: boolean }> {
  const leader = cluster.leaderId;
  const others = NODES.filter((id) => id !== leader);
  // Without latency, the whole operation could finish within one clock step.
  for (const id of others) cluster.network.link(leader, id).delayMs = 2;
  const { log } = cluster.node(leader).member.group.options;
  const index = log.lastIndex() + entries;
  let isDone = false;
  const outcomes = Promise.allSettled(others.map(work)).finally(() => isDone = true);
  await cluster.until(() => isDone || log.lastIndex() >= index, 1);
  const isLate = isDone;
  ok(!isLate || entries > 2, "the operation ended too early to be interrupted");
  const heal = fault(cluster, leader, others);
  await cluster.until(() => others.some((id) => cluster.node(id).member.group.driver.role === "leader"));
  await heal();
  await cluster.advance(500);
  const succeeded = (await cluster.finish(outcomes)).filter(({ status }) => status === "fulfilled").length;
  return { succeeded, isLate };
}

for (const [name, fault] of Object.entries(FAULTS)) {
  Deno.test(`a ${name} at any log entry of a creation leaves one database with every acknowledged write`, async () => {
    const { cluster, add, tickets } = await startTeams();
    for (let entries = 0;; entries++) {
      const team = `${entries}`;
      const { succeeded, isLate } = await interrupt(cluster, fault, entries, (via) => add(via, team));
      await cluster.finish(Promise.all(NODES.map((via) => add(via, team))));
      const interrupted = await tickets(team) - NODES.length;
      ok(interrupted >= succeeded && interrupted <= 2, `${interrupted} rows after ${entries} entries`);
      if (isLate) break;
    }
    await cluster.close();
  });

  Deno.test(`a ${name} at any log entry of a drop leaves the database intact or permanently dropped`, async () => {
    const { cluster, add, tickets } = await startTeams();
    for (let entries = 0;; entries++) {
      const [team, database] = [`${entries}`, `team-${entries}`];
      // Unlike a creation on first use, a branch does not record the name.
      await cluster.branch("main", database);
      await cluster.finish(cluster.node(1).resume(database, TIMEOUT_MS));
      await cluster.finish(add(1, team));
      const drop = (via: number) => cluster.node(via).dropDatabase(database, TIMEOUT_MS);
      const { succeeded, isLate } = await interrupt(cluster, fault, entries, drop);
      if (cluster.store(cluster.leaderId).findAtTip(database) === undefined) {
        for (const via of NODES) await rejects(cluster.finish(add(via, team)), DROPPED);
      } else deepEqual([succeeded, await tickets(team)], [0, 1]);
      if (isLate) break;
    }
    await cluster.close();
  });
}

Deno.test("a leader that learned of a drop from a snapshot does not recreate the database", async () => {
  const { cluster, add, drop, tickets } = await startTeams({}, { logBytesMax: 2 * MIB });
  await cluster.branch("main", "team-gone");
  cluster.crash(3);
  await drop("gone");
  await cluster.finish(add(2, "kept"));
  await cluster.churn("main", 3 * MIB);
  await cluster.boot(3);
  await cluster.until(() => cluster.events.some(({ name }) => name === "snapshot_installed"));
  await cluster.catchUp(3);
  await cluster.finish(cluster.node(1).transferLeadership(3, TIMEOUT_MS));
  await rejects(cluster.finish(add(2, "gone")), DROPPED);
  await cluster.finish(add(2, "kept"));
  deepEqual([cluster.leaderId, await tickets("kept")], [3, 2]);
  await cluster.close();
});

Deno.test("claim values that differ in case select separate databases on a case-insensitive disk", async () => {
  const { cluster, add, drop, tickets } = await startTeams({}, { foldsCase: true });
  for (const team of ["red", "Red", "Red"]) await cluster.finish(add(2, team));
  equal(await tickets("red"), 1);
  await drop("red");
  await cluster.restart(1);
  await rejects(cluster.finish(add(1, "red")), DROPPED);
  equal(await tickets("Red"), 2);
  await cluster.close();
});
