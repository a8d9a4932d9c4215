import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { idle, pass, watch } from "../../../tests/support/call_script.ts";
import {
  CHECK_MS,
  CLUSTER_ID,
  LATER_ID,
  RENEWAL_MS,
  ScriptedArchive,
} from "../../../tests/support/scripted_archive.ts";
import { encodeBranch } from "../../pages/entry_body.ts";
import { droppedName } from "../names.ts";
import { Archiver } from "./archiver.ts";

/** The database `shop` has three pages at index 2. */
function start(node = new ScriptedArchive()) {
  const database = node.store.find("shop") ?? node.filled("shop");
  const archiver = new Archiver({ ...node.deps, archive: node.deps });
  /** Ticks after each of these delays. */
  const tick = async (...delaysMs: number[]) => {
    for (const delayMs of delaysMs) {
      node.clock.advance(delayMs);
      archiver.tick();
      await idle();
    }
  };
  const eventNames = () => node.events.splice(0).map(({ name }) => name);
  return { node, script: node.script, objects: node.objects, database, archiver, tick, eventNames };
}

/** Returns an archiver that has archived and verified `shop`, and has just renewed its lease. */
async function running() {
  const started = start();
  await started.tick(0, 0, 0, RENEWAL_MS);
  deepStrictEqual(started.eventNames(), ["archive_checked"]);
  started.script.take();
  return started;
}

Deno.test("Archiver takes one lease, reports its lag, and notes its progress at each renewal", async () => {
  const node = new ScriptedArchive();
  node.memory.behindSinceMs = node.clock.wallMs() - 7_000;
  const { script, objects, archiver, tick, eventNames } = start(node);
  const behindMs = () => archiver.status.behindMs;
  const release = script.hold("list");
  await tick(0, 0);
  deepStrictEqual([script.take().length, archiver.hasLease, behindMs()], [1, false, 7_000]);
  release();
  await idle();
  const upload = script.hold("put shop/");
  await tick(5, 0);
  const status = { url: "memory", everyMs: 100, intervalMs: 100, problem: undefined, flaw: undefined };
  deepStrictEqual(archiver.status, { ...status, behindMs: 7_005, waitingCount: 1, provenMs: undefined });
  deepStrictEqual([archiver.hasLease, archiver.archivedIndex, eventNames()], [true, 0, []]);
  upload();
  await idle();
  await tick(5);
  deepStrictEqual(archiver.status, {
    ...status,
    behindMs: 0,
    waitingCount: 0,
    provenMs: node.clock.wallMs(),
  });
  deepStrictEqual([archiver.archivedIndex, archiver.notedIndex], [2, 0]);
  await tick(RENEWAL_MS);
  deepStrictEqual([archiver.notedIndex, objects.progress.check.count], [2, 1]);
  node.create("blog");
  node.clock.advance(30);
  strictEqual(behindMs(), 30);
});

Deno.test("Archiver.stop() ends the lease, even one that is still being taken", async () => {
  const { node, script, objects, database, archiver, tick } = await running();
  node.write(database, { 2: 9 });
  node.drop(database);
  script.before("catchUp", () => archiver.stop());
  archiver.stop();
  deepStrictEqual([archiver.hasLease, database.viewCount], [false, 0]);
  await archiver.release();
  deepStrictEqual([objects.progress.isReleased, objects.progress.index], [true, 2]);
  await tick(0);
  strictEqual(archiver.hasLease, false);
  script.before("put _walraft/progress/", () => objects.setProgress(0xff));
  await tick(0, RENEWAL_MS);
  strictEqual(archiver.hasLease, false);
  await tick(0);
  strictEqual(archiver.hasLease, true);
});

Deno.test("Archiver.stop() keeps an upload that has not begun its write from writing", async () => {
  const { node, script, objects, database, archiver, tick } = await running();
  node.write(database, { 2: 9 });
  script.before("get shop/", () => archiver.stop());
  await tick(100);
  strictEqual(objects.files(), "9:1-1");
});

