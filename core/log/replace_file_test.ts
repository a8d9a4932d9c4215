import { deepStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import { watch } from "../../tests/support/call_script.ts";
import { TracedDisk } from "../../tests/support/traced_disk.ts";
import { NodeError } from "../base/errors.ts";
import { HardStateFile } from "./hard_state.ts";
import { readNodeIdentity, writeNodeIdentity } from "./node_identity.ts";
import { readWholeFile, replaceFile } from "./replace_file.ts";

const replacing = (path: string, directory: string) =>
  `truncate ${path}.tmp, write ${path}.tmp, sync ${path}.tmp, rename ${path}, sync ${directory}`;

Deno.test("replaceFile() syncs the contents before the rename, and the directory after it (promise 1)", async () => {
  for (const [path, directory] of [["file", "."], ["a/b/file", "a/b"]] as const) {
    const disk = new TracedDisk();
    disk.putFile(`${path}.tmp`, new Uint8Array(9));
    await replaceFile(disk, path, Uint8Array.of(1));
    deepStrictEqual(
      [disk.take(), readWholeFile(disk, path), disk.openCount],
      [replacing(path, directory), Uint8Array.of(1), 0],
    );
  }
});

Deno.test("HardStateFile.open() makes the vote that it read durable, even on a full disk (promise 1)", async () => {
  const disk = new TracedDisk();
  const base = { index: 3, term: 1, hash: 5, membership: Uint8Array.of(6) };
  const first = await HardStateFile.open(disk);
  strictEqual(disk.take(), "make_directory raft, sync .");
  await first.saveBase(base);
  await first.save({ term: 2, vote: 1 });
  disk.take();
  disk.failAt("write raft/state.tmp", new NodeError("disk_full", "The disk is full"));
  const second = await HardStateFile.open(disk);
  strictEqual(
    disk.take(),
    "sync ., create raft/state.tmp, truncate raft/state.tmp, write raft/state.tmp, sync raft",
  );
  deepStrictEqual([second.value, second.base], [{ term: 2, vote: 1 }, base]);
  await HardStateFile.open(disk);
  strictEqual(
    disk.take(),
    `sync ., remove raft/state.tmp, create raft/state.tmp, ${replacing("raft/state", "raft")}`,
  );
  disk.failAt("sync raft/state.tmp", new Error("it failed"));
  await rejects(HardStateFile.open(disk), { message: "it failed" });
});

Deno.test("HardStateFile reports a base only when it is durable, and closes after its last write", async () => {
  const disk = new TracedDisk();
  const file = await HardStateFile.open(disk);
  await file.save({ term: 2, vote: 1 });
  disk.syncMode = "manual";
  const bases = [3, 4].map((index) => ({ index, term: 1, hash: 5, membership: Uint8Array.of(6) }));
  const [first, second, closing] = [...bases.map((base) => file.saveBase(base)), file.close()].map(watch);
  for (let count = 0; count < 3; count++) {
    disk.completeSync();
    deepStrictEqual(
      [await second!(), await closing!(), file.base === bases[1]],
      ["pending", "pending", false],
    );
  }
  disk.completeSync();
  deepStrictEqual(
    [await first!(), await closing!(), file.base, file.value],
    ["done", "done", bases[1], {
      term: 2,
      vote: 1,
    }],
  );
});

Deno.test("node.json keeps every field, and a file with any invalid field is corrupt", async () => {
  const disk = new TracedDisk();
  const first = { clusterId: "id", entry: "{}", founders: [{ raftAddress: "a:1", birthId: "b" }] };
  const peers = [{ id: 2, raftAddress: "a:2" }];
  const identity = {
    clusterId: "id",
    nodeId: 1,
    state: "recovering",
    peers,
    raftAddress: "a:1",
    birthId: "b",
    first,
  } as const;
  for (const more of [{}, { formatVersion: 5, peerVersions: { 2: 15 } }]) {
    await writeNodeIdentity(disk, { ...identity, ...more });
    disk.putFile("node.json.tmp", new Uint8Array(1));
    deepStrictEqual([readNodeIdentity(disk), disk.list("")], [{ ...identity, ...more }, ["node.json"]]);
  }
  const stored = JSON.parse(new TextDecoder().decode(readWholeFile(disk, "node.json")));
  const read = (change: object) => {
    disk.putFile("node.json", new TextEncoder().encode(JSON.stringify({ ...stored, ...change })));
    return readNodeIdentity(disk);
  };
  strictEqual(read({ state: "joining", nodeId: 0 })?.nodeId, 0);
  throws(() => read({ formatVersion: 6 }), { name: "UnknownFormatError" });
  const withEachField = (value: object) => Object.keys(value).map((field) => ({ ...value, [field]: true }));
  for (
    const change of [
      ...[{ formatVersion: 0 }, { formatVersion: "5" }, { clusterId: 1 }, { nodeId: 1.5 }, { nodeId: 0 }],
      ...[{ state: "joining", nodeId: -1 }, { state: "other" }, { peers: {} }, { joinToken: 1 }],
      ...[null, ...withEachField(peers[0]!)].map((peer) => ({ peers: [...peers, peer] })),
      ...[null, ...withEachField(first)].map((first) => ({ first })),
      ...withEachField(first.founders[0]!).map((founder) => ({
        first: { ...first, founders: [...first.founders, founder] },
      })),
    ]
  ) throws(() => read(change), { name: "DamageError" }, JSON.stringify(change));
});
