import assert from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { SimDisk } from "../../tests/support/sim_disk.ts";
import { DamageError, UnknownFormatError } from "./corruption.ts";
import {
  clusterIdBytes,
  drawId,
  NODE_IDENTITY_PATH,
  type NodeIdentity,
  readNodeIdentity,
  writeNodeIdentity,
} from "./node_identity.ts";

const IDENTITY: NodeIdentity = {
  clusterId: "00112233445566778899aabbccddeeff",
  nodeId: 3,
  state: "member",
  peers: [{ id: 1, raftAddress: "127.0.0.1:7001" }],
  birthId: "ab",
};

function put(disk: SimDisk, text: string): void {
  disk.putFile(NODE_IDENTITY_PATH, new TextEncoder().encode(text));
}

Deno.test("readNodeIdentity() returns what was written, or undefined in a new directory", async () => {
  const disk = new SimDisk({ seed: 1 });
  assert.equal(readNodeIdentity(disk), undefined);
  const { birthId: _, ...joining } = { ...IDENTITY, state: "joining" as const, nodeId: 0 };
  await writeNodeIdentity(disk, joining);
  disk.crash();
  assert.deepEqual(readNodeIdentity(disk), joining);
  await writeNodeIdentity(disk, IDENTITY);
  disk.crash();
  assert.deepEqual(readNodeIdentity(disk), IDENTITY);
});

Deno.test("readNodeIdentity() rejects corrupt files and newer formats", () => {
  const disk = new SimDisk({ seed: 2 });
  const intact = { formatVersion: 1, ...IDENTITY };
  for (
    const change of [
      { nodeId: 0 },
      { nodeId: "3" },
      { state: "leader" },
      { peers: [{ id: "1" }] },
      {
        clusterId: 1,
      },
      { formatVersion: 0 },
      { peerVersions: { 1: "15" } },
    ]
  ) {
    put(disk, JSON.stringify({ ...intact, ...change }));
    assert.throws(() => readNodeIdentity(disk), DamageError);
  }
  for (const text of ["", "{", "[]", "null"]) {
    put(disk, text);
    assert.throws(() => readNodeIdentity(disk), DamageError);
  }
  put(disk, JSON.stringify({ ...intact, formatVersion: 6 }));
  assert.throws(() => readNodeIdentity(disk), UnknownFormatError);
});

Deno.test("every version of node.json opens, and is written as one that the last release reads unless it was raised", async () => {
  const disk = new SimDisk({ seed: 3 });
  const { birthId: joinToken, ...stored } = IDENTITY;
  for (const [formatVersion, written] of [[1, 4], [2, 4], [3, 4], [4, 4], [5, 5]]) {
    put(disk, JSON.stringify({ formatVersion, hasOwnTables: true, ...stored, joinToken }));
    const identity = readNodeIdentity(disk)!;
    assert.deepEqual(identity, { ...IDENTITY, ...written === 5 && { formatVersion } });
    await writeNodeIdentity(disk, identity);
    assert.equal(
      JSON.parse(new TextDecoder().decode(disk.contentOf(NODE_IDENTITY_PATH))).formatVersion,
      written,
    );
  }
});

Deno.test("clusterIdBytes() reads 32 hexadecimal digits", () => {
  assert.deepEqual([...clusterIdBytes(IDENTITY.clusterId)].slice(0, 3), [0, 0x11, 0x22]);
  assert.throws(() => clusterIdBytes("xyz"), /Cannot use cluster id "xyz"/);
  assert.equal(drawId(new SeededRandom(1)).length, 32);
});