Deno.test("Archiver starts no work after a store failure until it has renewed its lease", async () => {
  const { node, script, objects, database, archiver, tick } = await running();
  node.write(database, { 2: 9 });
  script.fail("put shop/");
  await tick(100);
  strictEqual(archiver.status.problem, "it failed");
  script.fail("put _walraft/");
  node.filled("blog");
  await tick(100);
  script.take();
  await tick(999);
  deepStrictEqual([script.take(), archiver.status.waitingCount], [[], 2]);
  await tick(1, 0);
  deepStrictEqual(
    [objects.files(), objects.files("blog"), archiver.status.problem],
    ["9:1-1 2", "9:1-1", undefined],
  );
  script.fail("put _walraft/");
  await tick(RENEWAL_MS);
  node.write(database, { 2: 8 });
  await tick(100);
  deepStrictEqual([objects.files(), archiver.status.problem], ["9:1-1 2", "it failed"]);
  script.hold("list _walraft/owners/");
  script.take();
  await tick(CHECK_MS);
  deepStrictEqual(script.take(), ["list _walraft/owners/"]);
});

Deno.test("Archiver polls an archive that another cluster took over, and logs each change once", async () => {
  const { script, objects, archiver, tick, eventNames } = await running();
  objects.setOwner(2, LATER_ID);
  await tick(RENEWAL_MS, 0);
  const { problem, hasConflict } = archiver.status;
  match(problem!, /take-archive/);
  for (let i = 0; i < 2; i++) archiver.logProblem(problem);
  deepStrictEqual([hasConflict, eventNames()], [true, ["archive_conflict", "archive_failed"]]);
  objects.setOwner(3);
  script.take();
  await tick(RENEWAL_MS / 4 - 1);
  deepStrictEqual(script.take(), []);
  await tick(1);
  for (let i = 0; i < 2; i++) archiver.logProblem(archiver.status.problem);
  deepStrictEqual([archiver.hasLease, eventNames()], [true, ["archive_resumed"]]);
});

Deno.test("Archiver.flush() ends when the published changes are archived, or when it cannot continue", async () => {
  for (const end of ["upload", "failure", "stop", "deadline"]) {
    const { node, script, database, archiver, tick } = await running();
    node.write(database, { 2: 9 });
    const flushing = watch(archiver.flush(node.clock.nowMs() + (end === "deadline" ? 40 : 99)));
    await pass(node.clock, 20);
    strictEqual(await flushing(), "pending");
    if (end === "failure") script.fail("put shop/");
    if (end === "stop") archiver.stop();
    else if (end !== "deadline") await tick(0);
    node.create("later");
    await pass(node.clock, 20);
    deepStrictEqual([await flushing(), archiver.archivedIndex === 3], ["done", end === "upload"]);
  }
});

Deno.test("Archiver writes a dropped database's last state, its drop note, and then its successor", async () => {
  const { node, script, objects, database, tick } = await running();
  node.write(database, { 2: 9 });
  const index = node.drop(database);
  node.filled("shop");
  await tick(100);
  deepStrictEqual(script.take(/put shop/).map((call) => call.split("/")[1]), [
    "0000",
    "dropped",
    "0000",
    "0009",
  ]);
  deepStrictEqual([objects.header("2").index, objects.json(droppedName("shop", 2))?.index], [3, index]);
  deepStrictEqual([objects.pagesIn("3"), database.viewCount], [[1, 2, 3], 0]);
});

Deno.test("Archiver holds a dropped database only if it has unarchived pages, and for 30 seconds", async () => {
  const { node, script, database, tick } = await running();
  const staged = node.create("upload", { staged: true });
  node.write(staged, { 1: 1 }, 1);
  const body = {
    name: "branch",
    sourceId: database.id,
    pageSize: 512,
    pageCount: 3,
    key: "",
    wallMs: node.clock.wallMs(),
  };
  const uncopied = node.store.get(node.append(encodeBranch(body)))!;
  node.activate(uncopied);
  node.drop(uncopied);
  const databases = [database, node.create("empty"), staged, node.filled("blog")];
  for (const each of databases) node.drop(each);
  deepStrictEqual(databases.map(({ viewCount }) => viewCount), [0, 0, 0, 1]);
  script.hold("list blog/");
  await tick(0, 30_000);
  strictEqual(databases[3]!.viewCount, 0);
});

