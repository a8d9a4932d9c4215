import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { type BenchStart, RaftFixture } from "../../tests/support/raft_fixture.ts";
import { membershipOf } from "../../tests/support/raft_node.ts";
import type { VoteMessage } from "./message.ts";
import { checkRaftOptions } from "./options.ts";

const LEASE_MS = 200;
/** The part of LEASE_MS that a leader uses. */
const USED_MS = 180;

/** A node with a manually advanced clock. */
class LeaseFixture extends RaftFixture {
  readonly clock: { nowMs: number };

  constructor(start: BenchStart = {}, ms = LEASE_MS, mayHavePromised = false) {
    const clock = { nowMs: 1_000 };
    super({ ...start, lease: { ms, nowMs: () => clock.nowMs, mayHavePromised } });
    this.clock = clock;
  }

  /** Returns a leader whose first entry all voters have acknowledged. */
  static leader(start: BenchStart = {}): LeaseFixture {
    const bench = new LeaseFixture(start);
    bench.lead();
    for (const id of bench.raft.membership.voters.slice(1)) bench.acknowledge(id, bench.raft.lastIndex);
    bench.forget();
    return bench;
  }

  pass(ms: number): void {
    this.clock.nowMs += ms;
  }

  read(context: number): void {
    this.raft.readIndex(context);
    this.node.run();
  }

  /** Runs a read round in which the given nodes respond with a promise. */
  readInRound(context: number, by: readonly number[] = [2]): void {
    this.read(context);
    const [heartbeat] = this.sent("heartbeat");
    for (const id of by) this.heartbeatReply(id, heartbeat?.readRound, LEASE_MS);
    this.forget();
  }

  get hasLease(): boolean {
    return this.raft.leaseLeftMs > 0;
  }

  /** Returns the round and requested lease duration of each heartbeat since the last call. */
  asked(): [round: number, leaseMs: number][] {
    return this.sent("heartbeat").filter(({ to }) => to === 2).map((
      { readRound, leaseMs },
    ) => [readRound, leaseMs]);
  }

  /** Makes this node, as a follower, receive a heartbeat from node 2. */
  accept(leaseMs: number, readRound = 1): void {
    const { term } = this.status;
    this.receive({ kind: "heartbeat", from: 2, to: 1, term, commitIndex: 1, readRound, leaseMs });
  }

  /** @returns whether the vote was granted, or undefined if there was no response */
  vote(message: Partial<VoteMessage> = {}): boolean | undefined {
    const term = this.status.term + 1;
    const asks = { preVote: false, transfer: false, lastIndex: 99, lastTerm: 99 };
    this.receive({ kind: "vote", from: 3, to: 1, term, ...asks, ...message });
    this.sync();
    return this.sent("vote_reply")[0]?.granted;
  }
}

Deno.test("Lease: reads are served immediately for 90% of the promised time", () => {
  const bench = LeaseFixture.leader();
  strictEqual(bench.raft.readNow(), undefined);
  bench.read(1);
  deepStrictEqual(bench.asked(), [[1, LEASE_MS]]);
  // The response is delayed, but the lease counts from the start of the round.
  bench.pass(50);
  bench.heartbeatReply(2, 1, LEASE_MS);
  strictEqual(bench.raft.leaseLeftMs, USED_MS - 50);
  const index = bench.raft.commitIndex;
  bench.read(2);
  deepStrictEqual(bench.reads.map(({ context }) => context), [1, 2]);
  strictEqual(bench.raft.readNow(), index);
  strictEqual(bench.raft.leaseReadCount, 2);
  bench.pass(USED_MS - 51);
  strictEqual(bench.raft.readNow(), index);
  bench.pass(1);
  strictEqual(bench.raft.readNow(), undefined);
  bench.forget();
  bench.read(3);
  deepStrictEqual(bench.reads, []);
  bench.heartbeatReply(2, 2, LEASE_MS);
  deepStrictEqual(bench.reads, [{ context: 3, index, rejected: false }]);
});

