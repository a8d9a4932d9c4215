import { deepEqual, notEqual, ok, rejects } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { SimDisk } from "../../../tests/support/sim_disk.ts";
import { NODE_IDENTITY_PATH, type NodeIdentity, readNodeIdentity } from "../../log/node_identity.ts";
import { FirstStart } from "./first_start.ts";
import type { SelfReport } from "./bootstrap.ts";
import { servePeerCall } from "../calls/peer_calls.ts";

const OWN = "127.0.0.1:7001";
const OTHER = "127.0.0.1:7002";

/**
 * Starts the first of two initial nodes. The test acts as the second node, which has the given birth id and
 * saves the membership that the first node chooses.
 */
async function found(disk: SimDisk, birthId: string): Promise<NodeIdentity> {
  const clock = new ManualClock();
  const self = { raftAddress: OTHER, httpAddress: "127.0.0.1:4002", birthId };
  const other = (): SelfReport => {
    const first = readNodeIdentity(disk)?.first;
    return first?.founders.some((initialNode) => initialNode.birthId === birthId)
      ? { kind: "founding", self, first }
      : { kind: "empty", self, join: [OWN, OTHER] };
  };
  const firstStart = new FirstStart({
    disk,
    clock,
    random: new SeededRandom(birthId.length),
    events: { event: () => {} },
    addresses: { raftAddress: OWN, httpAddress: "127.0.0.1:4001" },
    join: [OTHER, OWN],
    callOnce: (_to, method, body) =>
      servePeerCall({ who: () => Promise.resolve(other()) }, { id: 0 }, method, body),
  });
  let identity: NodeIdentity | undefined;
  firstStart.run(readNodeIdentity(disk)).then((result) => (identity = result));
  for (let i = 0; i < 200 && identity === undefined; i++) {
    clock.advance(50);
    await new Promise((resolve) => setTimeout(resolve, 0));
  }
  ok(identity !== undefined, "the cluster was not bootstrapped");
  return identity;
}

Deno.test("FirstStart abandons an interrupted bootstrap if the only other initial node lost its disk", async () => {
  const disk = new SimDisk({ seed: 1 });
  const first = await found(disk, "disk");
  // Recreate the state after a crash between writing the log and updating `node.json`.
  const { birthId, clusterId } = first;
  ok(birthId !== undefined);
  const founders = [{ raftAddress: OWN, birthId }, { raftAddress: OTHER, birthId: "disk" }];
  const joining = {
    formatVersion: 1,
    clusterId: "",
    nodeId: 0,
    state: "joining",
    peers: [],
    joinToken: birthId,
  };
  const text = JSON.stringify({ ...joining, first: { clusterId, entry: "{}", founders } });
  disk.putFile(NODE_IDENTITY_PATH, new TextEncoder().encode(text));

  const second = await found(disk, "new disk");
  notEqual(second.clusterId, clusterId);
  deepEqual([second.nodeId, second.birthId, second.peers], [1, birthId, [{ id: 2, raftAddress: OTHER }]]);
});

Deno.test("FirstStart fails without writing anything if no cluster is specified", async () => {
  const disk = new SimDisk({ seed: 1 });
  const firstStart = new FirstStart({
    disk,
    clock: new ManualClock(),
    random: new SeededRandom(1),
    events: { event: () => {} },
    addresses: { raftAddress: OWN, httpAddress: "127.0.0.1:4001" },
    join: [],
    callOnce: () => Promise.reject(new Error("No call was expected")),
  });
  await rejects(
    firstStart.run(undefined),
    /join an existing cluster with --join, or create a new one with --bootstrap/,
  );
  ok(!disk.exists(NODE_IDENTITY_PATH));
});
