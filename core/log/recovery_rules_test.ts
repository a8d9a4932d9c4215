import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { entriesAfter, TracedDisk } from "../../tests/support/traced_disk.ts";
import { crc32 } from "../codec/crc32.ts";
import type { Entry } from "../raft/message.ts";
import { type CorruptRange, DamageError, UnknownFormatError } from "./corruption.ts";
import { HardStateFile } from "./hard_state.ts";
import { Log } from "./log.ts";
import type { LogOptions } from "./log_options.ts";
import { encodeNote, encodeRecord, type RecordHeader, writeRecordHeader } from "./record.ts";
import { recoverLog, type RecoverOptions } from "./recovery.ts";
import { LogRepair } from "./repair_log.ts";
import {
  encodeSegmentHeader,
  LOG_BEGIN,
  type LogBase,
  type SegmentHeader,
  segmentPath,
} from "./segment_header.ts";

const CLUSTER_ID = "0".repeat(32);
const ENTRIES = entriesAfter(6);
const entry = (index: number) => ENTRIES[index - 1]!;
const baseAt = (index: number): LogBase =>
  index === 0 ? LOG_BEGIN : { index, term: 1, hash: entry(index).hash };

/** Returns the bytes to store at a position. */
type Part = (position: number) => Uint8Array;

/** By default, a record claims that nothing is synced. */
function record(given: number | Entry, syncedIndex = 0, change: Partial<RecordHeader> = {}): Part {
  const { data, ...fields } = typeof given === "number" ? entry(given) : given;
  return (position) => {
    const bytes = encodeRecord({ ...fields, data }, position, 0);
    const header = {
      ...fields,
      bodyLength: data.length,
      bodyCrc: crc32(data),
      syncedIndex,
      commitIndex: 0,
      position,
    };
    writeRecordHeader(bytes, new DataView(bytes.buffer), 0, { ...header, ...change });
    return bytes;
  };
}

const note = (index: number): Part => (position) => encodeNote(entry(index), position);
const filled = (value: number, length = 72): Part => () => new Uint8Array(length).fill(value);
const badBody = (index: number, syncedIndex = 0): Part => (position) =>
  record(index, syncedIndex)(position).fill(9, 64);

/** A segment: the index that it follows, changes to its header or `null` for a torn one, and its contents. */
type Segment = readonly [number, Partial<SegmentHeader> | null, ...Part[]];

function diskWith(...segments: Segment[]): TracedDisk {
  const disk = new TracedDisk();
  for (const [at, [after, change, ...parts]] of segments.entries()) {
    const startPosition = 10_000 * at;
    const header = {
      base: baseAt(after),
      startPosition,
      syncedIndex: 0,
      beginsLog: after === 0,
      clusterId: new Uint8Array(16),
    };
    let bytes = change === null ? new Uint8Array(64) : encodeSegmentHeader({ ...header, ...change });
    for (const part of parts) bytes = Buffer.concat([bytes, part(startPosition + bytes.length)]);
    disk.putFile(segmentPath(after + 1, startPosition), bytes);
  }
  return disk;
}

const OPTIONS = { clusterId: undefined, base: LOG_BEGIN, onEntry: () => {} };
const rangesOf = (ranges: readonly CorruptRange[]) =>
  ranges.map(({ fromIndex, toIndex }) => `${fromIndex}-${toIndex}`).join(" ");

async function classify(disk: TracedDisk, options: Partial<RecoverOptions> = {}): Promise<string> {
  const { report: { damaged, tornTail, firstIndex, lastIndex } } = await recoverLog(disk, {
    ...OPTIONS,
    ...options,
  });
  strictEqual(disk.openCount, 0);
  return damaged.length > 0
    ? `corrupt ${rangesOf(damaged)}`
    : `${tornTail ? "torn" : "intact"} ${firstIndex}-${lastIndex}`;
}

const open = (disk: TracedDisk, options: Partial<LogOptions> = {}) =>
  Log.open(disk, { clusterId: CLUSTER_ID, ...options });

