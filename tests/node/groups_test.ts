/**
 * Runs a node with two groups. Production nodes have only one, so this checks that groups do not depend on
 * any singleton.
 */
import { deepStrictEqual, notDeepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { MemoryNetwork } from "../support/memory_transport.ts";
import { type Member, NodeCluster } from "../support/node_cluster.ts";
import { membershipOf } from "../support/raft_node.ts";
import { SimDisk } from "../support/sim_disk.ts";
import { Group } from "../../core/group/group.ts";
import { beginGroup, openGroupFiles } from "../../core/group/group_files.ts";
import type { Database } from "../../core/pages/database.ts";
import { encodeMembership } from "../../core/raft/membership.ts";

const FORMAT = { format: "json", rowShape: "arrays", timeoutMs: 10_000 } as const;
const CLUSTER = { clusterId: "0123456789abcdef0123456789abcdef" };

/** Adds a single-member group with its own files and network. It shares everything else with the first group. */
async function addGroup({ node: { member }, groupDisks }: Member, groupId: number): Promise<Group> {
  const shared = member.group.options;
  const disk = groupDisks.get(groupId) ?? new SimDisk({ seed: groupId });
  if (!groupDisks.has(groupId)) {
    await beginGroup({ ...shared, ...CLUSTER, disk }, encodeMembership(membershipOf([1])));
  }
  groupDisks.set(groupId, disk);
  const rebuild = () => Promise.reject(new Error("The log is corrupt"));
  const files = await openGroupFiles({
    ...shared,
    ...CLUSTER,
    groupId,
    disk,
    heartbeatMs: shared.tickMs,
    rebuild,
  });
  const transport = new MemoryNetwork().join(1, member);
  const group = new Group({ ...shared, ...files, disk, transport, onMembers: () => {}, onLeader: () => {} });
  member.groups.set(groupId, group);
  group.start();
  return group;
}

function write({ writes, options: { clock } }: Group, sql: string): Promise<unknown> {
  const statements = [{ sql, parameters: [] }];
  const request = { database: "main", kind: "execute", statements, ...FORMAT } as const;
  return writes.write(request, clock.nowMs() + FORMAT.timeoutMs, false);
}

async function names({ reads }: Group, where = "true"): Promise<unknown> {
  const sql = `SELECT name FROM t WHERE ${where}`;
  const request = { database: "main", sql, parameters: [], level: "linearizable", ...FORMAT } as const;
  const { fields } = await reads.query(request);
  return JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`).rows.flat();
}

function database({ options: { store } }: Group): Database {
  return store.find("main") as Database;
}

Deno.test("a node with two groups writes and reads in both, each with its own log and files", async () => {
  const cluster = await NodeCluster.start(1);
  const machine = cluster.member(1);
  const groups = [machine.node.member.group, await cluster.finish(addGroup(machine, 1))];
  const both = <T>(action: (group: Group, at: number) => Promise<T>): Promise<T[]> =>
    cluster.finish(Promise.all(groups.map(action)));
  await cluster.until(() => groups.every(({ driver }) => driver.role === "leader"));
  await both((group) => write(group, "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT)"));
  for (let round = 0; round < 20; round++) {
    await both((group, at) => write(group, `INSERT INTO t (name) VALUES ('${"ab"[at]}${round}')`));
  }
  const expected = ["a", "b"].map((letter) => Array.from({ length: 20 }, (_, round) => `${letter}${round}`));
  deepStrictEqual(await both((group) => names(group)), expected);
  const [one, other] = groups.map(database);
  strictEqual(one?.id, other?.id, "the databases have the same id and differ only in their group");

  // Inline queries run on the main thread, which must also find the right group's files.
  const { pool } = machine.node.member;
  for (const [at, group] of groups.entries()) {
    const { inlineReadCount } = pool;
    for (let round = 0; pool.inlineReadCount < inlineReadCount + 3; round++) {
      ok(round < 100, "the main thread runs the query");
      deepStrictEqual(await cluster.finish(names(group, "id = 20")), [`${"ab"[at]}19`]);
      await cluster.advance(200);
    }
  }

  // Executors copy pages from each group's log into that group's file.
  deepStrictEqual(await both((group) => group.storage.checkpoints.now(database(group))), [true, true]);
  const files = [machine.disk, machine.groupDisks.get(1)!].map((disk) => disk.contentOf("db/main.db"));
  notDeepStrictEqual(files[0], files[1]);
  deepStrictEqual(await both((group) => names(group)), expected);
  await cluster.close();

  await cluster.boot(1);
  const again = await cluster.finish(addGroup(machine, 1));
  await cluster.until(() => again.driver.role === "leader");
  deepStrictEqual(await cluster.finish(names(again)), expected[1], "the group resumes from its files");
  await cluster.close();
});
