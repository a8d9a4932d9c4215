import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { SimDisk } from "../../tests/support/sim_disk.ts";
import { DIRECTORY_VERSIONS } from "../base/versions.ts";
import { type NodeIdentity, readNodeIdentity } from "../log/node_identity.ts";
import { RecordedPeers } from "./recorded_peers.ts";

Deno.test("RecordedPeers writes node.json only when the addresses change", async () => {
  const disk = new SimDisk({ seed: 1 });
  const identity: NodeIdentity = { state: "member", clusterId: "blue", nodeId: 4, peers: [] };
  const addresses = { raftAddress: "127.0.0.1:4", httpAddress: "" };
  const recorded = new RecordedPeers({ disk, events: { event: () => {} }, addresses, identity });
  const peers = [{ id: 7, raftAddress: "127.0.0.1:7" }];
  recorded.update(peers);
  await recorded.close();
  deepStrictEqual(readNodeIdentity(disk), { ...identity, peers, raftAddress: addresses.raftAddress });
  const { operationCount } = disk;
  recorded.update([...peers]);
  await recorded.close();
  strictEqual(disk.operationCount, operationCount);
});

Deno.test("RecordedPeers reports a failed sync as an error that is safe to retry, and keeps its version", async () => {
  const disk = new SimDisk({ seed: 1 });
  const identity: NodeIdentity = { state: "member", clusterId: "blue", nodeId: 4, peers: [] };
  const addresses = { raftAddress: "127.0.0.1:4", httpAddress: "" };
  const recorded = new RecordedPeers({ disk, events: { event: () => {} }, addresses, identity });
  disk.failNextSyncs(1);
  const raise = () => recorded.raiseFormat(DIRECTORY_VERSIONS.max);
  await rejects(raise(), { code: "data_damaged", retry: "safe", message: /node\.json.*Input\/output error/ });
  strictEqual(recorded.formatVersion, DIRECTORY_VERSIONS.min);
  await raise();
  strictEqual(readNodeIdentity(disk)!.formatVersion, DIRECTORY_VERSIONS.max);
});