Deno.test("recovery treats a bad record as a torn tail only above every synced index (promise 6)", async () => {
  const unchained = entriesAfter(1, { ...baseAt(1), hash: 7 })[0]!;
  for (
    const bad of [
      badBody(2),
      filled(9),
      filled(0),
      record(unchained),
      record(2, 0, { position: 8 }),
      filled(0, 0),
    ]
  ) {
    for (const [syncedIndex, outcome] of [[1, "torn 1-1"], [2, "corrupt 2-2"]] as const) {
      strictEqual(await classify(diskWith([0, {}, record(1), bad, record(3, syncedIndex)])), outcome);
    }
  }
  const [newer] = entriesAfter(1, LOG_BEGIN, 2);
  for (
    const [parts, outcome] of [
      [[record(1), record(2), note(2), filled(0)], "intact 1-2"],
      [[record(1), record(2), record(2)], "torn 1-2"],
      [[record(1), record(2), record(1)], "torn 1-2"],
      [[record(1), filled(9, 8)], "torn 1-1"],
      [[record(1), (position) => record(2)(position).subarray(0, 70)], "torn 1-1"],
      [[record(newer!), record(entriesAfter(1, newer)[0]!)], "torn 1-1"],
      [[record(1), filled(9, 144), record(4, 3), badBody(5, 4), record(6, 4)], "corrupt 2-3"],
      [[record(1), record(4, 3), badBody(5, 5), record(2)], "corrupt 2-3 5-5"],
      [[record(1), note(3)], "corrupt 2-3"],
    ] as [Part[], string][]
  ) strictEqual(await classify(diskWith([0, {}, ...parts])), outcome);
});

Deno.test("Log.open() counts an index in a .db file as synced, unless the snapshot covers it (promise 6)", async () => {
  for (const last of [badBody(3), filled(0)]) {
    const disk = () => diskWith([0, {}, record(1), record(2), last]);
    strictEqual((await open(disk(), { publishedIndex: 2 })).log.lastIndex(), 2);
    await rejects(open(disk(), { publishedIndex: 3 }), (error) => {
      return error instanceof DamageError && rangesOf(error.damaged) === "3-3" && error.highestIndex === 3;
    });
    await rejects(open(disk(), { publishedIndex: 4, base: baseAt(3) }), DamageError);
    const { log, restarted, recovery } = await open(disk(), { publishedIndex: 3, base: baseAt(3) });
    deepStrictEqual([restarted, log.firstIndex(), log.syncedIndex], [true, 4, 3]);
    strictEqual(recovery.tornTail?.why.includes("missing") ?? false, false);
  }
});

Deno.test("recovery needs no entry that the snapshot covers", async () => {
  const disk = diskWith([0, {}, record(1), badBody(2), record(3, 2)]);
  deepStrictEqual(
    [await classify(disk, { base: baseAt(1) }), await classify(disk, { base: baseAt(2) })],
    ["corrupt 2-2", "torn 1-1"],
  );
});

Deno.test("recovery treats a read error as corruption, even above the synced index (promise 6)", async () => {
  const [first, second] = entriesAfter(2, LOG_BEGIN, 1, 4_032);
  for (
    const [offset, outcome] of [
      [0, /^corrupt 1-1/],
      [4_096, /^corrupt 1-1/],
      [8_192, /^corrupt 2-2$/],
    ] as const
  ) {
    const disk = diskWith([0, {}, record(first!), record(second!)]);
    disk.failReads(segmentPath(1, 0), offset, offset + 1);
    strictEqual(outcome.test(await classify(disk)), true, `${offset}`);
  }
  const [aligned] = entriesAfter(1, LOG_BEGIN, 1, 3_968);
  for (
    const [segment, offset, outcome] of [
      [[0, {}, record(aligned!), filled(0)], 4_096, "corrupt 2-2"],
      [[0, {}], 0, "corrupt 1-1"],
    ] as const
  ) {
    const disk = diskWith(segment);
    disk.failReads(segmentPath(1, 0), offset, offset + 1);
    strictEqual(await classify(disk), outcome);
    strictEqual((await recoverLog(disk, OPTIONS)).report.damaged[0]?.why.includes("read error"), true);
  }
});

Deno.test("recovery joins segments only if each continues the previous one (promise 6)", async () => {
  const first: Segment = [0, {}, record(1), record(2, 1), record(3, 2)];
  const cases: [Segment[], string, number?][] = [
    [[first, [3, {}, record(4)]], "intact 1-4"],
    [[first, [1, { syncedIndex: 1 }]], "intact 1-1"],
    [[first, [1, null]], "torn 1-1"],
    [[[0, {}, record(1), filled(9)], [1, { syncedIndex: 1 }]], "intact 1-1"],
    [[[0, {}, record(1, 3)], [1, { syncedIndex: 1 }]], "intact 1-1"],
    [[[0, {}, record(1, 3)], [1, null]], "torn 1-1"],
    [[[2, { syncedIndex: 2 }], [2, null]], "torn 3-2"],
    [[first, [3, { base: { ...baseAt(3), hash: 7 }, syncedIndex: 2 }, record(4)]], "torn 1-3"],
    [[first, [3, { base: { ...baseAt(3), term: 2 }, syncedIndex: 3 }]], "corrupt 3-3"],
    [[first, [3, { base: baseAt(2) }, record(4)]], "torn 1-3"],
    [[first, [3, { startPosition: 8 }, record(4, 4)]], "corrupt 4-4"],
    [[first, [5, { syncedIndex: 3 }, record(6)]], "torn 1-3"],
    [[first, [5, { syncedIndex: 4 }, record(6)]], "corrupt 4-5"],
    [[[0, {}, record(1), filled(9, 144), record(4, 3)], [2, { syncedIndex: 2 }]], "corrupt 2-2"],
    [[[0, {}, record(1), record(3, 2)], [2, { syncedIndex: 1 }]], "torn 1-1"],
    [[first, [4, { beginsLog: true, syncedIndex: 4 }, record(5)]], "intact 5-5", 4],
    [[[2, {}, record(3)]], "intact 1-0"],
    [[[2, null, record(3)]], "intact 1-0"],
    [[[2, {}, record(3)]], "intact 3-3", 2],
    [[[2, null]], "torn 3-2", 2],
    [[[2, { beginsLog: true }]], "intact 3-2"],
    [[[2, { syncedIndex: 1 }, record(3)]], "intact 3-3"],
    [[[2, null, record(3)], [3, { syncedIndex: 3 }]], "corrupt 1-2 3-3 1-4"],
  ];
  for (const [at, [segments, outcome, base = 0]] of cases.entries()) {
    const found = await classify(diskWith(...segments), { base: baseAt(base) });
    strictEqual(found, outcome, `case ${at}: ${found}`);
  }
});

