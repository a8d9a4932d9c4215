import { deepStrictEqual, match, ok, rejects, strictEqual, throws } from "node:assert/strict";
import { setImmediate } from "node:timers";
import { troubleOf } from "../../../tests/support/cluster_trouble.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { metric, NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { NodeError } from "../../base/errors.ts";
import { crc32 } from "../../codec/crc32.ts";
import { Log } from "../../log/log.ts";
import { readNodeIdentity } from "../../log/node_identity.ts";
import { chainHash } from "../../log/record.ts";
import { decodeEntryBody } from "../../pages/entry_body.ts";
import { type Entry, EntryType } from "../../raft/message.ts";
import type { LogMark } from "../call_types.ts";
import type { GroupCalls } from "../group_calls.ts";
import { ForkJudge } from "./fork_judge.ts";
import { FORK_REPORT_PATH, readForkReport } from "./fork_report.ts";

const mark = (term: number, hash: number, committed = true): LogMark => ({ term, hash, committed });

/**
 * Simulates node 1 in a three-node cluster. Its log has term 2 and hash 7 at every index. `responses` holds
 * the other nodes' marks.
 */
class Bench {
  readonly disk = new SimDisk({ seed: 1 });
  readonly clock = new ManualClock();
  readonly fatal: string[] = [];
  readonly reported: [number, number][] = [];
  /** The nodes that were notified that this node is stopping. */
  readonly left: number[] = [];
  readonly verdicts: unknown[] = [];
  isStopped = false;
  asked = 0;
  lastIndex = 10;
  responses: Record<number, LogMark | null> = {};
  readonly judge = new ForkJudge({
    disk: this.disk,
    clock: this.clock,
    events: { event: (_name, { verdict }) => void this.verdicts.push(verdict) },
    nodeId: 1,
    raft: {
      membership: {
        voters: [1, 2, 3],
        votersOutgoing: [],
        learners: [],
        standBys: [],
        spares: [],
        members: [1, 2, 3].map((id) => ({ id, raftAddress: `r${id}`, httpAddress: `h${id}` })),
        nextNodeId: 4,
      },
    },
    log: {
      lastIndex: () => this.lastIndex,
      termAt: (index) => index > this.lastIndex ? undefined : 2,
      hashAt: (index) => index > this.lastIndex ? undefined : 7,
    },
    driver: { stop: () => Promise.resolve(void (this.isStopped = true)) },
    store: { publishedIndex: 10 },
    calls: {
      to: (member: number, method: string, { index, isOwn }: { index: number; isOwn?: boolean }) => {
        if (method === "log_mark") this.asked++;
        else if (isOwn) this.left.push(member);
        else this.reported.push([member, index]);
        const response = method === "log_mark" ? this.responses[member] : undefined;
        if (response === undefined) {
          return Promise.reject(new NodeError("no_leader", "There is no connection"));
        }
        return Promise.resolve(response);
      },
    } as unknown as GroupCalls,
    onFatal: (error) => void this.fatal.push(error.message),
  });

  async meet(reason: Parameters<ForkJudge["suspect"]>[0]["reason"] = "hash_differs"): Promise<void> {
    this.judge.suspect({ index: 5, reason, leader: 2 });
    await settled();
  }
}

function settled(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}

Deno.test("ForkJudge writes a report and stops a node that the majority contradicts (promise 4)", async () => {
  const bench = new Bench();
  bench.responses = { 2: mark(2, 8), 3: mark(2, 8) };
  await bench.meet();
  strictEqual(bench.fatal.length, 1);
  match(bench.fatal[0]!, /minority.*entry 5/);
  const report = readForkReport(bench.disk);
  deepStrictEqual(report?.theirs, { 2: mark(2, 8), 3: mark(2, 8) });
  deepStrictEqual([report?.index, report?.nodeId, report?.ours], [5, 1, mark(2, 7)]);
  deepStrictEqual([bench.reported, bench.left], [[], [2, 3]], "the leader is not at fault");
});

Deno.test("ForkJudge stops the node even if the disk is too full for the report", async () => {
  const bench = new Bench();
  bench.disk.capacityBytes = 0;
  bench.responses = { 2: mark(2, 8), 3: mark(2, 8) };
  await bench.meet();
  match(bench.fatal[0]!, /minority.*could not be written/);
  bench.disk.crash();
  throws(() => readForkReport(bench.disk), /empty or corrupt/, "the node must not start again");
});

Deno.test("ForkJudge reports the fork to the leader if this node is in the majority", async () => {
  const bench = new Bench();
  bench.responses = { 2: mark(2, 8), 3: mark(2, 7) };
  await bench.meet();
  deepStrictEqual([bench.verdicts, bench.reported, bench.fatal], [["majority"], [[2, 5]], []]);
  strictEqual(bench.disk.exists(FORK_REPORT_PATH), false);
});

