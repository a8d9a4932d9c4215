import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { BENCH_OPTIONS, RaftFixture } from "../../tests/support/raft_fixture.ts";
import { membershipOf } from "../../tests/support/raft_node.ts";
import { ForwardedReads, ReadRounds, type WaitingRead } from "./read_index.ts";

const read = (context: number, from = 1): WaitingRead => ({ context, from });

Deno.test("ReadRounds: a read that arrives during a round waits for the next one", () => {
  const rounds = new ReadRounds();
  const responded: [number, number][] = [];
  const response = ({ context }: WaitingRead, index: number) => responded.push([context, index]);
  rounds.add(read(1));
  rounds.add(read(2));
  rounds.begin(10);
  rounds.add(read(3));
  rounds.confirmed(1, response);
  deepStrictEqual(responded, [[1, 10], [2, 10]]);
  rounds.confirmed(1, response);
  strictEqual(responded.length, 2);
  rounds.begin(12);
  rounds.confirmed(2, response);
  deepStrictEqual(responded.at(-1), [3, 12]);
});

Deno.test("ReadRounds: confirming a round confirms all earlier rounds", () => {
  const rounds = new ReadRounds();
  const responded: number[] = [];
  for (const context of [1, 2, 3]) {
    rounds.add(read(context));
    rounds.begin(context * 10);
  }
  rounds.confirmed(2, (_, index) => responded.push(index));
  deepStrictEqual(responded, [10, 20]);
});

Deno.test("ReadRounds: the number of concurrent rounds is bounded", () => {
  const rounds = new ReadRounds();
  let begun = 0;
  for (let context = 0; context < 20; context++) {
    rounds.add(read(context));
    if (!rounds.mayBegin) continue;
    rounds.begin(1);
    begun++;
  }
  strictEqual(begun, 4);
  rounds.confirmed(1, () => {});
  strictEqual(rounds.mayBegin, true);
});

Deno.test("ReadRounds: no read is confirmed after leadership is lost", () => {
  const rounds = new ReadRounds();
  const rejected: number[] = [];
  rounds.add(read(1));
  rounds.begin(10);
  rounds.add(read(2));
  rounds.rejectAll(({ context }) => rejected.push(context));
  deepStrictEqual(rejected, [1, 2]);
  rounds.confirmed(1, () => rejected.push(99));
  strictEqual(rejected.includes(99), false);
});

Deno.test("ReadRounds and ForwardedReads reject more than 65,536 reads", () => {
  const rounds = new ReadRounds();
  const forwarded = new ForwardedReads();
  let [atLeader, atFollower] = [0, 0];
  for (let context = 0; context < 70_000; context++) {
    if (rounds.add(read(context))) atLeader++;
    if (forwarded.add(context, 0)) atFollower++;
  }
  deepStrictEqual([atLeader, atFollower], [65_536, 65_536]);
});

Deno.test("ForwardedReads accepts one response per request, and none after expiry", () => {
  const forwarded = new ForwardedReads();
  const rejected: number[] = [];
  forwarded.add(1, 10);
  forwarded.add(2, 12);
  strictEqual(forwarded.responded(1), true);
  strictEqual(forwarded.responded(1), false);
  forwarded.add(3, 14);
  forwarded.expire(13, (context) => rejected.push(context));
  deepStrictEqual(rejected, [2]);
  forwarded.rejectAll((context) => rejected.push(context));
  deepStrictEqual(rejected, [2, 3]);
  strictEqual(forwarded.responded(3), false);
});

Deno.test("readIndex() on a leader waits until an entry of its own term is committed", () => {
  const bench = new RaftFixture({ terms: [1] });
  bench.lead();
  bench.raft.readIndex(7);
  bench.node.run();
  bench.heartbeatReply(2, 9);
  deepStrictEqual(bench.reads, []);
  bench.acknowledge(2, 3);
  const [heartbeat] = bench.sent("heartbeat").filter(({ readRound }) => readRound === 1);
  strictEqual(heartbeat?.readRound, 1);
  deepStrictEqual(bench.reads, []);
  bench.heartbeatReply(2, 1);
  deepStrictEqual(bench.reads, [{ context: 7, index: 3, rejected: false }]);
});

Deno.test("readIndex() ignores a late heartbeat response from an earlier round", () => {
  const bench = new RaftFixture();
  bench.lead();
  bench.acknowledge(2, 2);
  bench.raft.readIndex(1);
  bench.node.run();
  bench.heartbeatReply(2, 1);
  bench.raft.readIndex(2);
  bench.node.run();
  bench.heartbeatReply(3, 1);
  deepStrictEqual(bench.reads.map(({ context }) => context), [1]);
  bench.heartbeatReply(3, 2);
  deepStrictEqual(bench.reads.map(({ context }) => context), [1, 2]);
});

