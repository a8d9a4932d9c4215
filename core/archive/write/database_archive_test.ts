import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { assertNeedsEveryCall, watch } from "../../../tests/support/call_script.ts";
import { CLUSTER_HASH, ScriptedArchive, STAMP } from "../../../tests/support/scripted_archive.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { NodeError } from "../../base/errors.ts";
import { encodeRollback } from "../../pages/entry_body.ts";
import { stateIdOf } from "../ltx/header.ts";
import { droppedName } from "../names.ts";
import type { ObjectInfo } from "../object_store.ts";
import type { Owner } from "../owners.ts";
import type { Standing } from "./archive_lease.ts";
import { DatabaseArchive } from "./database_archive.ts";

const FAILED = { code: "archive_failed" };
const ALL = [1, 2, 3];

/** The database `shop` has the ID 1, and its three pages are written at index 2. */
function start(windowsMs: number[] = []) {
  const node = new ScriptedArchive();
  const { script, objects, clock } = node;
  const database = node.filled("shop");
  const state = { isValid: true, standing: "own" as Standing, archivedIndex: 0, hasSpare: false, losses: 0 };
  const lease = {
    owner: { number: 7 } as Owner,
    standingOf: () => Promise.resolve(state.standing),
    announce: ({ index }: { index: number }) => script.call(`announce ${index}`),
    requireValid: () => {
      if (!state.isValid) throw new NodeError("archive_failed", "The lease expired");
    },
  };
  const newLeader = () =>
    new DatabaseArchive({
      namedCopies: { add() {}, forget() {} },
      ...{ ...node.deps, lease, windowsMs, history: node.memory.history, clusterHash: CLUSTER_HASH },
      archivedIndex: () => state.archivedIndex,
      hasSpareRequests: () => state.hasSpare,
      onLoss: () => Promise.resolve(void state.losses++),
    }, "shop");
  const [archive, find] = [newLeader(), () => node.store.find("shop")];
  /** Changes page 2, and archives the database. */
  const change = (by = archive) => {
    node.write(find()!, { 2: node.lastIndex });
    return by.update(find);
  };
  return {
    node,
    script,
    objects,
    clock,
    database,
    state,
    archive,
    newLeader,
    find,
    change,
    startMs: clock.wallMs(),
  };
}

async function archived(windowsMs: number[] = []) {
  const started = start(windowsMs);
  await started.archive.update(started.find);
  started.script.take();
  return started;
}

Deno.test("DatabaseArchive writes a snapshot, and then the changed pages with the state that they extend", async () => {
  const { node, script, objects, clock, database, archive, find, change, startMs } = await archived();
  const stamp = { owner: 7, epoch: 1_001, hash: 1_002, base: 0, hasSnapshot: true };
  const first = { pageSize: 512, pageCount: 3, first: 1, last: 1, timeMs: startMs, index: 2, stamp };
  const origin = { clusterHash: CLUSTER_HASH, databaseId: 1 };
  deepStrictEqual([objects.header("9:1-1"), objects.pagesIn("9:1-1")], [{ ...first, ...origin }, ALL]);
  await archive.update(find);
  await archive.update(() => undefined);
  deepStrictEqual(script.take(), []);
  clock.advance(5);
  script.before("put", () => strictEqual(database.viewCount, 0));
  await change();
  deepStrictEqual(script.take().map((call) => call.slice(0, 14)), ["announce 3", "put shop/0000/"]);
  deepStrictEqual(
    [objects.header("2"), objects.pagesIn("2"), node.changed.count],
    [
      {
        ...{ ...first, ...origin, first: 2, last: 2, index: 3, timeMs: startMs + 5 },
        stamp: { ...stamp, hash: 1_003, base: stateIdOf(objects.header("9:1-1")), hasSnapshot: false },
      },
      [1, 2],
      0,
    ],
  );
  strictEqual([...objects.objects.values()].at(-1)?.writtenMs, startMs + 5);
});

Deno.test("DatabaseArchive includes every page beyond the smallest size since the previous file", async () => {
  const { node, objects, database, archive, find } = await archived();
  node.write(database, { 6: 6 }, 6);
  await archive.update(find);
  node.write(database, { 1: 1 }, 3);
  node.write(database, { 5: 5 }, 5);
  await archive.update(find);
  deepStrictEqual([objects.pagesIn("2"), objects.pagesIn("3")], [[1, 4, 5, 6], [1, 4, 5]]);
});