Deno.test("ForkJudge stays undecided with too few responses and polls again after a delay", async () => {
  const bench = new Bench();
  bench.responses = { 2: mark(2, 8) };
  await bench.meet();
  await bench.meet();
  deepStrictEqual([bench.verdicts, bench.fatal, bench.asked], [["undecided"], [], 2]);
  deepStrictEqual(bench.reported, [[2, 5]], "the leader may reach more nodes");
  bench.responses[3] = mark(2, 8);
  bench.clock.advance(1_000);
  await bench.meet();
  deepStrictEqual([bench.verdicts, bench.fatal.length], [["undecided", "minority"], 1]);
});

Deno.test("ForkJudge runs only one poll at a time", async () => {
  const bench = new Bench();
  bench.responses = { 2: mark(2, 7), 3: mark(2, 7) };
  bench.judge.suspectedBy(3, 5);
  bench.judge.suspectedBy(2, 5);
  await bench.meet();
  deepStrictEqual([bench.verdicts, bench.reported], [["majority"], []]);
});

Deno.test("ForkJudge blames the sender of an entry that breaks the sender's own hash chain", async () => {
  const bench = new Bench();
  bench.responses = { 2: mark(2, 8), 3: mark(2, 8) };
  await bench.meet("chain_broken");
  deepStrictEqual([bench.reported, bench.fatal, bench.asked], [[[2, 5]], [], 0]);
});

Deno.test("ForkJudge immediately stops a node whose disk lost acknowledged entries", async () => {
  const bench = new Bench();
  bench.judge.suspect({ index: 5, reason: "acknowledged_entries_missing", leader: 2 });
  ok(bench.isStopped && bench.disk.exists(FORK_REPORT_PATH));
  await settled();
  match(bench.fatal[0]!, /Entry 5.*acknowledged.*empty data directory/);
});

Deno.test("ForkJudge compares the log found at startup with the leader's log once", async () => {
  const bench = new Bench();
  const tick = async () => {
    bench.clock.advance(1_000);
    bench.judge.tick(2);
    await settled();
  };
  bench.judge.tick(0);
  strictEqual(bench.asked, 0, "there is no leader");
  await tick();
  bench.responses = { 2: null };
  await tick();
  bench.responses = { 2: mark(1, 3, false) };
  await tick();
  strictEqual(bench.asked, 3, "it retries after no response, a missing entry and an uncommitted entry");
  bench.responses = { 2: mark(2, 7) };
  await tick();
  await tick();
  deepStrictEqual([bench.asked, bench.verdicts], [4, []]);
});

Deno.test("ForkJudge polls all nodes if the startup comparison finds a difference", async () => {
  const bench = new Bench();
  bench.responses = { 2: mark(2, 8), 3: mark(2, 8) };
  bench.judge.tick(2);
  await settled();
  match(bench.fatal[0]!, /minority.*entry 10/);
});

Deno.test("ForkJudge skips the startup comparison if the log changed or this node is the leader", async () => {
  for (const change of [(bench: Bench) => bench.lastIndex++, (bench: Bench) => bench.lastIndex--]) {
    const bench = new Bench();
    change(bench);
    bench.judge.tick(2);
    await settled();
    strictEqual(bench.asked, 0);
  }
  const leading = new Bench();
  leading.judge.tick(1);
  leading.judge.tick(2);
  await settled();
  strictEqual(leading.asked, 0);
});

/** Rewrites the log of a stopped node so that only a comparison with other logs can detect the change. */
async function rewriteLog(disk: SimDisk, change: (entries: Entry[]) => Entry[]): Promise<void> {
  const { clusterId } = readNodeIdentity(disk) ?? { clusterId: "" };
  const { log, recovery } = await Log.open(disk, { clusterId });
  const entries = change(log.entries(1, log.lastIndex(), Infinity));
  await log.close();
  for (const name of disk.list("raft/log")) disk.remove(`raft/log/${name}`);
  let hash = 0;
  const chained = entries.map((entry) => {
    hash = chainHash(hash, entry.term, entry.index, entry.type, entry.data);
    return { ...entry, hash };
  });
  const { log: rewritten } = await Log.open(disk, { clusterId });
  rewritten.append(chained, Math.min(recovery.commitIndex, entries.length));
  await rewritten.sync();
  await rewritten.close();
}

/** Replaces one row's text with other text of the same length in every page, and fixes the page checksums. */
function falsify(entries: Entry[]): Entry[] {
  let count = 0;
  const falsified = entries.map((entry) => {
    const data = entry.data.slice();
    const body = entry.type === EntryType.data ? decodeEntryBody(data) : undefined;
    if (body?.kind !== "pages") return entry;
    for (const [i, offset] of body.offsets.entries()) {
      const page = data.subarray(offset, offset + body.pageSize);
      const found = new TextDecoder("latin1").decode(page).indexOf("sound 5");
      if (found < 0) continue;
      page.set(new TextEncoder().encode("false 5"), found);
      new DataView(data.buffer).setUint32(40 + 16 * i + 8, crc32(page), true);
      count++;
    }
    return { ...entry, data };
  });
  ok(count > 0, "nothing to falsify");
  return falsified;
}

async function writtenCluster(): Promise<NodeCluster> {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  for (let i = 0; i < 10; i++) await cluster.finish(cluster.write(1, `INSERT INTO t VALUES ('sound ${i}')`));
  await cluster.advance(500);
  return cluster;
}

