/**
 * Tests the core against the Raft paper (Ongaro and Ousterhout, "In Search of an Understandable Consensus
 * Algorithm", extended version, 2014) and the relevant parts of Ongaro's thesis (2014). Each test name cites
 * a section.
 */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { encodeMembership } from "../../core/raft/membership.ts";
import { EntryType, type Message } from "../../core/raft/message.ts";
import { appendFrom, RaftFixture } from "../support/raft_fixture.ts";
import { logOf, membershipOf, type MemoryLog, nextEntry } from "../support/raft_node.ts";

const THREE = membershipOf([1, 2, 3]);
const FIVE = membershipOf([1, 2, 3, 4, 5]);

const heartbeat = (from: number, term: number, commitIndex = 0): Message => ({
  kind: "heartbeat",
  from,
  to: 1,
  term,
  commitIndex,
  readRound: 0,
  leaseMs: 0,
});

const bytes = (text: string) => new TextEncoder().encode(text);
const termsOf = (log: MemoryLog) => log.list.map(({ term }) => term);

/**
 * Returns a follower in term 5, and its leader's log. `ours` lists the terms of the follower's entries, and
 * `theirs` lists the terms of the leader's entries. Neither list includes the first entry.
 */
function followerAndLeader(ours: readonly number[], theirs: readonly number[]) {
  const bench = new RaftFixture({ terms: ours, term: 5 });
  return { bench, leaderLog: logOf(THREE, theirs) };
}

Deno.test("5.1: a server with a stale term adopts the higher term and becomes a follower", () => {
  for (const role of ["candidate", "leader"] as const) {
    const bench = new RaftFixture();
    if (role === "leader") bench.lead();
    else bench.raft.campaign();
    bench.receive(heartbeat(3, 9));
    deepStrictEqual([bench.status.role, bench.status.term, bench.status.leader], ["follower", 9, 3]);
  }
});

Deno.test("5.1: a request with a stale term changes nothing", () => {
  const { bench, leaderLog } = followerAndLeader([1], [1, 1]);
  bench.receive(appendFrom(leaderLog, 2, 1, 3, 2));
  deepStrictEqual([bench.raft.lastIndex, bench.status.leader, bench.status.term], [2, 0, 5]);
});

Deno.test("5.2: a follower campaigns after an election timeout, which heartbeats reset", () => {
  const bench = new RaftFixture();
  bench.receive(heartbeat(2, 1));
  for (let round = 0; round < 5; round++) {
    bench.tick(4);
    bench.receive(heartbeat(2, 1));
  }
  strictEqual(bench.status.role, "follower");
  bench.tick(5);
  strictEqual(bench.status.role, "pre_candidate");
});

Deno.test("5.2: a candidate votes for itself, requests votes, and wins with a majority", () => {
  const bench = new RaftFixture({ membership: FIVE });
  bench.lead();
  deepStrictEqual(
    [bench.status.role, bench.status.term, bench.node.durableHardState],
    ["leader", 2, { term: 2, vote: 1 }],
  );
});

Deno.test("5.2: a candidate without a majority retries in a new term", () => {
  const bench = new RaftFixture({ membership: FIVE });
  const grant = (from: number, term: number, preVote: boolean) =>
    bench.receive({ kind: "vote_reply", from, to: 1, term, preVote, granted: true });
  bench.raft.campaign();
  bench.node.run();
  grant(2, 2, true);
  grant(3, 2, true);
  bench.sync();
  grant(2, 2, false);
  strictEqual(bench.status.role, "candidate");
  bench.tick(5);
  grant(2, 3, true);
  grant(4, 3, true);
  bench.sync();
  deepStrictEqual([bench.status.role, bench.status.term], ["candidate", 3]);
  // Votes from the previous term do not count.
  grant(5, 2, false);
  grant(4, 2, false);
  strictEqual(bench.status.role, "candidate");
});

Deno.test("5.2: a candidate follows a leader of its own term", () => {
  const bench = new RaftFixture();
  bench.raft.campaign();
  bench.node.run();
  for (const from of [2, 3]) {
    bench.receive({ kind: "vote_reply", from, to: 1, term: 2, preVote: true, granted: true });
  }
  strictEqual(bench.status.role, "candidate");
  bench.receive(heartbeat(3, 2));
  deepStrictEqual([bench.status.role, bench.status.leader], ["follower", 3]);
});

