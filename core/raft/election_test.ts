import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { type BenchStart, RaftFixture } from "../../tests/support/raft_fixture.ts";
import { membershipOf } from "../../tests/support/raft_node.ts";
import type { Message, VoteMessage } from "./message.ts";

/** Node 2 asks for a vote in term 5, with a log that ends at 9 in term 4. */
const asks = (change: Partial<VoteMessage> = {}): VoteMessage => ({
  kind: "vote",
  from: 2,
  to: 1,
  term: 5,
  preVote: false,
  lastIndex: 9,
  lastTerm: 4,
  transfer: false,
  ...change,
});

const heartbeat = (from: number, term: number): Message => ({
  kind: "heartbeat",
  from,
  to: 1,
  term,
  commitIndex: 0,
  readRound: 0,
  leaseMs: 0,
});

/** Returns the response of node 1 in term 4 as `[granted, term]`, or undefined if it does not respond. */
function respond(message: VoteMessage, start: BenchStart = {}, before: Message[] = []): unknown {
  const bench = new RaftFixture({ term: 4, ...start });
  for (const each of before) bench.receive(each);
  bench.receive(message);
  bench.sync();
  const [reply] = bench.sent("vote_reply");
  return reply && [reply.granted, reply.term];
}

Deno.test("onVote() requires an up-to-date log, comparing the last term and then the length", () => {
  const log = { terms: [2, 4] };
  deepStrictEqual(respond(asks({ lastTerm: 4, lastIndex: 3 }), log), [true, 5]);
  deepStrictEqual(respond(asks({ lastTerm: 4, lastIndex: 2 }), log), [false, 5]);
  deepStrictEqual(respond(asks({ lastTerm: 5, lastIndex: 1 }), log), [true, 5]);
  deepStrictEqual(respond(asks({ lastTerm: 3, lastIndex: 99 }), log), [false, 5]);
});

Deno.test("onVote() grants one vote per term, and repeats it for the same candidate", () => {
  deepStrictEqual(respond(asks({ term: 4 }), { vote: 3 }), [false, 4]);
  deepStrictEqual(respond(asks({ term: 4 }), { vote: 2 }), [true, 4]);
  deepStrictEqual(respond(asks({ term: 4, from: 3 }), {}, [asks({ term: 4 })]), [true, 4]);
});

Deno.test("onVote() rejects a second candidate in the same term", () => {
  const bench = new RaftFixture({ term: 4 });
  bench.receive(asks());
  bench.receive(asks({ from: 3 }));
  bench.sync();
  deepStrictEqual(bench.sent("vote_reply").map(({ to, granted }) => [to, granted]), [[2, true], [3, false]]);
});

Deno.test("onVote() changes neither term nor vote for a pre-vote", () => {
  const bench = new RaftFixture({ term: 4, vote: 3 });
  bench.receive(asks({ preVote: true }));
  bench.receive(asks({ preVote: true, from: 3, term: 9 }));
  // A grant carries the requested term.
  deepStrictEqual(bench.sent("vote_reply").map(({ granted, term }) => [granted, term]), [
    [true, 5],
    [true, 9],
  ]);
  deepStrictEqual(bench.node.durableHardState, { term: 4, vote: 3 });
  strictEqual(bench.status.term, 4);
});

Deno.test("admit() rejects a stale pre-vote with the current term, and ignores a stale vote request", () => {
  deepStrictEqual(respond(asks({ preVote: true, term: 3 })), [false, 4]);
  deepStrictEqual(respond(asks({ term: 3 })), undefined);
});

Deno.test("admit() ignores candidates while the leader is active, except during a transfer", () => {
  const heard = [heartbeat(3, 4)];
  deepStrictEqual(respond(asks(), {}, heard), undefined);
  deepStrictEqual(respond(asks({ preVote: true }), {}, heard), undefined);
  deepStrictEqual(respond(asks({ transfer: true }), {}, heard), [true, 5]);
});

Deno.test("admit() accepts candidates again after an election timeout or forgetLeader()", () => {
  const bench = new RaftFixture({ term: 4 });
  bench.receive(heartbeat(3, 4));
  bench.tick(4);
  bench.receive(asks({ preVote: true }));
  deepStrictEqual(bench.sent("vote_reply"), []);
  bench.raft.forgetLeader();
  bench.receive(asks({ preVote: true }));
  deepStrictEqual(bench.sent("vote_reply").map(({ granted }) => granted), [true]);
});

Deno.test("admit(): a leader does not step down for a vote request", () => {
  const bench = new RaftFixture({ term: 4 });
  bench.lead();
  bench.receive(asks({ term: 9 }));
  deepStrictEqual([bench.status.role, bench.status.term], ["leader", 5]);
});

Deno.test("A learner votes, because it may have been promoted without knowing", () => {
  const membership = membershipOf([2, 3], [1]);
  deepStrictEqual(respond(asks(), { membership }), [true, 5]);
});

