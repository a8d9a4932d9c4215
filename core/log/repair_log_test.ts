import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { SimDisk } from "../../tests/support/sim_disk.ts";
import { type Entry, EntryType } from "../raft/message.ts";
import { Log } from "./log.ts";
import { clusterIdBytes } from "./node_identity.ts";
import { chainHash } from "./record.ts";
import { LogRepair } from "./repair_log.ts";
import { SEGMENT_HEADER_BYTES } from "./segment_header.ts";
import { sized } from "../../tests/support/rotation.ts";

const CLUSTER_ID = "0123456789abcdef0123456789abcdef";
const BEGIN = { index: 0, term: 0, hash: 0 };
const COUNT = 12;

function openLog(disk: SimDisk) {
  return Log.open(disk, { clusterId: CLUSTER_ID, segmentBytesMax: 900, fillAheadBytes: 0, base: BEGIN });
}

/** Writes entries across several segments and syncs after each. `seed` determines their data. */
async function sample(seed: number, hasNote = false): Promise<{ disk: SimDisk; entries: readonly Entry[] }> {
  const disk = new SimDisk({ seed: 1 });
  const { log } = await openLog(disk);
  const entries: Entry[] = [];
  for (let index = 1; index <= COUNT; index++) {
    const data = new SeededRandom(seed * index).bytes(90 + index);
    const hash = chainHash(entries.at(-1)?.hash ?? 0, 1, index, EntryType.data, data);
    entries.push({ index, term: 1, type: EntryType.data, hash, data });
    log.append(entries.slice(-1), index - 1);
    await log.sync();
  }
  if (hasNote) await log.noteEnd();
  await log.close();
  return { disk, entries };
}

function repair(disk: SimDisk, offered: readonly Entry[]): Promise<boolean> {
  const options = { clusterId: clusterIdBytes(CLUSTER_ID), base: BEGIN };
  return new LogRepair(disk, options).run((index) => Promise.resolve(offered[index - 1] ?? null));
}

/** Returns the contents of the log's files. */
function contents(disk: SimDisk): Record<string, Uint8Array> {
  return Object.fromEntries(
    disk.list("raft/log").map((name) => [name, disk.contentOf(`raft/log/${name}`)]),
  );
}

Deno.test("LogRepair repairs a flipped bit anywhere in a record (promise 6)", async () => {
  const { disk, entries } = await sample(1);
  const paths = disk.list("raft/log").map((name) => `raft/log/${name}`);
  ok(paths.length > 2);
  for (const path of paths) {
    for (let offset = SEGMENT_HEADER_BYTES; offset < disk.contentOf(path).length; offset += sized(7, 3)) {
      const corrupt = disk.clone(2);
      corrupt.flipBit(path, offset, offset % 8);
      ok(await repair(corrupt, entries), `byte ${offset} of ${path}`);
      const { log } = await openLog(corrupt);
      // The last entry is not recorded as durable, so it may be dropped as a torn tail.
      ok(log.lastIndex() >= COUNT - 1);
      const found = log.entries(1, log.lastIndex(), Infinity);
      deepStrictEqual(found.map(({ hash }) => hash), entries.slice(0, found.length).map(({ hash }) => hash));
      await log.close();
    }
  }
});

Deno.test("LogRepair repairs the last entry if a note marks it as durable (promise 6)", async () => {
  const { disk, entries } = await sample(1, true);
  const path = `raft/log/${disk.list("raft/log").at(-1)}`;
  for (let offset = SEGMENT_HEADER_BYTES; offset < disk.contentOf(path).length; offset++) {
    const corrupt = disk.clone(2);
    corrupt.flipBit(path, offset, offset % 8);
    ok(await repair(corrupt, entries), `byte ${offset}`);
    const { log } = await openLog(corrupt);
    strictEqual(log.hashAt(COUNT), entries.at(-1)?.hash, `byte ${offset}`);
    await log.close();
  }
});

Deno.test("LogRepair restores consecutive lost records and a missing segment", async () => {
  const { disk, entries } = await sample(1);
  const [, second] = disk.list("raft/log");
  const path = `raft/log/${second}`;
  const zeros = disk.clone(2);
  zeros.putFile(path, disk.contentOf(path).fill(0, 100));
  ok(await repair(zeros, entries));
  const gone = disk.clone(2);
  gone.remove(path);
  ok(await repair(gone, entries));
  for (const repaired of [zeros, gone]) {
    const { log } = await openLog(repaired);
    strictEqual(log.hashAt(COUNT), entries.at(-1)?.hash);
    await log.close();
  }
});

Deno.test("LogRepair writes only entries that it can verify", async () => {
  const { disk, entries } = await sample(1);
  const { entries: others } = await sample(2);
  const path = `raft/log/${disk.list("raft/log")[1]}`;
  for (const offset of [70, 200]) {
    disk.flipBit(path, offset, 0);
    const before = contents(disk);
    // Offer a different history, a mix of both histories, and an incomplete history.
    const mixed = entries.map((entry, i) => i % 2 === 0 ? entry : others[i] as Entry);
    for (const offered of [others, mixed, entries.slice(0, 2)]) {
      strictEqual(await repair(disk, offered), false);
      deepStrictEqual(contents(disk), before);
    }
  }
});

Deno.test("LogRepair gives up if the disk does not retain the repair", async () => {
  const { disk, entries } = await sample(1);
  const path = `raft/log/${disk.list("raft/log")[1]}`;
  disk.failReads(path, 70, 80);
  strictEqual(await repair(disk, entries), false);
});

Deno.test("LogRepair continues with another peer if one lacks some entries", async () => {
  const { disk, entries } = await sample(1);
  for (const segment of disk.list("raft/log").slice(0, 2)) disk.flipBit(`raft/log/${segment}`, 200, 0);
  const repair = new LogRepair(disk, { clusterId: clusterIdBytes(CLUSTER_ID), base: BEGIN });
  await rejects(repair.run(() => Promise.reject(new Error("no connection"))));
  strictEqual(
    await repair.run((index) => Promise.resolve(index < 5 ? entries[index - 1] as Entry : null)),
    false,
  );
  strictEqual(
    await repair.run((index) => Promise.resolve(index < 5 ? null : entries[index - 1] as Entry)),
    true,
  );
});
