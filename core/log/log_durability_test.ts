import { deepStrictEqual, ok, rejects, strictEqual, throws } from "node:assert/strict";
import { idle } from "../../tests/support/call_script.ts";
import { entriesAfter, TracedDisk } from "../../tests/support/traced_disk.ts";
import { NodeError } from "../base/errors.ts";
import { DamageError } from "./corruption.ts";
import { Log } from "./log.ts";
import type { LogOptions } from "./log_options.ts";
import { chainHash, encodeRecord, readRecordHeader, type RecordHeader } from "./record.ts";
import { decodeSegmentHeader, type SegmentHeader } from "./segment_header.ts";

const ENTRIES = entriesAfter(9);
const FULL = new NodeError("disk_full", "The disk is full");
const BROKEN = new Error("Input/output error");
/** A segment holds exactly two entries. */
const OPTIONS = { clusterId: "0".repeat(32), segmentBytesMax: 64 + 2 * 72, fillAheadBytes: 0 };

/** Returns a log whose entries were synced one by one. */
async function start(count: number, options: Partial<LogOptions> = {}) {
  const disk = new TracedDisk();
  const { log } = await Log.open(disk, { ...OPTIONS, ...options });
  const append = (last: number) => log.append(ENTRIES.slice(log.lastIndex(), last), 0);
  for (let index = 1; index <= count; index++) {
    append(index);
    await log.sync();
  }
  disk.take();
  const replaceFrom = (index: number, count = 1) => log.append(entriesAfter(count, ENTRIES[index - 2], 2), 1);
  const sync = () => log.sync().then(() => disk.take());
  const headerOf = (index: number) => {
    const [bytes, position] = [new Uint8Array(64), log.positionOf(index) - 64];
    log.readAt(position, bytes);
    return readRecordHeader(bytes, new DataView(bytes.buffer), 0, position) as RecordHeader;
  };
  const corrupt = (index: number) => {
    const { path, offset } = log.fileAt(log.positionOf(index))!;
    disk.flipBit(path, offset + 1, 0);
  };
  const afterCrash = async () => {
    disk.crash();
    return (await Log.open(disk, OPTIONS)).log;
  };
  return { disk, log, append, replaceFrom, sync, headerOf, corrupt, afterCrash };
}

Deno.test("Log.sync() covers every changed file, and the directory if files were created (promise 1)", async () => {
  const { disk, log, append, sync } = await start(1);
  log.append([], 0);
  strictEqual(await sync(), "");
  append(2);
  strictEqual(await sync(), "write 1, sync 1");
  append(5);
  strictEqual(await sync(), "create 3, write 3, create 5, write 5, sync 1, sync 3, sync 5, sync raft/log");
  deepStrictEqual([disk.openCount, log.syncedIndex, log.syncCount], [1, 5, 5]);
  deepStrictEqual([log.writtenBytes, log.endPosition, log.bytes], Array(3).fill(3 * 64 + 5 * 72));
  log.beginFile();
  deepStrictEqual([await sync(), disk.openCount], ["create 6, write 6, sync 6, sync raft/log", 1]);
  log.append(entriesAfter(1, ENTRIES[4], 1, 500), 0);
  strictEqual(await sync(), "write 6, sync 6");
});

Deno.test("Log.syncedIndex excludes entries that were appended or replaced during the sync (promise 1)", async () => {
  for (const [replaced, syncedIndex] of [[undefined, 4], [4, 3], [2, 1]] as const) {
    const { disk, log, append, replaceFrom, headerOf } = await start(2);
    append(4);
    disk.syncMode = "manual";
    const syncing = log.sync();
    if (replaced === undefined) append(5);
    else replaceFrom(replaced, 3);
    deepStrictEqual(
      [log.syncedIndex, headerOf(log.lastIndex()).syncedIndex],
      Array(2).fill(Math.min(2, syncedIndex)),
    );
    disk.completeAllSyncs();
    await syncing;
    strictEqual(log.syncedIndex, syncedIndex);
  }
});

