import { deepStrictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { addressOf, NodeCluster } from "../../../tests/support/node_cluster.ts";
import type { PeerAddress } from "../../base/ports.ts";
import { encode } from "@msgpack/msgpack";
import type { SelfReport } from "../start/bootstrap.ts";
import { MemberSearch } from "./member_search.ts";

/** Node `n` originally has address `n`. Higher numbers are new addresses. */
const MOVES: Record<string, { to: readonly number[]; informed: readonly number[] }> = {
  "all move, and all know the new addresses": { to: [11, 12, 13], informed: [1, 2, 3] },
  "all move, and only the first knows the new addresses": { to: [11, 12, 13], informed: [1] },
  "all move, and only the last knows the new addresses": { to: [11, 12, 13], informed: [3] },
  "two move, and only one of them knows the new addresses": { to: [11, 12, 3], informed: [2] },
  "two move, and only the third knows the new addresses": { to: [11, 12, 3], informed: [3] },
  "addresses rotate, and all know them": { to: [2, 3, 1], informed: [1, 2, 3] },
  "addresses rotate, and no node is told": { to: [2, 3, 1], informed: [] },
};

for (const [title, { to, informed }] of Object.entries(MOVES)) {
  Deno.test(`nodes find each other after their addresses change: ${title}`, async () => {
    const cluster = await NodeCluster.start(3);
    await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
    const addresses = to.map(addressOf);
    for (const id of [1, 2, 3]) cluster.crash(id);
    for (const id of [1, 2, 3]) {
      const raftAddress = addresses[id - 1]!;
      cluster.wanted.set(id, { raftAddress, httpAddress: `of ${raftAddress}` });
      cluster.join.set(id, informed.includes(id) ? addresses : [1, 2, 3].map(addressOf));
      await cluster.boot(id);
    }
    await cluster.until(() => cluster.members.every(({ node }) => node.isReady()), 50);
    await cluster.finish(cluster.write(2, "INSERT INTO t VALUES (1)"));
    // The Raft log records the new addresses, so that the next start needs no search and clients are
    // redirected correctly.
    const logged = () => cluster.node(3).member.group.options.raft.membership.members;
    await cluster.until(
      () =>
        logged().every(({ raftAddress, httpAddress }, at) =>
          raftAddress === addresses[at] && httpAddress === `of ${raftAddress}`
        ),
      50,
    );
    await cluster.close();
  });
}

Deno.test("MemberSearch ignores nodes of other clusters, and prefers a direct response to another node's report", async () => {
  const responses: Record<string, SelfReport> = {
    "a:2": { kind: "member", clusterId: "red", nodeId: 2, reached: [{ id: 3, raftAddress: "a:3" }] },
    "b:2": { kind: "member", clusterId: "blue", nodeId: 2 },
    "b:4": { kind: "member", clusterId: "blue", nodeId: 4, reached: [{ id: 2, raftAddress: "old:2" }] },
    "old:3": { kind: "member", clusterId: "blue" },
  };
  const clock = new ManualClock();
  const found: PeerAddress[] = [];
  const search = new MemberSearch({
    clock,
    clusterId: "blue",
    identity: { clusterId: "blue", nodeId: 1, state: "member", peers: [] },
    addresses: { raftAddress: "a:1", httpAddress: "" },
    join: ["a:1", "a:2", "b:2"],
    callOnce: (address) => {
      const response = responses[address];
      return response === undefined ? Promise.reject(new Error("silent")) : Promise.resolve(encode(response));
    },
    transport: { reached: () => [{ id: 4, raftAddress: "b:4" }] },
    known: {
      others: [2, 3, 4].map((id) => ({ id, raftAddress: `old:${id}` })),
      found: (peer) => void found.push(peer),
    },
  });
  search.tick();
  clock.advance(2_000);
  search.tick();
  await new Promise((resolve) => setTimeout(resolve));
  deepStrictEqual(found, [{ id: 2, raftAddress: "b:2" }]);
});