Deno.test("DatabaseArchive writes all pages unless the previous file is known to be this database's", async () => {
  for (
    const [standing, header, files, pages] of [
      ["own", {}, "2", [1, 2]],
      ["own", { index: 0 }, "2", ALL],
      ["own", { databaseId: 9 }, "2 9:1-2", ALL],
      ["own", { pageSize: 1_024 }, "2 9:1-2", ALL],
      ["unverified", {}, "2", ALL],
      ["inherited", { index: 99 }, "2", ALL],
      ["replaced", { index: 99 }, "2 9:1-2", ALL],
    ] as const
  ) {
    const { objects, state, newLeader, change } = await archived();
    objects.setHeaders("9:1-1", { index: 2, ...header });
    state.standing = standing;
    await change(newLeader());
    const { base, hasSnapshot } = objects.header("2").stamp!;
    deepStrictEqual([objects.files(), objects.pagesIn("2")], [`9:1-1 ${files}`, pages]);
    deepStrictEqual([base === 0, hasSnapshot], [pages === ALL, files !== "2"]);
  }
});

Deno.test("DatabaseArchive continues after the winner of a file number, but never with an older state", async () => {
  for (const standing of ["own", "unverified"] as const) {
    for (const [index, files] of [[2, "9:1-1 2 3"], [3, "9:1-1 2"], [4, "9:1-1 2"]] as const) {
      const { script, objects, state, change } = await archived();
      state.standing = standing;
      script.before("put", () => objects.setHeaders("2", { index }));
      await change();
      strictEqual(objects.files(), files);
    }
  }
  const { script, objects, database, newLeader, change } = await archived();
  for (let number = 2; number <= 11; number++) {
    script.before("put", () => objects.setHeaders(`${number}`, { index: 2 }));
  }
  await rejects(change(), { ...FAILED, message: /another writer/ });
  deepStrictEqual([script.take(/put/).length, database.viewCount], [10, 0]);
  objects.setHeaders("12", { index: 99, stamp: { ...STAMP, hasSnapshot: true } });
  await change(newLeader());
  deepStrictEqual(script.take(/put/), []);
});

Deno.test("DatabaseArchive rereads the store after a failure, and runs one call at a time", async () => {
  const { script, objects, archive, find, change } = await archived();
  script.fail("put");
  await rejects(change(), FAILED);
  script.take();
  const release = script.hold("list");
  const updates = [archive.update(find), archive.update(find)].map(watch);
  deepStrictEqual([await updates[1]!(), script.take()], ["pending", ["list shop/0009/"]]);
  release();
  deepStrictEqual([await updates[1]!(), objects.files(), objects.pagesIn("2")], ["done", "9:1-1 2", [1, 2]]);
});

Deno.test("DatabaseArchive neither writes nor deletes without a valid lease", async () => {
  const { script, state, database, archive, find, change } = await archived();
  const expireAt = (call: string) => {
    state.isValid = true;
    script.before(call, () => state.isValid = false);
  };
  expireAt("announce");
  await rejects(change(), FAILED);
  expireAt("announce");
  await rejects(archive.noteDrop({ index: 3, timeMs: 0 }), FAILED);
  expireAt("announce");
  await rejects(archive.updateAndOpen(find), FAILED);
  await rejects(archive.update(() => undefined), FAILED);
  await rejects(archive.inspect(find), FAILED);
  expireAt("remove");
  await rejects(archive.remove([[{ name: "x" }], [{ name: "y" }]] as ObjectInfo[][], false), FAILED);
  deepStrictEqual([script.take(/put|remove/), database.viewCount], [["remove x"], 0]);
});

Deno.test("DatabaseArchive adds the snapshot that its predecessor failed to write", async () => {
  for (const [standing, files] of [["own", "9:1-2"], ["unverified", "3 9:1-3"]] as const) {
    const { script, objects, state, archive, newLeader, find } = await archived();
    script.fail("put shop/0009/");
    await rejects(archive.restartChain(find, 0), FAILED);
    state.standing = standing;
    const next = newLeader();
    await next.update(find);
    strictEqual(objects.files(), `9:1-1 2 ${files}`);
    script.take();
    await next.update(find);
    deepStrictEqual(script.take(), []);
  }
});

