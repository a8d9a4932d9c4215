import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { assertNeedsEveryCall, idle, pass } from "../../../tests/support/call_script.ts";
import {
  CHECK_MS,
  CLUSTER_HASH,
  fileOf,
  ltxFile,
  ScriptedArchive,
} from "../../../tests/support/scripted_archive.ts";
import { NodeError } from "../../base/errors.ts";
import { droppedName, fileName } from "../names.ts";
import type { Owner } from "../owners.ts";
import type { CheckProgress } from "../progress.ts";
import { DatabaseArchive } from "../write/database_archive.ts";
import { DailyCheck } from "./daily_check.ts";
import { findVerificationFailure } from "./verify.ts";

const KEEP_MS = 10_000;

async function start() {
  const node = new ScriptedArchive();
  const { script, objects, clock } = node;
  const database = node.filled("shop");
  const lease = {
    ...{ owner: { number: 1 } as Owner, storeMs: Infinity, isValid: true, doubts: 0 },
    standingOf: () => Promise.resolve("own" as const),
    announce: () => Promise.resolve(),
    doubt: () => void lease.doubts++,
    requireValid: () => {
      if (!lease.isValid) throw new NodeError("archive_failed", "The lease expired");
    },
  };
  const archives = new Map<string, DatabaseArchive>();
  const archiveOf = (name: string) =>
    archives.getOrInsertComputed(name, () =>
      new DatabaseArchive({
        namedCopies: { add() {}, forget() {} },
        ...{ ...node.deps, lease, windowsMs: [], history: node.memory.history, clusterHash: CLUSTER_HASH },
        ...{ archivedIndex: () => 0, hasSpareRequests: () => false, onLoss: () => Promise.resolve() },
      }, name));
  const update = () => archiveOf("shop").update(() => node.store.find("shop"));
  const newCheck = (progress: Partial<CheckProgress> = {}, requestsPerSecond = 10_000) =>
    new DailyCheck(
      { ...node.deps, lease, archiveOf, requestsPerSecond },
      { count: 0, beganMs: clock.wallMs(), ...progress },
    );
  const work = async (check = newCheck(), afterMs = 0) => {
    clock.advance(afterMs);
    check.work();
    await idle();
    return check.progress;
  };
  const verify = () => findVerificationFailure(node.deps, archiveOf("shop"), "shop");
  await update();
  script.take();
  return { node, script, objects, clock, database, lease, update, newCheck, work, verify };
}

type Started = Awaited<ReturnType<typeof start>>;

Deno.test("findVerificationFailure() follows a database that changes during the test restore", async () => {
  const { node, script, objects, database, verify } = await start();
  node.write(database, { 2: 8 });
  script.before("unpack", () => node.write(database, { 3: 9 }));
  script.before("compare", () => node.write(database, { 3: 10 }));
  strictEqual(await verify(), undefined);
  deepStrictEqual([objects.files(), script.take(/unpack|compare/).length], ["9:1-1 2 3", 4]);
  deepStrictEqual([node.disk.list(""), database.viewCount], [[], 0]);
});

Deno.test("findVerificationFailure() describes every kind of corruption", async () => {
  const setFile = ({ objects }: Started, file: string, values: Record<number, number>, change = {}) =>
    objects.set(fileName("shop", fileOf(file)), ltxFile({ ...objects.header(file), ...change }, values));
  const duringRestore = ({ node, script, database }: Started, action: () => void) =>
    script.before("unpack", () => {
      node.write(database, { 3: 9 });
      script.before("list shop/", action);
    });
  for (
    const [problem, harm] of [
      [/^page 1 differs from the database at index 3$/, (started) => setFile(started, "2", { 1: 7, 2: 8 })],
      [/0002.ltx cannot be used/, ({ objects }) => objects.setHeaders("2", objects.header("2"))],
      [/has no complete database/, ({ objects }) => objects.deleteFiles("9:1-1")],
      [/end at number 1 instead of 2/, ({ objects }) => objects.deleteFiles("2")],
      [
        /end at number 2 instead of 3/,
        (started) => duringRestore(started, () => started.objects.deleteFiles("3")),
      ],
      [/0003.ltx cannot be used/, (started) => duringRestore(started, () => started.objects.setHeaders("3"))],
    ] as [RegExp, (started: Started) => void][]
  ) {
    const started = await start();
    started.node.write(started.database, { 2: 8 });
    await started.update();
    harm(started);
    match(String(await started.verify()), problem);
    deepStrictEqual([started.node.disk.list(""), started.database.viewCount], [[], 0]);
  }
});