Deno.test("Lease: reads renew it with one round before it expires, and an idle leader does not renew it", () => {
  const bench = LeaseFixture.leader();
  bench.readInRound(1);
  bench.tick(3);
  deepStrictEqual(bench.asked(), [[1, 0], [1, 0], [1, 0]]);
  bench.pass(USED_MS / 2 - 1);
  bench.read(2);
  deepStrictEqual(bench.asked(), []);
  bench.pass(1);
  bench.read(3);
  bench.read(4);
  deepStrictEqual(bench.asked(), [[2, LEASE_MS]]);
  deepStrictEqual(bench.reads.map(({ context }) => context), [2, 3, 4]);
  // Regular heartbeats repeat the lease request until it is granted, in case the first request was lost.
  bench.tick();
  deepStrictEqual(bench.asked(), [[2, LEASE_MS]]);
  bench.pass(10);
  bench.heartbeatReply(2, 2, LEASE_MS);
  strictEqual(bench.raft.leaseLeftMs, USED_MS - 10);
});

Deno.test("Lease: a short or missing promise confirms a read but grants no lease", () => {
  const bench = LeaseFixture.leader();
  bench.read(1);
  bench.heartbeatReply(2, 1, 0);
  bench.heartbeatReply(3, 1, LEASE_MS - 1);
  deepStrictEqual(bench.reads.map(({ rejected }) => rejected), [false]);
  strictEqual(bench.hasLease, false);
});

Deno.test("Lease: a response to an earlier round grants no lease", () => {
  const bench = LeaseFixture.leader();
  bench.readInRound(1);
  bench.pass(USED_MS);
  bench.read(2);
  bench.heartbeatReply(2, 1, LEASE_MS);
  strictEqual(bench.hasLease, false);
  bench.heartbeatReply(2, 2, LEASE_MS);
  strictEqual(bench.hasLease, true);
});

Deno.test("Lease: five voters need promises from two followers, and learners do not count", () => {
  const bench = LeaseFixture.leader({ membership: membershipOf([1, 2, 3, 4, 5], [6, 7]) });
  bench.readInRound(1, [2, 6, 7]);
  strictEqual(bench.hasLease, false);
  bench.heartbeatReply(5, 1, LEASE_MS);
  strictEqual(bench.hasLease, true);
});

Deno.test("Lease: it needs a quorum of the current membership, and both majorities during joint consensus", () => {
  const bench = LeaseFixture.leader({ membership: membershipOf([1, 2, 3], [4, 5]) });
  bench.readInRound(1, [2]);
  strictEqual(bench.hasLease, true);
  bench.raft.proposeMembership([
    { kind: "promote", id: 4 },
    { kind: "promote", id: 5 },
    { kind: "remove", id: 2 },
  ]);
  bench.node.run();
  // A majority of the old voters (1, 2 and 3) has promised, but the new voters (1, 3, 4 and 5) require three
  // promises.
  strictEqual(bench.hasLease, false);
  bench.pass(USED_MS);
  bench.readInRound(2, [4, 5]);
  strictEqual(bench.hasLease, false);
  bench.heartbeatReply(2, 2, LEASE_MS);
  strictEqual(bench.hasLease, true);
});

Deno.test("Lease: a removed leader has no lease, even with promises from a majority", () => {
  const bench = LeaseFixture.leader();
  bench.readInRound(1, [2, 3]);
  bench.raft.proposeMembership({ kind: "remove", id: 1 });
  bench.node.run();
  strictEqual(bench.status.role, "leader");
  strictEqual(bench.raft.readNow(), undefined);
});

Deno.test("Lease: it requires a committed entry in the term and ends with the term", () => {
  const bench = new LeaseFixture();
  bench.lead();
  bench.read(1);
  strictEqual(bench.sent("heartbeat").every(({ leaseMs }) => leaseMs === 0), true);
  bench.acknowledge(2, bench.raft.lastIndex);
  bench.heartbeatReply(2, 1, LEASE_MS);
  strictEqual(bench.hasLease, true);
  const { term } = bench.status;
  bench.receive({
    kind: "heartbeat",
    from: 2,
    to: 1,
    term: term + 1,
    commitIndex: 0,
    readRound: 0,
    leaseMs: 0,
  });
  strictEqual(bench.raft.readNow(), undefined);
});