Deno.test("DatabaseArchive.restartChain() writes all pages after the highest number", async () => {
  const { script, objects, archive, find } = await archived();
  script.before("put shop/0009/", () => objects.setHeaders("9:1-6"));
  await archive.restartChain(find, 5);
  objects.setHeaders("7", { index: 2, stamp: { ...STAMP, hasSnapshot: true } });
  await archive.restartChain(find, 1);
  deepStrictEqual([objects.files(), objects.pagesIn("8")], ["9:1-1 6 9:1-6 7 8 9:1-8", ALL]);
});

Deno.test("DatabaseArchive.inspect() reports deleted files, and their numbers are not reused", async () => {
  for (
    const [deleted, isNewLeader, archivedIndex, losses, files] of [
      ["2", false, 0, 1, "9:1-1 3 9:1-3"],
      ["9:1-1", false, 0, 1, "2 3 9:1-3"],
      ["9:1-1", true, 1, 1, "2 3 9:1-3"],
      ["9:1-1", true, 0, 0, "2 3 9:1-3"],
    ] as const
  ) {
    const { objects, state, archive: first, newLeader, find, change } = await archived();
    await change();
    strictEqual(await first.inspect(find), true);
    objects.deleteFiles(deleted);
    state.archivedIndex = archivedIndex;
    const archive = isNewLeader ? newLeader() : first;
    strictEqual(await archive.inspect(find), false);
    await archive.update(find);
    deepStrictEqual([state.losses, objects.files()], [losses, files]);
  }
  const { objects, state, archive, newLeader, find } = await archived();
  Object.assign(state, { standing: "replaced", archivedIndex: 2 });
  deepStrictEqual([await archive.inspect(find), await newLeader().inspect(find)], [true, false]);
  objects.setHeaders("9:1-1");
  deepStrictEqual([await archive.inspect(find), state.losses], [false, 0]);
});

Deno.test("DatabaseArchive rereads the previous header before a write if requests are spare", async () => {
  const { script, objects, state, archive, find, change } = await archived();
  state.hasSpare = true;
  await archive.update(find);
  await archive.update(() => undefined);
  await change();
  deepStrictEqual(script.take(/get|list/).map((call) => call.slice(0, 14)), ["get shop/0009/"]);
  objects.setHeaders("2", { index: 0 });
  await change();
  deepStrictEqual([objects.pagesIn("3"), state.losses], [ALL, 0]);
  objects.deleteFiles("3");
  await change();
  deepStrictEqual([objects.files(), state.losses], ["9:1-1 2 4 9:1-4", 1]);
});

Deno.test("DatabaseArchive.remove() forgets the newest file only with the last objects", async () => {
  const { script, objects, state, archive, find, change } = await archived();
  await archive.remove([], false);
  await archive.update(find);
  deepStrictEqual(script.take(), []);
  await archive.remove([await Array.fromAsync(objects.list("shop/"))], true);
  await change();
  deepStrictEqual([objects.files(), state.losses], ["9:1-1", 0]);
});

Deno.test("DatabaseArchive.updateAndOpen() returns one view of the archived state for a snapshot", async () => {
  const { node, script, objects, database, archive, find } = await archived();
  const loseTo = (file: string) => script.before("put", () => objects.setHeaders(file, { index: 2 }));
  node.write(database, { 2: 9 });
  loseTo("2");
  const state = (await archive.updateAndOpen(find))!;
  node.write(database, { 4: 9 }, 4);
  await archive.writeSnapshot(state);
  deepStrictEqual([state.view.index, database.viewCount, objects.pagesIn("9:1-3")], [3, 1, ALL]);
  const header = objects.header("3");
  deepStrictEqual(objects.header("9:1-3"), { ...header, first: 1, stamp: { ...header.stamp, base: 0 } });
  state.view.close();
  loseTo("4");
  script.before("list", () => node.drop(database));
  deepStrictEqual([await archive.updateAndOpen(find), database.viewCount], [undefined, 0]);
});