Deno.test("5.2: a new leader sends heartbeats immediately and then at every interval", () => {
  const bench = new RaftFixture();
  bench.lead();
  deepStrictEqual(bench.sent("heartbeat").map(({ to }) => to), [2, 3]);
  bench.tick();
  deepStrictEqual(bench.sent("heartbeat").map(({ to }) => to), [2, 3]);
});

Deno.test("5.3: an append is accepted only if the preceding entry matches (figure 2, AppendEntries 2)", () => {
  const { bench, leaderLog } = followerAndLeader([1, 1, 2], [1, 1, 3, 3]);
  bench.receive(appendFrom(leaderLog, 2, 1, 5, 4));
  bench.sync();
  const [rejected] = bench.sent("append_reply");
  deepStrictEqual([rejected?.rejected, rejected?.index, termsOf(bench.node.log)], [true, 4, [1, 1, 1, 2]]);
  bench.receive(appendFrom(leaderLog, 2, 1, 5, 3));
  bench.sync();
  const [accepted] = bench.sent("append_reply");
  deepStrictEqual(
    [accepted?.rejected, accepted?.index, termsOf(bench.node.log)],
    [false, 5, [1, 1, 1, 3, 3]],
  );
});

Deno.test("5.3: only a conflicting entry truncates the log (figure 2, AppendEntries 3 and 4)", () => {
  const { bench, leaderLog } = followerAndLeader([1, 1, 1], [1, 1, 1]);
  const late = appendFrom(leaderLog, 2, 1, 5, 1, leaderLog.entries(2, 2, 99));
  bench.receive(late);
  bench.sync();
  deepStrictEqual([bench.raft.lastIndex, bench.sent("append_reply").at(-1)?.index], [4, 2]);
  bench.receive(appendFrom(leaderLog, 2, 1, 5, 2, []));
  strictEqual(bench.raft.lastIndex, 4);
});

Deno.test("5.3: a follower commits only entries known to match the leader's (figure 2, 5)", () => {
  const { bench, leaderLog } = followerAndLeader([1, 1, 1, 2, 2], [1, 1, 1, 3, 3]);
  // The follower's entries 5 and 6 are from another leader. The message proves only that the logs match up to
  // index 4.
  bench.receive(appendFrom(leaderLog, 2, 1, 5, 3, leaderLog.entries(4, 4, 99), 6));
  strictEqual(bench.raft.commitIndex, 4);
});

Deno.test("5.3: a leader never changes its own log, and repairs a follower's from the last match", () => {
  const bench = new RaftFixture({ terms: [1, 4, 4] });
  bench.lead();
  bench.forget();
  bench.receive({
    kind: "append_reply",
    from: 2,
    to: 1,
    term: 5,
    index: 4,
    rejected: true,
    hintIndex: 4,
    hintTerm: 3,
  });
  const [append] = bench.sent("append");
  deepStrictEqual([append?.previousIndex, append?.previousTerm], [2, 1]);
  deepStrictEqual(append?.entries.map(({ term }) => term), [4, 4, 5]);
  deepStrictEqual(termsOf(bench.node.log), [1, 1, 4, 4, 5]);
});

Deno.test("5.3: an entry commits when it is durable on a majority, counting the leader only after its sync (promise 5)", () => {
  const bench = new RaftFixture({ membership: FIVE });
  bench.lead();
  bench.raft.propose(bytes("a"));
  bench.node.run();
  for (const from of [2, 3]) bench.acknowledge(from, 3);
  strictEqual(bench.raft.commitIndex, 2);
  bench.sync();
  strictEqual(bench.raft.commitIndex, 3);
});

Deno.test("5.3: a committed entry is published only when it is locally durable (promise 1)", () => {
  const bench = new RaftFixture();
  bench.lead();
  bench.raft.propose(bytes("a"));
  bench.node.run();
  for (const from of [2, 3]) bench.acknowledge(from, 3);
  deepStrictEqual([bench.raft.commitIndex, bench.outputs.at(-1)?.commitIndex], [3, 2]);
  bench.sync();
  strictEqual(bench.outputs.at(-1)?.commitIndex, 3);
});

Deno.test("5.3: acknowledgments are sent in order, after the entries are durable (promise 1)", () => {
  const { bench, leaderLog } = followerAndLeader([], [1, 1]);
  bench.receive(appendFrom(leaderLog, 2, 1, 5, 1, leaderLog.entries(2, 2, 99)));
  bench.receive(appendFrom(leaderLog, 2, 1, 5, 2, leaderLog.entries(3, 3, 99)));
  deepStrictEqual(bench.sent("append_reply"), []);
  bench.sync(1);
  deepStrictEqual(bench.sent("append_reply").map(({ index }) => index), [2]);
  bench.sync();
  deepStrictEqual(bench.sent("append_reply").map(({ index }) => index), [3]);
});

