import { deepStrictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { LeaderLost } from "./leader_lost.ts";

const MEMBERSHIP = {
  voters: [1, 2, 3],
  votersOutgoing: [],
  learners: [],
  standBys: [],
  spares: [],
  members: [1, 2, 3].map((id) => ({ id, raftAddress: `127.0.0.1:${id}`, httpAddress: `127.0.0.1:8${id}` })),
  nextNodeId: 4,
};

/** Simulates node 2 in a three-node cluster. The term is 5, and the leader (node 1) has just been lost. */
class Bench {
  readonly clock = new ManualClock();
  leader = 0;
  roundTripMs: number;
  readonly campaignsMs: number[] = [];
  readonly raft = {
    term: 5,
    membership: MEMBERSHIP,
    allFreeAfterMs: 0,
    forgetLeader: () => {},
    campaign: () => void this.campaignsMs.push(this.clock.nowMs()),
    status: () => ({
      role: "follower" as const,
      term: this.raft.term,
      leader: this.leader,
      commitIndex: 9,
      membershipPending: false,
      transferTarget: 0,
      progress: [],
    }),
  };
  readonly leaderLost = new LeaderLost({
    raft: this.raft,
    driver: { leader: 1, term: 5, schedule: () => {} },
    transport: { roundTripMs: (id) => id === 3 ? this.roundTripMs : 0 },
    clock: this.clock,
    random: { next: () => 0, bytes: (count) => new Uint8Array(count) },
    nodeId: 2,
  });

  constructor(roundTripMs = 0) {
    this.roundTripMs = roundTripMs;
    this.leaderLost.onGone(1);
  }

  /** Advances the clock in steps no longer than the gap between turns. */
  after(milliseconds: number): void {
    for (let passed = 0; passed < milliseconds; passed += 5) this.clock.advance(5);
  }
}

Deno.test("LeaderLost campaigns once when its turn comes, unless a leader has been elected", () => {
  const alone = new Bench();
  alone.after(2_000);
  deepStrictEqual(alone.campaignsMs.length, 1);
  const late = new Bench();
  late.leader = 3;
  late.after(2_000);
  deepStrictEqual(late.campaignsMs, []);
});

Deno.test("LeaderLost allows a distant candidate two more round trips", () => {
  const second = new Bench(200);
  second.after(2_000);
  deepStrictEqual(second.campaignsMs, [440]);

  const voted = new Bench(200);
  voted.raft.term = 6;
  voted.after(2_000);
  deepStrictEqual(voted.campaignsMs, [440 + 650]);
});

Deno.test("LeaderLost gives a candidate that it voted for time to win before campaigning", () => {
  const bench = new Bench();
  bench.raft.term = 6;
  bench.after(200);
  deepStrictEqual(bench.campaignsMs, []);
  // The other candidate failed to win.
  bench.after(200);
  deepStrictEqual(bench.campaignsMs.length, 1);

  const won = new Bench();
  won.raft.term = 6;
  won.after(200);
  won.leader = 3;
  won.after(2_000);
  deepStrictEqual(won.campaignsMs, []);
});