Deno.test("Archiver looks for drops that it did not see after a gap in its log or a takeover", async () => {
  const takeover = { reach: { index: 0, epoch: 0, hash: 0 }, writer: { nodeId: 1 } };
  for (
    const [dropsFrom, index, more, hasNote] of [
      [1, 1, takeover, false],
      [2, 1, {}, true],
      [0, 0, {}, false],
      [0, 0, takeover, true],
    ] as const
  ) {
    const { node, objects, tick } = start();
    objects.setOwner(1, CLUSTER_ID, more);
    objects.setProgress(1, { owner: 1, index, check: { count: 1, beganMs: node.clock.wallMs() } });
    objects.setHeaders("9:1-1", {}, "gone");
    node.changed.dropsFrom = dropsFrom;
    await tick(0, 0);
    strictEqual(objects.objects.has(droppedName("gone", 1)), hasNote);
  }
});

Deno.test("Archiver replaces deleted files, and reports the loss for one check period", async () => {
  for (const isEmptied of [false, true]) {
    const { node, objects, archiver, tick, eventNames } = await running();
    if (isEmptied) objects.objects.clear();
    else objects.deleteFiles("9:1-1");
    await tick(RENEWAL_MS / 2, RENEWAL_MS / 2);
    const lostMs = node.clock.wallMs();
    await tick(0, 0, 0);
    match(archiver.status.flaw!, isEmptied ? /found empty/ : /files of database shop were found missing/);
    deepStrictEqual(eventNames().filter((name) => name === "archive_lost"), ["archive_lost"]);
    deepStrictEqual(
      [objects.files(), objects.progress.loss?.wallMs],
      [isEmptied ? "9:1-1" : "2 9:1-2", lostMs],
    );
    archiver.stop();
    await tick(0);
    node.clock.stepWall(CHECK_MS - 1);
    deepStrictEqual([archiver.status.flaw, eventNames()], [objects.progress.loss?.text, []]);
    node.clock.stepWall(1);
    strictEqual(archiver.status.flaw, undefined);
  }
});

Deno.test("Archiver reports an emptied archive once, even if an upload notices it first", async () => {
  const { node, objects, database, tick } = await running();
  objects.objects.clear();
  node.write(database, { 2: 9 });
  await tick(100, 0, 0);
  deepStrictEqual(
    [node.events.map(({ name, database }) => [name, database]), objects.files()],
    [[[
      "archive_lost",
      undefined,
    ]], "9:1-1"],
  );
});

Deno.test("Archiver checks nothing in an empty cluster, and retries a failed note of an unseen drop", async () => {
  const node = new ScriptedArchive();
  const archiver = new Archiver({ ...node.deps, archive: node.deps });
  for (let i = 0; i < 3; i++) await pass(node.clock, 0).then(() => archiver.tick());
  deepStrictEqual([archiver.hasLease, node.events], [true, []]);
  const { node: { changed }, script, objects, tick } = start();
  objects.setHeaders("9:1-1", {}, "gone");
  changed.dropsFrom = 1;
  script.fail("put gone/");
  await tick(0, 0, 0, RENEWAL_MS, 0);
  strictEqual(objects.objects.has(droppedName("gone", 1)), true);
});

Deno.test("Archiver logs each new conflict, and reports its latest loss", async () => {
  const { node, objects, archiver, tick, eventNames } = await running();
  for (const file of ["9:1-1", "9:1-2"]) {
    objects.deleteFiles(file);
    await tick(RENEWAL_MS, RENEWAL_MS);
    const lostMs = node.clock.wallMs();
    await tick(0, 0, 0);
    strictEqual(objects.progress.loss!.wallMs >= lostMs - RENEWAL_MS, true);
  }
  eventNames();
  for (const owner of ["1", "2", "2"]) {
    node.memory.conflict = { owner, problem: "it is in use" };
    archiver.logProblem(undefined);
  }
  deepStrictEqual(eventNames(), ["archive_conflict", "archive_conflict"]);
});

Deno.test("Archiver starts no upload while it is over its request budget", async () => {
  const { node, objects, database, archiver, tick } = await running();
  node.write(database, { 2: 9 });
  for (let count = 0; count < 25_000; count++) void archiver.requests.begin(() => new Promise(() => {}));
  await tick(100);
  deepStrictEqual([objects.files(), archiver.status.waitingCount], ["9:1-1", 1]);
});