Deno.test("5.4.2, figure 8: entries of earlier terms are not committed by counting copies (promise 5)", () => {
  const bench = new RaftFixture({ terms: [1, 2, 2], membership: FIVE });
  bench.lead();
  for (const from of [2, 3, 4]) bench.acknowledge(from, 4);
  strictEqual(bench.raft.commitIndex, 1);
  bench.acknowledge(2, 5);
  strictEqual(bench.raft.commitIndex, 1);
  bench.acknowledge(3, 5);
  strictEqual(bench.raft.commitIndex, 5);
});

Deno.test("5.5: duplicate requests are idempotent", () => {
  const { bench, leaderLog } = followerAndLeader([], [1, 2]);
  const append = appendFrom(leaderLog, 2, 1, 5, 1);
  for (let i = 0; i < 2; i++) {
    bench.receive(append);
    bench.sync();
  }
  deepStrictEqual(bench.sent("append_reply").map(({ index }) => index), [3, 3]);
  deepStrictEqual(termsOf(bench.node.log), [1, 1, 2]);
});

Deno.test("5.5: stale responses do not undo progress", () => {
  const bench = new RaftFixture();
  bench.lead();
  bench.raft.propose(bytes("a"));
  bench.sync();
  bench.acknowledge(2, 3);
  bench.acknowledge(2, 2);
  strictEqual(bench.status.progress.find(({ id }) => id === 2)?.match, 3);
  strictEqual(bench.raft.commitIndex, 3);
});

Deno.test("6: a membership takes effect as soon as it is appended", () => {
  const bench = new RaftFixture();
  bench.lead();
  bench.acknowledge(2, 2);
  const proposed = bench.raft.proposeMembership({ kind: "remove", id: 3 });
  strictEqual(proposed.rejected, undefined);
  deepStrictEqual(bench.raft.membership.voters, [1, 2]);
});

Deno.test("6: truncating a membership entry restores the previous membership", () => {
  const { bench } = followerAndLeader([], []);
  const joined = membershipOf([1, 2, 3, 4]);
  const log = logOf(THREE, []);
  const entry = nextEntry(log, 2, "");
  const data = encodeMembership(joined, THREE);
  const type = EntryType.membership;
  const { chainHash } = bench.node.options;
  const change = { ...entry, type, data, hash: chainHash(log.hashAt(1)!, 2, 2, type, data) };
  bench.receive(appendFrom(log, 2, 1, 5, 1, [change]));
  deepStrictEqual(bench.raft.membership.voters, [1, 2, 3, 4]);
  const other = logOf(THREE, [6]);
  bench.receive(appendFrom(other, 3, 1, 6, 1));
  deepStrictEqual(bench.raft.membership.voters, [1, 2, 3]);
  strictEqual(bench.outputs.at(-1)?.membership?.voters.length, 3);
});

Deno.test("6: a joint configuration needs both majorities and ends automatically", () => {
  const bench = new RaftFixture({ membership: membershipOf([1, 2, 3], [4, 5]) });
  bench.lead();
  bench.acknowledge(2, 2);
  bench.raft.proposeMembership([
    { kind: "promote", id: 4 },
    { kind: "promote", id: 5 },
    { kind: "remove", id: 2 },
    { kind: "remove", id: 3 },
  ]);
  bench.sync();
  bench.acknowledge(4, 3);
  bench.acknowledge(5, 3);
  deepStrictEqual([bench.raft.commitIndex, bench.raft.membership.votersOutgoing], [2, [1, 2, 3]]);
  bench.acknowledge(3, 3);
  deepStrictEqual([bench.raft.commitIndex, bench.raft.membership.votersOutgoing], [3, []]);
});

Deno.test("6 and Ongaro 2015: membership changes happen one at a time, after a commit in the current term", () => {
  const bench = new RaftFixture();
  bench.lead();
  const change = { kind: "remove", id: 3 } as const;
  strictEqual(bench.raft.proposeMembership(change).rejected, "term_not_committed");
  bench.acknowledge(2, 2);
  strictEqual(bench.raft.proposeMembership(change).rejected, undefined);
  strictEqual(bench.raft.proposeMembership({ kind: "remove", id: 2 }).rejected, "change_pending");
});