Deno.test("Log deletes superseded files only once their replacement is durable", async () => {
  const events: unknown[] = [];
  const { disk, log, replaceFrom, sync, headerOf } = await start(5, {
    events: { event: (...event) => events.push(event) },
  });
  const { version } = log.segments();
  disk.failAt("write 3", FULL);
  throws(() => replaceFrom(3), FULL);
  deepStrictEqual(
    [log.lastIndex(), log.syncedIndex, events],
    [2, 2, [["log_truncated", {
      from: 3,
      lastIndex: 5,
    }]]],
  );
  deepStrictEqual([await sync(), disk.openCount], ["create 3, write 3, remove 3, sync raft/log", 0]);
  const { endPosition } = log;
  replaceFrom(3);
  disk.failNextSyncs(1, "full");
  await rejects(sync(), { code: "disk_full" });
  disk.take();
  strictEqual(await sync(), "write 3, write 3, sync 3, sync raft/log, remove 3, remove 5");
  deepStrictEqual([endPosition, headerOf(3).position, await sync()], [688, 752, ""]);
  ok(log.segments().version > version);
});

Deno.test("Log cuts off a failed append, and continues at unused positions in a new file", async () => {
  const { disk, log, append, sync, afterCrash } = await start(1);
  disk.failAt("write 3", FULL);
  throws(() => append(3), FULL);
  strictEqual(await sync(), "write 1, create 3, write 3, truncate 1, remove 3, sync 1, sync raft/log");
  deepStrictEqual([log.lastIndex(), disk.usedBytes, log.failure], [1, 136, undefined]);
  append(2);
  deepStrictEqual([await sync(), log.positionOf(2)], ["create 2, write 2, sync 2, sync raft/log", 344 + 128]);
  deepStrictEqual((await afterCrash()).entries(1, 2, Infinity), ENTRIES.slice(0, 2));
});

Deno.test("Log rewrites only unsynced bytes after a sync fails on a full disk (promise 1)", async () => {
  const { disk, log, append, sync, headerOf, afterCrash } = await start(1);
  append(3);
  disk.failNextSyncs(3, "full");
  await rejects(sync(), { code: "disk_full" });
  deepStrictEqual([log.syncedIndex, log.syncCount, disk.take().length > 0], [1, 2, true]);
  strictEqual(await sync(), "write 3, write 1, write 3, sync 1, sync 3, sync raft/log");
  deepStrictEqual([disk.openCount, headerOf(3).syncedIndex], [1, 1]);
  append(4);
  strictEqual(await sync(), "write 3, sync 3");
  deepStrictEqual((await afterCrash()).entries(1, 4, Infinity), ENTRIES.slice(0, 4));
});

Deno.test("Log becomes read-only after any I/O error, even next to a full disk (promise 1)", async () => {
  type Started = Awaited<ReturnType<typeof start>>;
  for (
    const [operation, error, action] of [
      ["write 5", BROKEN, ({ append }) => append(6)],
      ["write 5", BROKEN, ({ log }) => log.noteEnd()],
      ["sync 5", BROKEN, ({ log }) => log.noteEnd()],
      ["remove 1", BROKEN, ({ log }) => log.removeBefore(3)],
      ["write 10", FULL, ({ log }) => log.restart(ENTRIES[8]!)],
      ["sync 7", BROKEN, ({ disk, log, append }) => (append(7), disk.failNextSyncs(1, "full"), log.sync())],
    ] as [string, Error, (started: Started) => unknown][]
  ) {
    const started = await start(5);
    const { disk, log } = started;
    disk.failAt(operation, error);
    await rejects(Promise.try(action, started), error);
    disk.take();
    await rejects(log.sync(), error);
    await rejectsChanges(log, "internal");
    deepStrictEqual([log.failure, disk.take(), log.entries(4, 4, 0)], [error, "", [ENTRIES[3]]]);
  }
});