Deno.test("findVerificationFailure() compares every chunk, and one page past the end", async () => {
  for (const pageCount of [16, 17]) {
    const { node, script, database, verify } = await start();
    node.drop(database);
    node.filled("shop", pageCount, 65_536);
    script.before(
      "compare",
      () => node.disk.openFile("restored", "write").writeAt(Uint8Array.of(0), 16 * 65_536),
    );
    match(String(await verify()), /^page 17 differs/);
  }
});

Deno.test("findVerificationFailure() blames the archive for neither a drop, the store nor the disk", async () => {
  for (const isReplaced of [false, true]) {
    const { node, script, objects, database, verify } = await start();
    objects.setHeaders("9:1-1");
    script.before("unpack", () => (node.drop(database), isReplaced && node.filled("shop")));
    strictEqual(await verify(), undefined);
  }
  const { node, script, verify } = await start();
  node.disk.capacityBytes = 3 * 3 * 512;
  script.fail("get");
  await rejects(verify(), { code: "archive_failed" });
  node.disk.capacityBytes--;
  await rejects(verify(), { code: "disk_full" });
});

Deno.test("DailyCheck is due a period before or after its last start, and while it is unfinished", async () => {
  const { clock, newCheck } = await start();
  for (const ms of [CHECK_MS - 1, CHECK_MS, 1 - CHECK_MS, -CHECK_MS]) {
    strictEqual(newCheck({ beganMs: clock.wallMs() + ms }).isDue, Math.abs(ms) === CHECK_MS);
  }
  strictEqual(newCheck({ running: { index: 0, after: 0, provenCount: 0, hasGap: false } }).isDue, true);
});

Deno.test("DailyCheck verifies a changed database once, and an unchanged one in one of thirty checks", async () => {
  const { node, script, clock, newCheck, work } = await start();
  const check = newCheck({ flaw: "earlier" });
  script.before("unpack", () => {
    strictEqual(check.flaw, "earlier");
    node.create("later");
  });
  const wallMs = clock.wallMs() + 5;
  deepStrictEqual(await work(check, 5), {
    count: 1,
    beganMs: wallMs,
    proven: { index: 2, wallMs },
    flaw: undefined,
  });
  deepStrictEqual(node.events, [{ name: "archive_checked", databases: 1, ms: 0 }]);
  script.take();
  for (let count = 0; count < 30; count++) await work(check, 1_000);
  deepStrictEqual(
    [script.take(/^get shop.*ltx/).length, script.take().length, check.progress.count],
    [2, 0, 31],
  );
});

Deno.test("DailyCheck resumes after the last database that its predecessor checked", async () => {
  const { node, script, newCheck, work } = await start();
  node.filled("blog");
  const running = { index: 3, after: 1, provenCount: 5, hasGap: false, flaw: "found" };
  const check = newCheck({ beganMs: 7, running, flaw: "earlier" });
  strictEqual(check.flaw, "found");
  deepStrictEqual(await work(check), {
    count: 1,
    beganMs: 7,
    proven: { index: 3, wallMs: 7 },
    flaw: "found",
  });
  deepStrictEqual([script.take(/shop/), node.events[0]?.databases], [[], 6]);
});

Deno.test("DailyCheck archives a corrupt database again, after every number in use", async () => {
  for (
    const [name, files] of [
      [droppedName("shop", 5), "6 9:1-6"],
      [fileName("shop", fileOf("1:2-7")), "1:2-7 8 9:1-8"],
    ]
  ) {
    const { node, objects, work } = await start();
    objects.set(droppedName("shop", 0));
    objects.set(name!, {}, node.clock.wallMs());
    const { flaw, proven } = await work();
    match(flaw!, /shop was archived again/);
    deepStrictEqual([objects.files(), proven?.index], [`9:1-1 ${files}`, 2]);
    deepStrictEqual(node.events.map(({ name }) => name), ["archive_flaw", "archive_checked"]);
  }
});

Deno.test("DailyCheck skips a database after repeated failures, deletes none of it, and records the gap", async () => {
  for (const [code, attempts] of [["archive_failed", 10], ["internal", 3], ["differs", 3]] as const) {
    const { node, script, lease, newCheck, work } = await start();
    const proven = { index: 1, wallMs: 1 };
    const check = newCheck({ proven });
    for (const count of [1, 2]) {
      for (let attempt = 1; attempt <= attempts; attempt++) {
        if (code !== "differs") script.fail("compare", code);
        else {
          for (let i = 0; i < 2; i++) {
            script.before("compare", () => node.disk.flipBit("restored", 600, 0));
          }
        }
        strictEqual(
          (await work(check, attempt <= 2 ? 1_000 : 30_000)).count,
          attempt < attempts ? count - 1 : count,
        );
        if (attempt < attempts) strictEqual((await work(check, 0)).running?.after, 0);
      }
    }
    match(check.flaw!, /shop could not be checked/);
    deepStrictEqual([check.progress.proven, script.take(/remove/)], [proven, []]);
    strictEqual(lease.doubts, code === "archive_failed" ? 18 : 0);
  }
});