Deno.test("Lease: a sole voter needs no promises", () => {
  const bench = LeaseFixture.leader({ membership: membershipOf([1]) });
  strictEqual(bench.raft.readNow(), bench.raft.commitIndex);
});

Deno.test("Lease: a leadership transfer suspends it and waits for the promises to expire", () => {
  const bench = LeaseFixture.leader({ electionTicks: 20 });
  bench.readInRound(1, [2, 3]);
  bench.pass(10);
  bench.raft.transferLeadership(2);
  bench.node.run();
  strictEqual(bench.raft.readNow(), undefined);
  // Reads now use read rounds, and those rounds do not request a lease.
  bench.read(2);
  deepStrictEqual(bench.asked(), [[2, 0]]);
  bench.pass(LEASE_MS / 0.9 - 11);
  bench.tick();
  deepStrictEqual(bench.sent("timeout_now"), []);
  // A response from another follower does not affect the wait.
  bench.acknowledge(3, bench.raft.lastIndex);
  bench.pass(2);
  bench.tick();
  deepStrictEqual(bench.sent("timeout_now").map(({ to }) => to), [2]);
  // The timeout_now message may be delayed indefinitely, so no lease is valid in this term even if the
  // transfer is aborted.
  bench.tick(20);
  strictEqual(bench.status.transferTarget, 0);
  bench.forget();
  bench.readInRound(3, [2, 3]);
  strictEqual(bench.hasLease, false);
});

Deno.test("Lease: a transfer is immediate without promises, and one that is aborted early keeps the lease", () => {
  const direct = LeaseFixture.leader();
  direct.raft.transferLeadership(2);
  direct.node.run();
  strictEqual(direct.sent("timeout_now").length, 1);

  const bench = LeaseFixture.leader();
  bench.readInRound(1, [2, 3]);
  bench.raft.transferLeadership(2);
  // Node 2 stops responding before it is told to campaign.
  bench.raft.tick();
  for (let tick = 0; tick < 5; tick++) {
    bench.tick();
    bench.heartbeatReply(3);
  }
  strictEqual(bench.status.transferTarget, 0);
  deepStrictEqual(bench.sent("timeout_now"), []);
  strictEqual(bench.raft.readNow(), bench.raft.commitIndex);
});

Deno.test("LeasePromise: a bound node grants no vote of any kind and keeps its term", () => {
  const bench = new LeaseFixture({ term: 3 });
  bench.accept(LEASE_MS);
  deepStrictEqual(bench.sent("heartbeat_reply").map(({ leaseMs }) => leaseMs), [LEASE_MS]);
  // The connection to the leader is closed.
  bench.raft.forgetLeader();
  bench.pass(LEASE_MS - 1);
  for (const asks of [{}, { preVote: true }, { transfer: true }, { term: 3 }, { from: 2 }]) {
    strictEqual(bench.vote(asks) ?? false, false, JSON.stringify(asks));
    strictEqual(bench.status.term, 3);
  }
  bench.pass(1);
  strictEqual(bench.vote(), true);
});

Deno.test("LeasePromise: a node campaigns only on the first tick after its promise expires", () => {
  const bench = new LeaseFixture({ term: 3 });
  bench.accept(LEASE_MS);
  bench.raft.forgetLeader();
  bench.raft.campaign();
  bench.tick(30);
  strictEqual(bench.status.role, "follower");
  strictEqual(bench.raft.allFreeAfterMs, LEASE_MS);
  // Other followers may have made the same promise slightly later.
  bench.pass(LEASE_MS - 1);
  strictEqual(bench.raft.allFreeAfterMs, LEASE_MS);
  bench.pass(1);
  strictEqual(bench.raft.allFreeAfterMs, 0);
  bench.tick();
  strictEqual(bench.status.role, "pre_candidate");
});