/** Delivers a follower's read request to node 1, and returns the indexes in the immediate responses. */
function requestRead(bench: RaftFixture, from: number, term = bench.raft.term): (number | "rejected")[] {
  bench.receive({ kind: "read_index", from, to: 1, term, context: 9 });
  return bench.sent("read_index_reply").map(({ index, rejected }) => rejected ? "rejected" : index);
}

Deno.test("a follower's request confirms its read only if the two nodes form a quorum", () => {
  const cases = [
    { voters: [1, 2], from: 2, responses: [2] },
    { voters: [1, 2, 3], from: 2, responses: [2] },
    { voters: [1, 2, 3], from: 6, responses: [] },
    { voters: [1, 2, 3], from: 7, responses: [] },
    { voters: [1, 2, 3], from: 99, responses: [] },
    { voters: [1, 2, 3, 4], from: 2, responses: [] },
    { voters: [1, 2, 3, 4, 5], from: 2, responses: [] },
  ];
  for (const { voters, from, responses } of cases) {
    const bench = new RaftFixture({ membership: membershipOf(voters, [6], [7]) });
    bench.lead();
    for (const voter of voters.slice(1)) bench.acknowledge(voter, 2);
    deepStrictEqual(requestRead(bench, from), responses, `node ${from} with voters ${voters}`);
  }
});

Deno.test("readWitnessed() accepts only the claims that confirm a read", () => {
  const cases = [
    { membership: membershipOf([1, 2, 3], [4]), isJoint: false, witnesses: [2, 3] },
    { membership: membershipOf([1], [2, 3, 4]), isJoint: false, witnesses: [] },
    { membership: membershipOf([1, 2, 3, 4]), isJoint: false, witnesses: [] },
    { membership: membershipOf([1, 3, 4], [2]), isJoint: true, witnesses: [3] },
  ];
  for (const { membership, isJoint, witnesses } of cases) {
    const bench = new RaftFixture({ membership });
    const { raft } = bench;
    const accepted = (term = raft.term) =>
      [1, 2, 3, 4, 99].filter((id) => raft.readWitnessed(id, term) === 2);
    bench.lead();
    deepStrictEqual(raft.witnesses, []);
    for (const id of [2, 3, 4]) bench.acknowledge(id, 2);
    if (isJoint) raft.proposeMembership([{ kind: "promote", id: 2 }, { kind: "remove", id: 4 }]);
    deepStrictEqual([accepted(), raft.witnesses], [witnesses, witnesses]);
    deepStrictEqual([accepted(raft.term - 1), accepted(raft.term + 1)], [[], []]);
  }
});

Deno.test("a silent follower is not listed as a witness", () => {
  const bench = new RaftFixture();
  bench.lead();
  for (let i = 0; i < BENCH_OPTIONS.electionTicks; i++) {
    bench.acknowledge(2, 2);
    bench.tick();
  }
  deepStrictEqual(bench.raft.witnesses, [2]);
});

Deno.test("a follower's request from another term confirms no read", () => {
  const bench = new RaftFixture();
  bench.lead();
  bench.acknowledge(2, 2);
  deepStrictEqual(requestRead(bench, 2, bench.raft.term - 1), ["rejected"]);
  deepStrictEqual(requestRead(bench, 2, bench.raft.term + 1), ["rejected"]);
  strictEqual(bench.raft.role, "follower");
});

Deno.test("followers' requests do not keep a leader in office", () => {
  const bench = new RaftFixture();
  bench.lead();
  bench.acknowledge(2, 2);
  for (let i = 0; i < 2 * BENCH_OPTIONS.electionTicks; i++) {
    requestRead(bench, 2);
    bench.tick();
  }
  strictEqual(bench.raft.role, "follower");
});

Deno.test("readIndex() on a follower ignores responses from a former leader", () => {
  const bench = new RaftFixture({ term: 3 });
  const hears = (from: number, term: number) =>
    bench.receive({ kind: "heartbeat", from, to: 1, term, commitIndex: 0, readRound: 0, leaseMs: 0 });
  const responses = (from: number, term: number, context: number) =>
    bench.receive({ kind: "read_index_reply", from, to: 1, term, context, index: 1, rejected: false });
  hears(2, 3);
  bench.raft.readIndex(1);
  bench.node.run();
  deepStrictEqual(bench.sent("read_index").map(({ to, context }) => [to, context]), [[2, 1]]);
  hears(3, 4);
  responses(2, 3, 1);
  responses(2, 4, 1);
  deepStrictEqual(bench.reads, [{ context: 1, index: 0, rejected: true }]);
  bench.raft.readIndex(2);
  responses(3, 4, 2);
  deepStrictEqual(bench.reads.at(-1), { context: 2, index: 1, rejected: false });
});