async function rejectsChanges(log: Log, code: string): Promise<void> {
  const next = ENTRIES.slice(log.lastIndex());
  for (
    const change of [
      () => log.append(next, 0),
      () => log.restart(next[0]!),
      () => log.beginFile(),
      () => log.removeBefore(9),
    ]
  ) {
    throws(change, { code });
  }
  await rejects(log.repair(ENTRIES[3]!), { code });
  await log.noteEnd();
}

Deno.test("Log.close() waits for a sync and a removal, and closes every file", async () => {
  for (const isRemoving of [false, true]) {
    const { disk, log, append } = await start(5, { cacheBytesMax: 0 });
    log.entries(1, 5, Infinity);
    if (!isRemoving) append(7);
    disk.syncMode = "manual";
    const work = isRemoving ? log.removeBefore(3) : log.sync();
    const closing = log.close();
    await rejects(log.sync(), { code: "stopping" });
    await rejectsChanges(log, "stopping");
    strictEqual(await Promise.race([closing, idle().then(() => "pending")]), "pending");
    disk.syncMode = "immediate";
    disk.completeAllSyncs();
    await Promise.all([work, closing]);
    await log.close();
    strictEqual(disk.openCount, 0);
  }
});

Deno.test("Log.removeBefore() keeps a segment until recovery would recognize its successor as durable", async () => {
  const { disk, log, append, sync } = await start(3);
  const firstAfter = (index: number, isBaseSaved?: boolean) =>
    log.removeBefore(index, isBaseSaved).then(() => log.firstIndex());
  deepStrictEqual([await firstAfter(3), await firstAfter(2, true), disk.take()], [1, 1, ""]);
  append(5);
  strictEqual(await firstAfter(2), 1);
  deepStrictEqual([await firstAfter(5), await firstAfter(5, true)], [1, 3]);
  await sync();
  strictEqual(await firstAfter(5), 3);
  append(6);
  strictEqual(await firstAfter(5), 3);
  await sync();
  deepStrictEqual([await firstAfter(9), log.bytes, log.termAt(4), log.termAt(3)], [5, 208, 1, undefined]);
});

Deno.test("Log.removeBefore() does not trust a synced index from before a truncation", async () => {
  for (const isSyncing of [false, true]) {
    const { disk, log, append, replaceFrom } = await start(5);
    append(6);
    disk.syncMode = "manual";
    const syncing = isSyncing ? log.sync() : undefined;
    replaceFrom(3);
    disk.syncMode = "immediate";
    disk.completeAllSyncs();
    await syncing;
    await log.removeBefore(3);
    strictEqual(log.firstIndex(), 1);
  }
});

Deno.test("Log.removeBefore() deletes the oldest file first between syncs, and resumes after a full disk", async () => {
  const { disk, log } = await start(8);
  disk.failAt("remove 1", FULL);
  await rejects(log.removeBefore(5), FULL);
  strictEqual(disk.take(), "sync raft/log, remove 1");
  void log.removeBefore(7);
  await log.removeBefore(7);
  strictEqual(disk.take(), "sync raft/log, sync raft/log, remove 3, sync raft/log, remove 5, sync raft/log");
});

Deno.test("Log.noteEnd() makes the last entry's corruption detectable, once it is synced (promise 6)", async () => {
  const { disk, log, append, replaceFrom, sync, corrupt, afterCrash } = await start(1);
  const noteEnd = () => (disk.take(), log.noteEnd().then(() => disk.take()));
  strictEqual(await noteEnd(), "");
  append(2);
  strictEqual(await noteEnd(), "");
  await sync();
  disk.failAt("sync 1", FULL);
  deepStrictEqual(
    [await noteEnd(), await noteEnd(), await noteEnd()],
    ["write 1, sync 1", "write 1, sync 1", ""],
  );
  append(3);
  await sync();
  disk.failAt("write 3", FULL);
  deepStrictEqual([await noteEnd(), log.failure], ["write 3", undefined]);
  replaceFrom(3);
  await sync();
  strictEqual(await noteEnd(), "write 3, sync 3");
  corrupt(3);
  await rejects(afterCrash(), DamageError);
  await (await (await start(2)).afterCrash()).noteEnd();
});

