import { deepStrictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { membershipOf } from "../../../tests/support/raft_node.ts";
import type { Driver } from "../../group/driver.ts";
import type { Membership } from "../../raft/membership.ts";
import type { Role } from "../../raft/output.ts";
import type { MemberCalls } from "./member_calls.ts";
import { Announcements } from "./announcements.ts";

const ADDRESSES = { raftAddress: "a:1", httpAddress: "a:2", otherAddress: "a:3" };

/** Member 1, started with `ADDRESSES` and a weight of 5. */
class Bench {
  readonly clock = new ManualClock();
  readonly known: { current: Membership };
  readonly driver: { role: Role; raft: unknown };
  #said: unknown[] = [];
  readonly announcements: Announcements;

  constructor(membership: Membership) {
    this.known = { current: membership };
    const committedMembership = () => "news";
    this.driver = { role: "follower", raft: { membership, commitIndex: 9, committedMembership } };
    this.announcements = new Announcements({
      clock: this.clock,
      events: { event: () => {} },
      nodeId: 1,
      addresses: { ...ADDRESSES, weight: 5 },
      driver: this.driver as Driver,
      known: this.known,
      calls: {
        atLeader: (_method: string, request: unknown) => Promise.resolve(this.#said.push(request)),
        to: (member: number, _method: string, request: unknown) => {
          this.#said.push([member, request]);
          return Promise.reject(new Error("no response"));
        },
      } as unknown as MemberCalls,
    });
  }

  async said(action: () => void): Promise<unknown[]> {
    action();
    await new Promise((resolve) => setTimeout(resolve));
    return this.#said.splice(0);
  }
}

Deno.test("a node re-announces addresses that the leader dropped, but announces its traits only once", async () => {
  const membership = membershipOf([1]);
  const bench = new Bench(membership);
  const knownAs = (self: Membership["members"][number]) => {
    bench.known.current = { ...membership, members: [self] };
  };
  const toLeader = () => bench.said(() => bench.announcements.toLeader());
  knownAs({ id: 1, weight: 0, ...ADDRESSES });
  deepStrictEqual(await toLeader(), [{ id: 1, ...ADDRESSES, weight: 5 }]);
  // An operator has changed the weight in the meantime.
  knownAs({ id: 1, weight: 7, ...ADDRESSES });
  deepStrictEqual(await toLeader(), []);
  const { otherAddress: _, ...known } = ADDRESSES;
  knownAs({ id: 1, weight: 7, ...known });
  deepStrictEqual(await toLeader(), [{ id: 1, ...ADDRESSES }]);
});

Deno.test("once a second, a leader sends the membership to spares", async () => {
  const bench = new Bench(membershipOf([1, 2, 3], [], [], [4]));
  const tick = (role: Role) => {
    bench.driver.role = role;
    return bench.said(() => bench.announcements.tick());
  };
  const news = [[4, { news: { index: 9, membership: "news" } }]];
  deepStrictEqual([await tick("follower"), await tick("pre_candidate")], [[], []]);
  deepStrictEqual([await tick("leader"), await tick("leader")], [news, []]);
  bench.clock.advance(1_000);
  deepStrictEqual(await tick("leader"), news);
});