Deno.test("readIndex() is rejected without a leader, on timeout, and when leadership is lost", () => {
  const alone = new RaftFixture();
  alone.raft.readIndex(1);
  alone.node.run();
  deepStrictEqual(alone.reads, [{ context: 1, index: 0, rejected: true }]);

  const follower = new RaftFixture({ term: 3 });
  const heartbeat = {
    kind: "heartbeat",
    from: 2,
    to: 1,
    term: 3,
    commitIndex: 0,
    readRound: 0,
    leaseMs: 0,
  } as const;
  follower.receive(heartbeat);
  follower.raft.readIndex(1);
  for (let tick = 0; tick < 7; tick++) {
    follower.tick();
    follower.receive(heartbeat);
  }
  deepStrictEqual(follower.reads, [{ context: 1, index: 0, rejected: true }]);

  const leader = new RaftFixture();
  leader.lead();
  leader.raft.readIndex(1);
  leader.receive({ ...heartbeat, term: 9 });
  deepStrictEqual(leader.reads, [{ context: 1, index: 0, rejected: true }]);
});

Deno.test("readIndex() on a sole voter needs no messages", () => {
  const bench = new RaftFixture({ membership: membershipOf([1]) });
  bench.raft.campaign();
  bench.sync();
  bench.sync();
  bench.raft.readIndex(1);
  bench.node.run();
  deepStrictEqual(bench.reads, [{ context: 1, index: 2, rejected: false }]);
});

const to = (bench: RaftFixture) =>
  bench.sent("heartbeat").map((heartbeat) => [heartbeat.to, heartbeat.readRound]);

/** Returns a leader whose first round went to followers 2 and 3, and whose second awaits 3, which was quicker. */
function askedOne(): RaftFixture {
  const bench = new RaftFixture();
  bench.lead();
  for (const id of [2, 3]) bench.acknowledge(id, 2);
  bench.forget();
  deepStrictEqual(ask(bench, 1), [[2, 1], [3, 1]]);
  for (const id of [3, 2]) bench.heartbeatReply(id, 1);
  deepStrictEqual(ask(bench, 2), [[3, 2]]);
  return bench;
}

function ask(bench: RaftFixture, context: number): number[][] {
  bench.raft.readIndex(context);
  bench.node.run();
  return to(bench);
}

Deno.test("rounds ask only the quickest quorum, which is chosen again after each heartbeat", () => {
  const bench = askedOne();
  bench.tick();
  deepStrictEqual(to(bench), [[2, 2], [3, 2]]);
  // Follower 3 had a head start in this round, so the round does not count.
  bench.heartbeatReply(3, 2);
  deepStrictEqual(ask(bench, 3), [[2, 3], [3, 3]]);
  for (const id of [2, 3]) bench.heartbeatReply(id, 3);
  deepStrictEqual([bench.reads.length, ask(bench, 4)], [3, [[2, 4]]]);
});

Deno.test("an unresponsive follower delays reads only until the next heartbeat", () => {
  const bench = askedOne();
  bench.tick();
  deepStrictEqual(to(bench), [[2, 2], [3, 2]]);
  bench.heartbeatReply(2, 2);
  strictEqual(bench.reads.length, 2);
});

Deno.test("a follower that is reported unreachable does not delay reads", () => {
  const bench = askedOne();
  bench.raft.reportUnreachable(3);
  bench.node.run();
  deepStrictEqual(to(bench), [[2, 2], [3, 2]]);
  bench.heartbeatReply(2, 2);
  strictEqual(bench.reads.length, 2);
  bench.raft.reportUnreachable(3);
  bench.node.run();
  deepStrictEqual(to(bench), [], "a repeated report sends no heartbeats");
});

Deno.test("Raft: a sole voter reads immediately once an entry of its term is committed", () => {
  const bench = new RaftFixture({ membership: membershipOf([1]), terms: [1] });
  strictEqual(bench.raft.readNow(), undefined);
  bench.raft.campaign();
  bench.node.run();
  // The node is elected, but its first entry is not durable, so it does not yet know whether earlier entries
  // are committed.
  strictEqual(bench.raft.readNow(), undefined);
  bench.sync();
  bench.sync();
  deepStrictEqual([bench.status.role, bench.raft.readNow()], ["leader", bench.raft.lastIndex]);
  const three = new RaftFixture();
  three.lead();
  three.acknowledge(2, three.raft.lastIndex);
  strictEqual(three.raft.readNow(), undefined);
});