Deno.test("Log.restart() and a truncation of everything start a log that supersedes all older files", async () => {
  for (
    const base of [ENTRIES[8]!, { index: 5, term: 3, hash: 7 }, { index: 3, term: 3, hash: 7 }, undefined]
  ) {
    const { disk, log, replaceFrom, sync } = await start(5);
    if (base === undefined) replaceFrom(1);
    else log.restart(base);
    const { list } = log.segments();
    const { beginsLog, syncedIndex } = decodeSegmentHeader(disk.contentOf(list[0]!.path)) as SegmentHeader;
    deepStrictEqual(
      [list.length, beginsLog, syncedIndex, log.syncedIndex],
      [1, true, base?.index ?? 0, base?.index ?? 0],
    );
    ok((await sync()).endsWith("sync raft/log, remove 1, remove 3, remove 5"));
    if (base === undefined) continue;
    const entries = entriesAfter(2, base, 3);
    log.append(entries, 0);
    deepStrictEqual(log.entries(base.index + 1, base.index + 2, Infinity), entries);
  }
});

Deno.test("Log.scrub() rereads durable entries, and Log.repair() accepts only the original (promise 6)", async () => {
  const { disk, log, append, headerOf, corrupt } = await start(5);
  append(6);
  for (const index of [3, 6]) corrupt(index);
  const scrubs = () =>
    [[0, 16], [1, 17], [4, 99], [6, 99]].map(([from, bytes]) => Object.values(log.scrub(from!, bytes!)));
  deepStrictEqual(scrubs(), [[3, undefined], [4, 3], [6, undefined], [1, undefined]]);
  const original = ENTRIES[2]!;
  const [other] = entriesAfter(1, ENTRIES[1], 1, 9);
  for (const change of [{ term: 2 }, { hash: 7 }, { type: 0 as const }, { data: new Uint8Array(8) }, other]) {
    await rejects(log.repair({ ...original, ...change }), { code: "data_damaged" });
  }
  const hash = chainHash(ENTRIES[1]!.hash, 1, 3, 0, original.data);
  await rejects(log.repair({ ...original, type: 0, hash }), { code: "data_damaged" });
  await rejects(log.repair(entriesAfter(1, ENTRIES[1], 2)[0]!), { code: "data_damaged" });
  disk.take();
  await log.repair(original);
  deepStrictEqual(
    [disk.take(), scrubs()[1], headerOf(3).syncedIndex],
    ["write 3, sync 3", [4, undefined], 2],
  );
});

Deno.test("Log.entries() rejects an intact record of another entry, and reports a read error (promise 6)", async () => {
  const { disk, log } = await start(4, { cacheBytesMax: 0 });
  const { path, offset } = log.fileAt(log.positionOf(4) - 64)!;
  const file = disk.openFile(path, "write");
  for (const change of [{ index: 5 }, { term: 2 }, { hash: 7 }, { data: new Uint8Array(7) }]) {
    file.writeAt(encodeRecord({ ...ENTRIES[3]!, ...change }, log.positionOf(4) - 64, 0), offset);
    throws(() => log.entries(1, 4, Infinity), { message: /entry 4 in .* found the record/ });
  }
  disk.flipBit(path, offset + 16, 0);
  throws(() => log.entries(4, 4, Infinity), { message: /checksum of the record header/ });
  disk.failReads(path, offset, offset + 1);
  throws(() => log.entries(1, 4, Infinity), {
    name: "DamageError",
    message: /entries 3 to 4 .*input\/output/,
  });
  deepStrictEqual([15, 16].map((bytesMax) => log.entries(1, 4, bytesMax).length), [1, 2]);
});