Deno.test("DatabaseArchive stamps a file with the time of its last write, in ascending order", async () => {
  for (
    const [standing, beforeMs, writtenMs, nowMs, timeMs, clockRun] of [
      ["own", 0, 5_000, 9_000, 5_000, 255],
      ["own", 5_000, 5_000, 9_000, 5_001, 255],
      ["inherited", 0, 5_000, 9_000, 5_000, 255],
      ["inherited", 5_000, 5_000, 9_000, 9_000, 255],
      ["inherited", 4_999, 5_000, 9_000, 5_000, 255],
      ["own", 4_999, 6_001, 5_000, 5_000, 255],
      ["own", 0, 6_000, 5_000, 6_000, 255],
      ["own", 0, 6_001, 5_000, 5_000, 255],
      ["own", 5_000, 6_001, 5_000, 6_001, 255],
      ["own", 5_999, 5_000, 5_000, 6_000, 255],
      ["own", 6_000, 5_000, 5_000, 5_000, 1],
      ["own", 6_000, 5_000, 9_000, 6_001, 255],
      ["own", 5_500, 5_000, 1_000, 5_501, 255],
    ] as const
  ) {
    const { node, objects, clock, database, state, archive, find, startMs } = start();
    objects.setHeaders("9:1-1", { index: 2, timeMs: startMs + beforeMs, clockRun: 255 });
    state.standing = standing;
    clock.stepWall(writtenMs);
    node.write(database, { 2: 9 });
    clock.stepWall(nowMs - writtenMs);
    if (nowMs > writtenMs) node.create("later");
    await archive.update(find);
    const header = objects.header("2");
    deepStrictEqual(
      [header.timeMs - startMs, header.clockRun],
      [timeMs, clockRun],
      `${beforeMs} ${writtenMs}`,
    );
  }
});

Deno.test("DatabaseArchive repeats an idle database's state once, to record a clock step", async () => {
  const { node, objects, clock, archive, find, change, startMs } = await archived();
  clock.stepWall(-60_000);
  const { id: step } = node.create("other");
  clock.stepWall(90_000);
  for (let i = 0; i < 2; i++) await archive.update(find);
  const { timeMs, clockRun, isRepeat, index } = objects.header("2");
  deepStrictEqual([timeMs, clockRun, isRepeat, index], [startMs - 60_000, 1, true, step]);
  deepStrictEqual([objects.files(), objects.pagesIn("2")], ["9:1-1 2", [1]]);
  await change();
  deepStrictEqual([objects.header("3").clockRun, objects.header("3").isRepeat], [1, undefined]);
});

Deno.test("DatabaseArchive merges a window's pages, but not across a clock step or a gap in its knowledge", async () => {
  type Started = Awaited<ReturnType<typeof archived>>;
  for (
    const [interrupt, merged] of [
      [() => {}, "1:3-5"],
      [({ clock }) => clock.stepWall(-2_000), ""],
      [
        (
          { objects, archive, find },
        ) => (objects.setHeaders("4", { ...objects.header("3"), first: 4, last: 4 }), archive.inspect(find)),
        "",
      ],
      [({ archive, find }) => archive.restartChain(find, 0), ""],
    ] as [(started: Started) => unknown, string][]
  ) {
    const started = await archived([10_000]);
    const { node, objects, clock, database, change } = started;
    for (const [at, ms] of [10_000, 5_000, 0, 8_000].entries()) {
      clock.advance(ms);
      if (at === 1) node.write(database, { 3: 9 });
      if (at === 2) await interrupt(started);
      await change();
    }
    strictEqual(objects.files().split(" ").filter((file) => /^1:3/.test(file)).join(), merged);
    if (merged === "") continue;
    deepStrictEqual(
      [objects.pagesIn(merged), objects.header(merged).stamp?.base],
      [ALL, stateIdOf(objects.header("2"))],
    );
  }
});

Deno.test("DatabaseArchive marks a database that a rollback replaced", async () => {
  const { node, objects, clock, database, archive } = start();
  const { id: databaseId } = node.create("branch");
  const index = node.append(
    encodeRollback({ databaseId, name: "shop", keepAs: "old", wallMs: clock.wallMs() }),
  );
  await archive.update(() => database);
  deepStrictEqual([objects.header("9:1-1").isUndone, objects.header("9:1-1").index], [true, index]);
});