Deno.test("recoverLog() separates the durable entries from the tail, and the live files from the dead", async () => {
  const disk = diskWith(
    [0, {}, record(1), record(2, 1)],
    [2, {}, record(3, 2)],
    [
      2,
      { syncedIndex: 2 },
      record(3, 2, { commitIndex: 9 }),
      record(4, 3),
      badBody(5),
      record(6),
      filled(0, 3),
    ],
  );
  disk.putFile("raft/log/tail.tmp", new Uint8Array(1));
  disk.putFile("raft/log/notes", new Uint8Array(1));
  for (const [takesAll, indexes] of [[false, [1, 2, 3]], [true, [1, 2, 3, 4, 6]]] as const) {
    const seen: number[] = [];
    const recovered = await recoverLog(disk, {
      ...OPTIONS,
      takesAll,
      onEntry: ({ index }) => seen.push(index),
    });
    const { table, tail, report, segments, dead, endPosition, notedIndex } = recovered;
    deepStrictEqual(
      [seen, table.lastIndex, notedIndex, tail.base, tail.lastIndex],
      [indexes, 3, 3, baseAt(3), 4],
    );
    deepStrictEqual([report.commitIndex, report.highestIndex, endPosition], [4, 6, 20_360]);
    deepStrictEqual(
      [segments.map(({ startPosition }) => startPosition), dead],
      [[0, 20_000], [segmentPath(3, 10_000)]],
    );
    strictEqual(disk.take(), `sync 1, sync 3, sync 3, ${takesAll ? "" : "remove tail.tmp, "}sync raft/log`);
  }
  disk.putFile(segmentPath(5, 30_000), new Uint8Array(0));
  strictEqual((await recoverLog(disk, OPTIONS)).endPosition, 30_064);
});

Deno.test("recovery never truncates a record or a segment of a newer version", async () => {
  await rejects(classify(diskWith([0, {}, record(1, 0, { type: 3 as 2 })])), UnknownFormatError);
  const disk = diskWith([0, {}]);
  const header = disk.contentOf(segmentPath(1, 0)).fill(2, 4, 5);
  new DataView(header.buffer).setUint32(60, crc32(header.subarray(0, 60)), true);
  disk.putFile(segmentPath(1, 0), header);
  await rejects(classify(disk), UnknownFormatError);
});

Deno.test("Log.open() copies an unsynced tail, and names the copy only when it is durable (promise 1)", async () => {
  const disk = diskWith(
    [0, {}, record(1)],
    [1, { syncedIndex: 1 }, record(2, 1, { commitIndex: 1 }), record(3), badBody(4)],
  );
  const [seen, events]: unknown[][] = [[], []];
  const onEntry = ({ index }: Entry, position: number) => seen!.push([index, position]);
  const { log, restarted } = await open(disk, { onEntry, events: { event: (name) => events!.push(name) } });
  strictEqual(
    disk.take(),
    "sync raft, sync ., sync 1, sync 2, sync raft/log, create tail.tmp, write tail.tmp, sync tail.tmp, " +
      "write tail.tmp, sync tail.tmp, rename 2, sync raft/log, remove 2",
  );
  deepStrictEqual([seen, events, restarted], [[[1, 128], [2, 10_408], [3, 10_480]], ["log_tail_cut"], false]);
  deepStrictEqual(
    [log.entries(1, 3, Infinity), log.syncedIndex, log.endPosition],
    [ENTRIES.slice(0, 3), 3, 10_488],
  );
  await log.close();
  strictEqual((await open(disk)).recovery.commitIndex, 1);
  strictEqual(disk.take(), "sync raft, sync ., sync 1, sync 2, sync raft/log");
  disk.flipBit(segmentPath(2, 10_280), 200, 0);
  strictEqual(await classify(disk), "corrupt 3-3");
});