const SIXTH = "SELECT a FROM t WHERE rowid = 6";

/**
 * Asserts that the corrupt node stopped with a report and that the other nodes keep their data and accept
 * writes.
 */
async function expectOthersContinue(cluster: NodeCluster, wrong: number): Promise<void> {
  const { fatal, disk } = cluster.member(wrong);
  match(fatal[0]!.message, /This node is in the minority/);
  const report = readForkReport(disk);
  strictEqual(report?.nodeId, wrong);
  cluster.crash(wrong);
  const others = [1, 2, 3].filter((id) => id !== wrong);
  for (const id of others) {
    deepStrictEqual([await cluster.rows(id, SIXTH), cluster.member(id).fatal], [[["sound 5"]], []]);
  }
  await cluster.finish(cluster.write(others[0]!, "INSERT INTO t VALUES ('after')"));
  deepStrictEqual(await cluster.rows(others[1]!, "SELECT count(*) FROM t WHERE a = 'after'"), [[1]]);
  await rejects(
    cluster.boot(wrong),
    new RegExp(`Cannot start: .*entry ${report.index} .*fork\\.json.*empty directory`),
  );
}

Deno.test("a follower with a diverged log stops with a report and does not restart (promise 4)", async () => {
  const cluster = await writtenCluster();
  cluster.crash(3);
  const { disk, fatal } = cluster.member(3);
  await rewriteLog(disk, falsify);
  await cluster.boot(3);
  deepStrictEqual(
    await cluster.rows(3, SIXTH, { level: "stale" }),
    [["false 5"]],
    "the log looks valid in isolation",
  );
  await cluster.until(() => fatal.length > 0);
  await expectOthersContinue(cluster, 3);
  deepStrictEqual(await troubleOf(cluster, 1, [3]), [
    "trouble: node 3 (127.0.0.1:8003) stopped because its Raft log lost acknowledged entries or conflicts with the " +
    "majority's; keep its data directory for analysis, and restart it with an empty one and --join",
  ]);

  disk.remove(FORK_REPORT_PATH);
  await cluster.boot(3);
  await cluster.until(() => fatal.length > 1);
  match(fatal[1]!.message, /This node is in the minority/);
});

Deno.test("a leader with a diverged log stops as soon as a majority contradicts it (promise 4)", async () => {
  const cluster = await writtenCluster();
  for (const id of [1, 2, 3]) cluster.crash(id);
  await rewriteLog(cluster.member(1).disk, falsify);
  await cluster.boot(1);
  // Let node 1's election timeout expire first.
  await cluster.advance(450);
  await cluster.boot(2);
  await cluster.until(() => cluster.leader !== undefined);
  strictEqual(cluster.leader?.id, 1);
  await cluster.advance(5_000);
  const verdicts = cluster.events.filter(({ name }) => name === "fork_judged");
  ok(verdicts.length > 2 && verdicts.every(({ facts }) => facts.verdict === "undecided"));
  deepStrictEqual([cluster.member(1).fatal, cluster.member(2).fatal], [[], []], "one against one");
  const publishedBefore = metric(cluster.node(2), "commit_index");

  await cluster.boot(3);
  await cluster.until(() => cluster.member(1).fatal.length > 0);
  strictEqual(
    metric(cluster.node(2), "commit_index"),
    publishedBefore,
    "nothing was committed in the meantime",
  );
  await expectOthersContinue(cluster, 1);
});

Deno.test("a node whose log lost acknowledged entries exits and does not restart (promise 1)", async () => {
  const cluster = await writtenCluster();
  cluster.crash(3);
  const { disk, fatal } = cluster.member(3);
  await rewriteLog(disk, (entries) => entries.slice(0, -2));
  await cluster.boot(3);
  await cluster.until(() => fatal.length > 0);
  match(fatal[0]!.message, /which this node acknowledged, is not in its log/);
  await rejects(cluster.restart(3), /Cannot start: .*the disk lost it.*empty data directory/);
  ok(!cluster.events.some(({ name }) => name === "fork_judged"));
});

Deno.test("a node whose committed entries the others have lost stops before a linearizable read", async () => {
  const cluster = await writtenCluster();
  const images = [1, 2].map((id) => cluster.member(id).disk.clone(1));
  for (let i = 0; i < 10; i++) await cluster.execute("INSERT INTO t VALUES ('lost')");
  await cluster.advance(500);
  for (const id of [1, 2, 3]) cluster.crash(id);
  for (const [at, disk] of images.entries()) {
    await cluster.boot(Object.assign(cluster.members[at]!, { disk }).id);
  }
  await cluster.finish(cluster.write(1, "INSERT INTO t VALUES ('new')"));
  await cluster.boot(3);
  await rejects(cluster.rows(3, "SELECT count(*) FROM t"));
  match(cluster.member(3).fatal[0]!.message, /is missing from the leader's log/);
  deepStrictEqual(await cluster.rows(2, "SELECT count(*) FROM t"), [[11]]);
  cluster.crash(3);
  await rejects(cluster.boot(3), /Cannot start: .*older disk snapshots/);
});