Deno.test("7: a snapshot replaces a log that ends before it or conflicts with it", () => {
  const { bench } = followerAndLeader([1, 1], []);
  const snapshot = { index: 9, term: 4, hash: 77, membership: encodeMembership(membershipOf([1, 2])) };
  bench.receive({ kind: "snapshot", from: 2, to: 1, term: 5, snapshot });
  deepStrictEqual(bench.outputs.at(-1)?.snapshot, snapshot);
  bench.node.install(snapshot);
  bench.sync();
  deepStrictEqual([bench.raft.lastIndex, bench.raft.lastTerm, bench.raft.commitIndex], [9, 4, 9]);
  deepStrictEqual(bench.raft.membership.voters, [1, 2]);
  strictEqual(bench.sent("append_reply").at(-1)?.index, 9);
});

Deno.test("7: entries after a matching snapshot are kept", () => {
  const { bench } = followerAndLeader([1, 2, 2], []);
  const { log } = bench.node;
  const snapshot = { index: 3, term: 2, hash: log.hashAt(3)!, membership: encodeMembership(THREE) };
  bench.receive({ kind: "snapshot", from: 2, to: 1, term: 5, snapshot });
  bench.sync();
  deepStrictEqual([bench.raft.lastIndex, bench.raft.commitIndex], [4, 3]);
  strictEqual(bench.outputs.some((output) => output.snapshot !== undefined), false);
  strictEqual(bench.sent("append_reply").at(-1)?.index, 3);
});

Deno.test("7: a stale snapshot changes neither the log nor the term", () => {
  const { bench } = followerAndLeader([1, 1], []);
  bench.receive(heartbeat(2, 5, 3));
  const snapshot = { index: 2, term: 1, hash: 0, membership: encodeMembership(THREE) };
  bench.receive({ kind: "snapshot", from: 2, to: 1, term: 5, snapshot });
  deepStrictEqual([bench.raft.commitIndex, bench.raft.lastIndex, bench.status.term], [3, 3, 5]);
  strictEqual(bench.sent("append_reply").at(-1)?.index, 3);
});

Deno.test("7: a leader can append after its compaction point, and sends a snapshot for anything earlier", () => {
  const leader = new RaftFixture({ terms: [1, 1, 1], commitIndex: 4 });
  leader.node.compact(leader.node.baseAt(3, encodeMembership));
  leader.lead();
  const reject = (from: number, hintIndex: number) =>
    leader.receive({
      kind: "append_reply",
      from,
      to: 1,
      term: 2,
      index: 4,
      rejected: true,
      hintIndex,
      hintTerm: 1,
    });
  leader.forget();
  reject(2, 3);
  deepStrictEqual(leader.sent("append").map(({ previousIndex }) => previousIndex), [3]);
  reject(3, 2);
  deepStrictEqual(leader.sent("append"), []);
  deepStrictEqual(leader.sent("snapshot").map(({ to, snapshot }) => [to, snapshot.index]), [[3, 4]]);
});

Deno.test("8: a read waits for an entry of the term and for a majority (thesis, 6.4; promise 5)", () => {
  const bench = new RaftFixture();
  bench.lead();
  bench.raft.readIndex(1);
  bench.sync();
  deepStrictEqual(bench.reads, []);
  bench.acknowledge(2, 2);
  bench.heartbeatReply(2, 1);
  deepStrictEqual(bench.reads, [{ context: 1, index: 2, rejected: false }]);
});

Deno.test("Figure 2: term and vote are durable before a vote is sent, and survive a crash (promise 1)", () => {
  const bench = new RaftFixture();
  bench.receive({
    kind: "vote",
    from: 2,
    to: 1,
    term: 7,
    preVote: false,
    lastIndex: 1,
    lastTerm: 1,
    transfer: false,
  });
  deepStrictEqual([bench.sent("vote_reply"), bench.node.durableHardState], [[], { term: 1, vote: 0 }]);
  bench.sync();
  strictEqual(bench.sent("vote_reply").length, 1);
  bench.node.crash({ hardStates: 0, appends: 0, entries: 0 });
  bench.node.restart();
  deepStrictEqual([bench.status.term, bench.node.durableHardState.vote], [7, 2]);
});