Deno.test("Log.open() reports a disk that is too full for the tail, and loses nothing", async () => {
  const disk = diskWith([0, {}, record(1), record(2)]);
  disk.capacityBytes = disk.usedBytes + 100;
  await rejects(open(disk), { code: "disk_full", message: /its last 2 entries/ });
  disk.capacityBytes = Infinity;
  disk.failAt("sync tail.tmp", new Error("it failed"));
  await rejects(open(disk), { message: "it failed" });
  strictEqual(await classify(disk), "intact 1-2");
});

Deno.test("Log.open() restarts the log unless it has the snapshot's entry, and rejects a gap of one entry", async () => {
  const disk = () => diskWith([2, { beginsLog: true, syncedIndex: 2 }, record(3), note(3)]);
  for (
    const [base, isRestarted] of [
      [baseAt(2), false],
      [baseAt(3), false],
      [{ ...baseAt(3), term: 2 }, true],
      [{ ...baseAt(3), hash: 2 }, true],
    ] as const
  ) {
    const { log, restarted } = await open(disk(), { base });
    deepStrictEqual(
      [restarted, log.termAt(base.index), log.hashAt(base.index)],
      [isRestarted, base.term, base.hash],
    );
  }
  await rejects(open(disk(), { base: baseAt(1) }), { message: /entry 2 in / });
});

Deno.test("LogRepair proves a copy by its header, the next record, a note or the next segment (promise 6)", async () => {
  const other = entriesAfter(1, baseAt(1), 2)[0]!;
  for (
    const segments of [
      [[0, {}, record(1), badBody(2)]],
      [[0, {}, record(1), filled(9), record(3, 2)]],
      [[0, {}, record(1), filled(9), note(2)]],
      [[0, {}, record(1), filled(9), record(4)], [2, { syncedIndex: 2 }]],
      [[0, {}, record(1), record(5)], [2, { syncedIndex: 2 }]],
      [[0, {}, record(1)], [1, { syncedIndex: 1 }, filled(9), record(3, 2)]],
    ] as Segment[][]
  ) {
    const disk = diskWith(...segments);
    const repair = new LogRepair(disk, { ...OPTIONS, publishedIndex: 2 });
    for (const copy of [null, other, { ...entry(2), index: 3 }, { ...entry(2), hash: 7 }]) {
      deepStrictEqual(
        [await repair.run(() => Promise.resolve(copy)), disk.take().includes("write")],
        [false, false],
      );
    }
    strictEqual(await repair.run((index) => Promise.resolve(entry(index))), true);
    deepStrictEqual([/^write (\d), sync \1, sync 1/.test(disk.take()), disk.openCount], [true, 0]);
  }
});

Deno.test("LogRepair writes nothing without a proof, or beyond the corrupt range", async () => {
  for (
    const segments of [
      [],
      [[0, {}, record(1), filled(9)]],
      [[0, {}, record(1), filled(9)], [2, null]],
      [[0, {}, record(1), filled(9, 64), record(3, 2)]],
    ] as Segment[][]
  ) {
    const disk = diskWith(...segments);
    disk.makeDirectory("raft/log");
    const repair = new LogRepair(disk, { ...OPTIONS, publishedIndex: 2 });
    const isIntact = await repair.run((index) => Promise.resolve(entry(index)));
    deepStrictEqual([isIntact, disk.take().includes("write")], [false, false]);
  }
});

Deno.test("Log.open(), LogRepair and HardStateFile wait for every sync (promise 1)", async () => {
  for (
    const work of [
      (disk) => open(disk),
      (disk) => open(disk, { base: baseAt(5) }),
      (disk) =>
        new LogRepair(disk, { ...OPTIONS, publishedIndex: 3 }).run((index) => Promise.resolve(entry(index))),
      (disk) => open(disk).then(({ log }) => log.repair(entry(2))),
      (disk) =>
        HardStateFile.open(disk).then((file) =>
          file.saveBase({ ...baseAt(1), membership: new Uint8Array(0) })
        ),
    ] as ((disk: TracedDisk) => Promise<unknown>)[]
  ) {
    const start = () => diskWith([0, {}, record(1), record(2), badBody(3)]);
    const first = start();
    await work(first);
    for (const [failing] of first.take().match(/sync/g)!.entries()) {
      const disk = start();
      let count = 0;
      disk.onTrace = (operation) => {
        if (operation.startsWith("sync") && count++ === failing) throw new Error("it failed");
      };
      await rejects(work(disk), { message: "it failed" });
    }
  }
});