Deno.test("LeasePromise: a shorter request does not shorten an existing promise", () => {
  const bench = new LeaseFixture({ term: 3 });
  bench.accept(LEASE_MS);
  bench.accept(0);
  bench.accept(10);
  strictEqual(bench.raft.allFreeAfterMs, LEASE_MS);
});

Deno.test("LeasePromise: a promise is capped at 500 ms, and none is made if leases are disabled", () => {
  const off = new LeaseFixture({ term: 3 }, 0);
  off.accept(LEASE_MS);
  const none = new RaftFixture({ term: 3 });
  none.receive({
    kind: "heartbeat",
    from: 2,
    to: 1,
    term: 3,
    commitIndex: 1,
    readRound: 1,
    leaseMs: LEASE_MS,
  });
  const on = new LeaseFixture({ term: 3 });
  on.accept(60_000);
  const promised = [off, none, on].map((bench) => bench.sent("heartbeat_reply")[0]?.leaseMs);
  deepStrictEqual(promised, [0, 0, 500]);
  deepStrictEqual([off, none, on].map(({ raft }) => raft.allFreeAfterMs), [0, 0, 500]);
});

Deno.test("LeasePromise: only the leader that received the promise can release it", () => {
  const bench = new LeaseFixture({ term: 3 });
  bench.accept(LEASE_MS);
  bench.receive({ kind: "timeout_now", from: 3, to: 1, term: 3 });
  strictEqual(bench.status.role, "follower");
  bench.receive({ kind: "timeout_now", from: 2, to: 1, term: 3 });
  strictEqual(bench.status.role, "candidate");
});

Deno.test("LeasePromise: a restarted node waits out any promise that it may have made", () => {
  const bench = new LeaseFixture({ term: 3 }, 0, true);
  strictEqual(bench.vote(), undefined);
  strictEqual(bench.status.term, 3);
  bench.accept(0);
  // The restarted node does not know which leader it made a promise to. It must ignore this message, which
  // could come from a stale leader.
  bench.receive({ kind: "timeout_now", from: 2, to: 1, term: 3 });
  bench.tick(30);
  strictEqual(bench.status.role, "follower");
  bench.pass(500);
  bench.tick();
  strictEqual(bench.status.role, "pre_candidate");
  // A sole voter need not wait, because no other node can be elected.
  const alone = new LeaseFixture({ membership: membershipOf([1]) }, LEASE_MS, true);
  alone.lead();
  strictEqual(alone.status.role, "leader");
});

Deno.test("LeasePromise: a pre-candidate resends its request to nodes that did not respond", () => {
  const asked = (bench: RaftFixture) => bench.sent("vote").map(({ to, preVote }) => [to, preVote]);
  const bench = new LeaseFixture({ membership: membershipOf([1, 2, 3, 4]) });
  bench.raft.campaign();
  bench.node.run();
  const term = bench.status.term + 1;
  bench.receive({ kind: "vote_reply", from: 2, to: 1, term, preVote: true, granted: true });
  deepStrictEqual(asked(bench).length, 3);
  bench.tick();
  deepStrictEqual(asked(bench), [[3, true], [4, true]]);
  bench.receive({ kind: "vote_reply", from: 4, to: 1, term, preVote: true, granted: true });
  bench.sync();
  strictEqual(bench.status.role, "candidate");
  strictEqual(asked(bench).length, 3);
  bench.tick();
  deepStrictEqual(asked(bench), []);

  const without = new RaftFixture();
  without.raft.campaign();
  without.tick();
  strictEqual(asked(without).length, 2);
});

Deno.test("checkRaftOptions() rejects a lease that is longer than the wait after a restart", () => {
  const { options } = new LeaseFixture().node;
  const withLease = (ms: number) => ({
    ...options,
    lease: { ms, nowMs: () => 0, mayHavePromised: false },
  });
  checkRaftOptions(withLease(500));
  for (const ms of [501, -1, 0.5, NaN]) throws(() => checkRaftOptions(withLease(ms)), /with leases of/);
});