Deno.test("Figure 2: a node adopts the term of entries that became durable before its hard state", () => {
  const bench = new RaftFixture({ terms: [4], term: 2, vote: 3 });
  strictEqual(bench.status.term, 4);
  bench.sync();
  deepStrictEqual(bench.node.durableHardState, { term: 4, vote: 0 });
});

Deno.test("Figure 3, log matching: a log that differs at an equal index and term is a fork (promise 4)", () => {
  const { bench, leaderLog } = followerAndLeader([1, 1], [1, 1, 2]);
  bench.node.log.list[2] = { ...bench.node.log.list[2]!, hash: 5 };
  bench.receive(appendFrom(leaderLog, 2, 1, 5, 3));
  deepStrictEqual([bench.fork?.reason, bench.fork?.index, bench.fork?.ourHash], ["hash_differs", 3, 5]);
  bench.sync();
  deepStrictEqual([bench.sent("append_reply"), bench.raft.lastIndex], [[], 3]);
});

Deno.test("Figure 3, log matching: an entry whose hash does not match its data is rejected (promise 4)", () => {
  const { bench, leaderLog } = followerAndLeader([1], [1, 2]);
  const [entry] = leaderLog.entries(3, 3, 99);
  bench.receive(appendFrom(leaderLog, 2, 1, 5, 2, [{ ...entry!, data: bytes("changed") }]));
  deepStrictEqual([bench.fork?.reason, bench.raft.lastIndex], ["chain_broken", 2]);
});

Deno.test("Figure 3, state machine safety: a committed entry is never replaced (promise 4)", () => {
  const { bench, leaderLog } = followerAndLeader([1, 1], [2, 2]);
  bench.receive(heartbeat(2, 5, 3));
  bench.receive(appendFrom(leaderLog, 2, 1, 5, 1));
  deepStrictEqual([bench.fork?.reason, bench.fork?.index], ["committed_entry_differs", 2]);
  deepStrictEqual(termsOf(bench.node.log), [1, 1, 1]);
});

Deno.test("Figure 3: losing acknowledged entries is reported as a fork (promise 4)", () => {
  const bench = new RaftFixture();
  bench.receive(heartbeat(2, 5, 4));
  deepStrictEqual([bench.fork?.reason, bench.fork?.index], ["acknowledged_entries_missing", 4]);
  strictEqual(bench.raft.commitIndex, 1);
});

Deno.test("Thesis, 10.2.1: a heartbeat's commit index never exceeds the follower's match index", () => {
  const bench = new RaftFixture();
  bench.lead();
  bench.raft.propose(bytes("a"));
  bench.sync();
  bench.acknowledge(2, 3);
  bench.forget();
  bench.tick();
  deepStrictEqual(bench.sent("heartbeat").map(({ to, commitIndex }) => [to, commitIndex]), [[2, 3], [3, 0]]);
});

Deno.test("Thesis, 10.2.1: proposals are rejected above the limit on uncommitted bytes", () => {
  const bench = new RaftFixture({ uncommittedBytesMax: 10 });
  bench.lead();
  const indexOf = (...texts: string[]) => {
    const proposed = bench.raft.propose(...texts.map(bytes));
    return "rejected" in proposed ? proposed.rejected : proposed.index;
  };
  deepStrictEqual([indexOf("123456"), indexOf("123456")], [3, "uncommitted_full"]);
  // The entries of one proposal are accepted or rejected together.
  deepStrictEqual([indexOf("12", "345"), indexOf("12", "34")], ["uncommitted_full", 5]);
  strictEqual(bench.raft.uncommittedBytes, 10);
  bench.sync();
  bench.acknowledge(2, 5);
  deepStrictEqual([bench.raft.uncommittedBytes, indexOf("12345678901")], [0, 6]);
});

Deno.test("A failed snapshot is announced again only after the follower responds", () => {
  const bench = new RaftFixture({ terms: [1, 1, 1], commitIndex: 4 });
  bench.node.compact(bench.node.baseAt(4, encodeMembership));
  bench.lead();
  bench.receive({
    kind: "append_reply",
    from: 2,
    to: 1,
    term: 2,
    index: 4,
    rejected: true,
    hintIndex: 1,
    hintTerm: 1,
  });
  strictEqual(bench.sent("snapshot").length, 1);
  bench.raft.snapshotReported(2, false);
  bench.node.run();
  bench.tick();
  strictEqual(bench.sent("snapshot").length, 0);
  bench.heartbeatReply(2);
  strictEqual(bench.sent("snapshot").length, 1);
});