Deno.test("A stale leader receives the current term, so that it steps down", () => {
  const bench = new RaftFixture({ term: 4 });
  bench.receive(heartbeat(3, 2));
  const [reply] = bench.sent("append_reply");
  deepStrictEqual([reply?.to, reply?.term, reply?.rejected], [3, 4, true]);
  strictEqual(bench.status.leader, 0);
});

Deno.test("A second leader in the same term is reported and ignored", () => {
  const bench = new RaftFixture({ term: 4 });
  bench.receive(heartbeat(3, 4));
  bench.receive(heartbeat(2, 4));
  strictEqual(bench.status.leader, 3);
  strictEqual(bench.events.some(({ name }) => name === "two_leaders"), true);
});

Deno.test("startCampaign(): each election timeout is random between T and 2T - 1", () => {
  const ticksUntilCampaign = (random: () => number) => {
    const bench = new RaftFixture({ random });
    const ticks: number[] = [];
    for (let tick = 1; tick <= 20; tick++) {
      bench.tick();
      if (bench.events.some(({ name }) => name === "campaign_started")) ticks.push(tick);
      bench.forget();
    }
    return ticks;
  };
  deepStrictEqual(ticksUntilCampaign(() => 0), [5, 10, 15, 20]);
  deepStrictEqual(ticksUntilCampaign(() => 0.999_999), [9, 18]);
  let draw = 0;
  deepStrictEqual(ticksUntilCampaign(() => draw++ === 0 ? 0 : 0.5), [5, 12, 19]);
});

Deno.test("startCampaign(): learners and non-members never campaign", () => {
  for (const membership of [membershipOf([2, 3], [1]), membershipOf([2, 3])]) {
    const bench = new RaftFixture({ membership });
    bench.tick(20);
    bench.raft.campaign();
    bench.node.run();
    deepStrictEqual([bench.status.role, bench.sent("vote")], ["follower", []]);
  }
});

Deno.test("A voter whose removal is not committed still campaigns, without counting itself (thesis, 4.2.2)", () => {
  const bench = new RaftFixture();
  bench.lead();
  bench.acknowledge(2, 2);
  bench.raft.proposeMembership({ kind: "remove", id: 1 });
  bench.sync();
  bench.tick(12);
  strictEqual(bench.status.role === "leader", false);
  bench.forget();
  bench.tick(5);
  deepStrictEqual(bench.sent("vote").map(({ to, preVote }) => [to, preVote]), [[2, true], [3, true]]);
  const grant = (from: number, preVote: boolean) =>
    bench.receive({
      kind: "vote_reply",
      from,
      to: 1,
      term: bench.status.term + (preVote ? 1 : 0),
      preVote,
      granted: true,
    });
  grant(2, true);
  strictEqual(bench.status.role, "pre_candidate");
  grant(3, true);
  bench.sync();
  grant(2, false);
  strictEqual(bench.status.role, "candidate");
  grant(3, false);
  strictEqual(bench.status.role, "leader");
});

Deno.test("onVoteReply() counts only responses to the current campaign", () => {
  const bench = new RaftFixture({ membership: membershipOf([1, 2, 3, 4, 5]) });
  bench.raft.campaign();
  bench.node.run();
  const reply = (from: number, term: number, preVote: boolean, granted = true) =>
    bench.receive({ kind: "vote_reply", from, to: 1, term, preVote, granted });
  reply(2, 2, true);
  reply(2, 2, true);
  strictEqual(bench.status.role, "pre_candidate");
  reply(3, 2, true);
  bench.sync();
  deepStrictEqual([bench.status.role, bench.status.term], ["candidate", 2]);
  // The vote requests are lost. Late grants from the first pre-vote must not count toward the second.
  bench.tick(5);
  strictEqual(bench.status.role, "pre_candidate");
  reply(4, 2, true);
  reply(5, 2, true);
  deepStrictEqual([bench.status.role, bench.status.term], ["pre_candidate", 2]);
  // The campaign ends once the rejections make a majority impossible.
  for (const from of [2, 3, 4]) reply(from, 2, true, false);
  strictEqual(bench.status.role, "follower");
});

Deno.test("A node with a stalled sync does not campaign", () => {
  const bench = new RaftFixture({ term: 4 });
  bench.receive(asks());
  bench.tick(20);
  strictEqual(bench.status.role, "follower");
  bench.sync();
  bench.tick();
  strictEqual(bench.status.role, "pre_candidate");
});

Deno.test("A leader with a stalled sync steps down, but later during a long write", () => {
  const [usual, long] = [false, true].map((hasLongWrite) => {
    const bench = new RaftFixture();
    bench.lead();
    bench.raft.propose(Uint8Array.of(1));
    bench.heartbeatReply(2);
    for (const from of [2, 3]) bench.acknowledge(from, bench.raft.lastIndex);
    let ticks = 0;
    for (; bench.status.role === "leader" && ticks < 1_000; ticks++) {
      bench.heartbeatReply(2);
      bench.raft.tick(hasLongWrite);
    }
    return ticks;
  });
  strictEqual(long, 10 * usual!);
});
