import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { metric, NodeCluster } from "../../../tests/support/node_cluster.ts";
import { membershipOf } from "../../../tests/support/raft_node.ts";
import { encodeMembership, type Membership } from "../../raft/membership.ts";
import { KnownMembers } from "./known_members.ts";

const OLD = membershipOf([1, 2, 4]);
const SPARE = membershipOf([1, 2], [], [], [4]);
const LATER = membershipOf([1, 2, 3], [], [], [4]);

function start(membership = OLD) {
  const raft = { commitIndex: 10, membership };
  const peers: number[][] = [];
  const known = new KnownMembers(
    {
      nodeId: 4,
      peers: [{ id: 7, raftAddress: "127.0.0.1:7" }],
      events: { event: () => {} },
      onMembers: (others) => void peers.push(others.map(({ id }) => id)),
      raft,
    },
    { setOthers: () => {} },
  );
  const accept = (index: number, news: Membership) =>
    known.accept({ index, membership: encodeMembership(news) });
  return { raft, peers, known, accept };
}

Deno.test("KnownMembers uses the latest update sent to a spare until the log catches up", () => {
  const { raft, peers, known, accept } = start();
  deepStrictEqual([known.current, known.isSpare], [OLD, false]);
  accept(20, SPARE);
  deepStrictEqual([known.current, known.isSpare], [SPARE, true]);
  accept(30, LATER);
  accept(25, SPARE);
  deepStrictEqual([known.current, peers], [LATER, [[1, 2], [1, 2, 3]]]);
  raft.commitIndex = 29;
  known.tick();
  strictEqual(known.isSpare, true);
  raft.membership = membershipOf([1, 2, 3, 5], [4]);
  raft.commitIndex = 30;
  deepStrictEqual([known.current, known.isSpare], [raft.membership, false]);
  // The peer list is updated even though nothing was just appended.
  known.tick();
  known.tick();
  deepStrictEqual(peers, [[1, 2], [1, 2, 3], [1, 2, 3, 5]]);
});

Deno.test("KnownMembers ignores stale updates, updates for nodes that are not spares, and unknown formats", () => {
  const { peers, known, accept } = start();
  accept(10, SPARE);
  accept(40, membershipOf([1, 2, 4]));
  accept(40, membershipOf([1, 2], [4]));
  throws(() => known.accept({ index: 50, membership: new TextEncoder().encode('{"format":9}') }), /format 9/);
  deepStrictEqual([known.current, peers], [OLD, []]);
});

Deno.test("KnownMembers uses the last known peers until the log contains a membership", () => {
  const { raft, peers, known } = start(membershipOf([]));
  known.onChange();
  raft.membership = OLD;
  known.onChange();
  deepStrictEqual(peers, [[7], [1, 2]]);
});

Deno.test("a node follows a leader that joined while it was down", async () => {
  const cluster = await NodeCluster.start(3);
  cluster.crash(3);
  await cluster.add(4);
  await cluster.until(() => metric(cluster.node(1), "voters") === 4);
  await cluster.finish(cluster.node(1).transferLeadership(4, 10_000));
  await cluster.boot(3);
  await cluster.until(() => cluster.node(3).isReady(), 50);
  strictEqual(cluster.leader?.id, 4);
  await cluster.close();
});
