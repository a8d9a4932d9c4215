import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { appendFrom, RaftFixture } from "../../tests/support/raft_fixture.ts";
import { logOf, membershipOf } from "../../tests/support/raft_node.ts";
import { encodeMembership } from "./membership.ts";

const MEMBERSHIP = membershipOf([1, 2, 3]);
const FROM_LEADER = { from: 2, to: 1, term: 5 } as const;

/** Checks that the follower reported a fork at index 3, and neither committed nor acknowledged anything. */
function assertForked(follower: RaftFixture): void {
  follower.sync();
  deepStrictEqual([follower.fork?.reason, follower.fork?.index], ["hash_differs", 3]);
  deepStrictEqual([follower.raft.commitIndex, follower.sent("append_reply")], [1, []]);
}

Deno.test("onAppend() reports a fork if an entry that the log already has differs in its hash (promise 4)", () => {
  const follower = new RaftFixture({ terms: [1, 1] });
  const leaderLog = logOf(MEMBERSHIP, [1, 1]);
  const entries = leaderLog.list.slice(2).map((entry) => ({ ...entry, hash: entry.hash + 1 }));
  follower.receive(appendFrom(leaderLog, 2, 1, 5, 2, entries, 3));
  assertForked(follower);
});

Deno.test("onSnapshot() reports a fork if the log differs in its hash at the snapshot's index (promise 4)", () => {
  const follower = new RaftFixture({ terms: [1, 1] });
  const hash = follower.node.log.hashAt(3)! + 1;
  const snapshot = { index: 3, term: 1, hash, membership: encodeMembership(MEMBERSHIP) };
  follower.receive({ kind: "snapshot", ...FROM_LEADER, snapshot });
  assertForked(follower);
});

Deno.test("onAppend() neither stores nor acknowledges entries while a snapshot is about to replace the log (promise 1)", () => {
  const follower = new RaftFixture({ terms: [1, 1] });
  const leaderLog = logOf(MEMBERSHIP, [1, 1, 5, 5]);
  const snapshot = {
    index: 4,
    term: 5,
    hash: leaderLog.hashAt(4)!,
    membership: encodeMembership(MEMBERSHIP),
  };
  follower.receive({ kind: "snapshot", ...FROM_LEADER, snapshot });
  const append = (): unknown[] => {
    follower.receive(appendFrom(leaderLog, 2, 1, 5, 3));
    follower.sync();
    return [follower.raft.lastIndex, follower.sent("append_reply").map(({ index }) => index)];
  };
  deepStrictEqual(append(), [3, []]);
  follower.raft.snapshotFailed();
  deepStrictEqual(append(), [5, [5]]);
});

Deno.test("onReadIndexReply() commits the read index only if the local entry is from the leader's term", () => {
  for (const [term, commitIndex] of [[5, 3], [4, 1]] as const) {
    const follower = new RaftFixture({ terms: [1, term], term: 5 });
    follower.receive({ kind: "heartbeat", ...FROM_LEADER, commitIndex: 1, readRound: 0, leaseMs: 0 });
    follower.raft.readIndex(7);
    follower.sync();
    follower.receive({ kind: "read_index_reply", ...FROM_LEADER, context: 7, index: 3, rejected: false });
    strictEqual(follower.raft.commitIndex, commitIndex, `an entry from term ${term}`);
  }
});

Deno.test("a read index commits entries that arrive after it, but only those that match the leader's log", () => {
  const log = logOf(membershipOf([1, 2, 3]), [1, 5, 5, 5]);
  const follower = new RaftFixture({ terms: [1, 4], term: 5 });
  const append = (previousIndex: number, count: number): number => {
    const entries = log.list.slice(previousIndex, previousIndex + count);
    follower.receive(appendFrom(log, FROM_LEADER.from, 1, 5, previousIndex, entries, 1));
    return follower.raft.commitIndex;
  };
  strictEqual(append(1, 0), 1);
  follower.raft.readIndex(7);
  follower.sync();
  follower.receive({ kind: "read_index_reply", ...FROM_LEADER, context: 7, index: 4, rejected: false });
  strictEqual(append(2, 0), 2);
  strictEqual(append(2, 1), 3);
  strictEqual(append(3, 2), 4);
});