Deno.test("DatabaseArchive.noteDrop() never dates a drop before the newest file, even under a slow clock", async () => {
  const { node, objects, database, state, archive, startMs } = start();
  objects.setHeaders("9:1-1 2", { index: 3, timeMs: startMs + 60_000 });
  state.standing = "own";
  await archive.noteDrop({ index: node.drop(database), timeMs: startMs });
  deepStrictEqual((objects.json(droppedName("shop", 2)) as { timeMs: number }).timeMs, startMs + 60_000);
});

Deno.test("DatabaseArchive.noteDrop() follows the newest file, unless that is of a later database", async () => {
  for (
    const [standing, index, afterMs, noteMs] of [
      ["own", 3, 500, 500],
      ["own", 3, -5, 0],
      ["own", 3, 9_000, 600],
      ["own", 4, 500, undefined],
      ["inherited", 4, 500, 500],
    ] as const
  ) {
    const { node, script, objects, clock, database, state, archive, startMs } = start();

    objects.setHeaders("9:1-1 2", { index, timeMs: startMs });
    state.standing = standing;
    clock.advance(600);
    await archive.noteDrop({ index: node.drop(database), timeMs: startMs + afterMs });
    const origin = { clusterHash: CLUSTER_HASH, index: 3, stamp: { owner: 7, epoch: 1_001, hash: 1_003 } };
    const note = noteMs === undefined
      ? undefined
      : { version: 1, index: 3, timeMs: startMs + noteMs, last: 2, origin };
    deepStrictEqual(
      [objects.json(droppedName("shop", 2)), script.take(/announce/)],
      [note, note ? ["announce 3"] : []],
    );
  }
  const { objects, archive } = start();
  await archive.noteDrop({ index: 2, timeMs: 0 });
  strictEqual(objects.objects.size, 0);
});

Deno.test("DatabaseArchive.noteUnknownDrop() spares a database that exists or that a restore skipped", async () => {
  for (
    const [isDropped, files, clusterHash, standing, index] of [
      [true, "9:1-1", CLUSTER_HASH, "own", 3],
      [false, "9:1-1", CLUSTER_HASH, "own", undefined],
      [true, "", CLUSTER_HASH, "own", undefined],
      [true, "9:1-1", 0, "replaced", 3],
      [true, "9:1-1", 0, "inherited", undefined],
      [true, "9:1-1", 5, "replaced", undefined],
    ] as const
  ) {
    const { node, objects, database, state, archive, startMs } = start();
    objects.setHeaders(files, { clusterHash });
    state.standing = standing;
    if (isDropped) node.drop(database);
    await archive.noteUnknownDrop();
    const note = objects.json(droppedName("shop", 1));
    deepStrictEqual([note?.index, note?.timeMs], [index, index && startMs]);
  }
});

Deno.test("DatabaseArchive does not repeat the state of another cluster or a dropped database", async () => {
  const { node, objects, clock, database, state, archive, find } = start();
  objects.setHeaders("9:1-1", { index: node.create("other").id });
  state.standing = "inherited";
  await archive.update(find);
  deepStrictEqual([objects.header("2").index, objects.header("2").isRepeat], [2, undefined]);
  clock.stepWall(-60_000);
  node.drop(database);
  await archive.update(() => database);
  strictEqual(objects.files(), "9:1-1 2");
});

Deno.test("DatabaseArchive waits for every announcement and every request", async () => {
  await assertNeedsEveryCall(start, async ({ archive, find, change }) => {
    await change();
    await archive.writeSnapshot((await archive.updateAndOpen(find))!);
    await archive.restartChain(find, 0);
    await archive.noteDrop({ index: 3, timeMs: 0 });
    await archive.remove([[]], true);
  });
});

Deno.test("DatabaseArchive keeps its view open while any file of a state is streamed", async () => {
  const { node, script, clock, database, archive, find, change } = start([10_000]);
  node.drop(database);
  const large = node.filled("shop", 17, 65_536);
  await archive.update(find);
  clock.advance(10_000);
  await change();
  node.write(large, Object.fromEntries(Array.from({ length: 17 }, (_, at) => [at + 1, 0])));
  await archive.update(find);
  const noise = new SeededRandom(1).bytes(65_536);
  node.page = () => noise;
  clock.advance(10_000);
  const viewCounts: number[] = [];
  script.before("put shop/0001/", () => viewCounts.push(large.viewCount));
  await change();
  deepStrictEqual([viewCounts, large.viewCount], [[1], 0]);
});