Deno.test("DailyCheck reports nothing without a valid lease", async () => {
  const { node, script, objects, database, lease, work } = await start();
  objects.setHeaders("9:1-1");
  script.before("put shop/0009/", () => lease.isValid = false);
  strictEqual((await work()).running?.flaw, undefined);
  node.drop(database);
  script.take();
  await work();
  deepStrictEqual([script.take(), node.events], [["list "], []]);
});

Deno.test("DailyCheck writes a snapshot, and expires files by the earliest of three clocks", async () => {
  for (const early of [undefined, "leader", "store", "previous"]) {
    const { node, objects, clock, database, lease, update, newCheck, work } = await start();
    objects.set(droppedName("shop", 0));
    clock.advance(1_000);
    node.write(database, { 2: 8 });
    await update();
    await work();
    deepStrictEqual([objects.files(), database.viewCount], ["9:1-1 2 9:1-2", 0]);
    objects.set(droppedName("shop", 1));
    const at = (name: string) => clock.wallMs() + KEEP_MS - (early === name ? 1 : 0);
    lease.storeMs = at("store");
    const check = newCheck({ beganMs: at("previous") - 2 * CHECK_MS });
    await work(check, at("leader") - clock.wallMs());
    deepStrictEqual([objects.files(), objects.objects.size], early ? ["9:1-1 2 9:1-2", 4] : ["2 9:1-2", 2]);
  }
});

Deno.test("DailyCheck deletes a dropped database after the retention window, and its drop note last", async () => {
  const { node, script, objects, clock, work } = await start();
  objects.setHeaders("9:1-1 2 9:1-2", {}, "gone");
  objects.setHeaders("9:1-1", { clusterHash: 5 }, "skipped");
  objects.set("unrelated/file");
  objects.set("lost+found/file");
  objects.set(droppedName("gone", 1));
  await work();
  strictEqual(objects.json(droppedName("gone", 2))?.timeMs, clock.wallMs());
  await work(undefined, KEEP_MS - 1);
  script.before("list gone/", () => node.create("gone"));
  await work(undefined, 1);
  deepStrictEqual(script.take(/remove .|lost/), []);
  node.drop(node.store.find("gone")!);
  const { flaw } = await work();
  const directories = script.take(/remove ./).map((call) => call.match(/(?<=\/)\w+(?=\/)/g)?.join());
  deepStrictEqual([directories, flaw], [["0009", "0009", "0000", "dropped,dropped"], undefined]);
});

Deno.test("DailyCheck checks one database at a time, within a quarter of the request budget", async () => {
  const stalled = await start();
  const held = stalled.newCheck();
  stalled.script.hold("unpack");
  for (let i = 0; i < 2; i++) await stalled.work(held);
  deepStrictEqual(stalled.script.take(/unpack/), ["unpack"]);

  const { node, script, clock, newCheck, work } = await start();
  node.filled("blog");
  const check = newCheck({}, 4);
  await work(check);
  deepStrictEqual([script.take(/blog/), check.progress.running?.after], [[], 1]);
  await pass(clock, 60_000);
  strictEqual(node.events[0]?.databases, 2);
});

Deno.test("DailyCheck shortens its pause again after a retry succeeds", async () => {
  const { node, script, database, newCheck, work } = await start();
  const check = newCheck();
  for (const count of [1, 2]) {
    node.write(database, { 2: count });
    script.fail("unpack", "internal");
    await work(check);
    deepStrictEqual([(await work(check, 999)).count, (await work(check, 1)).count], [count - 1, count]);
  }
});

Deno.test("DailyCheck does not finish if any request fails", async () => {
  await assertNeedsEveryCall(
    async () => {
      const started = await start();
      started.node.write(started.database, { 2: 9 });
      for (const name of ["expired", "unnoted"]) started.objects.setHeaders("9:1-1", {}, name);
      started.objects.set(droppedName("expired", 1));
      return started;
    },
    async ({ work }) => strictEqual((await work()).count, 1),
    /^unpack/,
  );
});

Deno.test("DailyCheck lets a name start again at file 1 after it has deleted all of its objects", async () => {
  const { node, objects, database, update, work } = await start();
  node.drop(database);
  await work();
  await work(undefined, KEEP_MS);
  node.filled("shop");
  await update();
  strictEqual(objects.files(), "9:1-1");
});