Deno.test("Log maps positions to entries and files, and reads recent bytes from memory", async () => {
  const { log, corrupt } = await start(4, { cacheBytesMax: 2 * (128 + 8) });
  deepStrictEqual([63, 64, 135, 136, 272, 999].map((position) => log.indexAt(position)), [
    undefined,
    1,
    1,
    2,
    3,
    4,
  ]);
  deepStrictEqual(log.fileAt(210), { path: log.segments().list[1]?.path, offset: 2 });
  const bytes = [2, 3].map((index) => {
    const into = new Uint8Array(2);
    corrupt(index);
    log.readRecentAt(log.positionOf(index) + 1, into);
    return [...into];
  });
  deepStrictEqual(bytes, [[2 ^ 1, 2], [3, 3]]);
  throws(() => log.readAt(201, new Uint8Array(8)), { message: /too short/ });
  throws(() => log.readAt(409, new Uint8Array(8)), { message: /too short/ });
  await log.removeBefore(3);
  throws(() => log.readAt(207, new Uint8Array(1)), { message: /no segment/ });
});

Deno.test("Log.append() rejects a term that decreases within one call", async () => {
  const { log } = await start(1);
  const [second] = entriesAfter(1, ENTRIES[0], 3);
  throws(() => log.append([second!, ...entriesAfter(1, second, 2)], 0), {
    message: /of term 2 after entry 2 of term 3/,
  });
});

Deno.test("Log keeps entries that exceed its buffers, and rereads them after shrinkCache()", async () => {
  const { log, corrupt, afterCrash } = await start(1, { segmentBytesMax: 2 ** 22 });
  const [large] = entriesAfter(1, ENTRIES[1], 1, 2 ** 20 + 1);
  log.append([ENTRIES[1]!, large!, ...entriesAfter(1, large)], 0);
  await log.sync();
  corrupt(2);
  strictEqual(log.entries(2, 2, 0).length, 1);
  log.shrinkCache();
  throws(() => log.entries(2, 2, 0), DamageError);
  corrupt(2);
  const lengths = (await afterCrash()).entries(1, 4, Infinity).map(({ data }) => data.length);
  deepStrictEqual(lengths, [8, 8, 2 ** 20 + 1, 8]);
});

Deno.test("Log preallocates ahead of its records, stops on a full disk, and reports any other error", async () => {
  const { disk, log, append } = await start(1, { segmentBytesMax: 9_999, fillAheadBytes: 200 });
  const sizes = [2, 3, 4, 5].map((index) => (append(index), disk.usedBytes));
  deepStrictEqual(sizes, [336, 336, 552, 552]);
  disk.capacityBytes = 600;
  for (const index of [6, 7]) append(index);
  deepStrictEqual([disk.usedBytes, disk.take().match(/truncate/g)?.length], [568, 1]);
  disk.capacityBytes = Infinity;
  append(8);
  deepStrictEqual([disk.usedBytes, log.failure], [640, undefined]);
  const broken = await start(0, { segmentBytesMax: 9_999, fillAheadBytes: 200 });
  broken.disk.onTrace = (operation) => operation === "write 1" && broken.disk.failAt("write 1", BROKEN);
  throws(() => broken.append(1), BROKEN);
});

Deno.test("Log handles its last entry and its base like any other boundary", async () => {
  const { log, replaceFrom, corrupt } = await start(3);
  corrupt(3);
  deepStrictEqual(log.scrub(3, 1), { next: 4, damaged: 3 });
  throws(() => log.positionOf(0), { message: /not in the log/ });
  replaceFrom(3);
  deepStrictEqual([log.lastIndex(), log.termAt(3)], [3, 2]);
  await log.removeBefore(3, true);
  strictEqual(log.firstIndex(), 1);
  const saved = await start(2);
  saved.append(3);
  await saved.log.removeBefore(3, true);
  strictEqual(saved.log.firstIndex(), 1);
});

Deno.test("Log syncs the directory for a file that was created during a failed sync (promise 1)", async () => {
  const { disk, log, append, sync } = await start(1);
  append(2);
  disk.failNextSyncs(1, "full");
  const failing = log.sync();
  append(3);
  await rejects(failing, { code: "disk_full" });
  disk.take();
  ok((await sync()).endsWith("sync raft/log"));
});
