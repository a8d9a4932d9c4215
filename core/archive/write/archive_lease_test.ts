import { deepStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import { assertNeedsEveryCall } from "../../../tests/support/call_script.ts";
import {
  CLUSTER_ID,
  headerOf,
  RENEWAL_MS,
  ScriptedArchive,
  siteOf,
  STAMP,
} from "../../../tests/support/scripted_archive.ts";
import { progressName } from "../names.ts";
import { ArchiveAdmission } from "./admission.ts";
import { ArchiveLease } from "./archive_lease.ts";

const FAILED = { code: "archive_failed" };
const WORK = { index: 2, check: { count: 4, beganMs: 5 }, loss: { wallMs: 6, text: "lost" } };
const TAKEOVER = { reach: { index: 0, epoch: 0, hash: 0 }, writer: { nodeId: 1 } };

/** The Raft log has five entries, and its second term begins at index 4. */
function start() {
  const node = new ScriptedArchive();
  node.termStarts.push(4);
  for (const name of "abcde") node.create(name);
  const take = () => ArchiveLease.take({ ...node.deps, admission: new ArchiveAdmission(node.deps) });
  return { node, script: node.script, objects: node.objects, history: node.memory.history, take };
}

Deno.test("ArchiveLease replaces the progress note at each renewal, and when it is released", async () => {
  const { node, objects, history, take } = start();
  objects.setOwner(3);
  objects.setProgress(6);
  objects.setProgress(7, { index: 1, reach: history.markAt(3) }, 70);
  node.memory.conflict = { owner: "earlier", problem: "it was in use" };
  const lease = await take();
  deepStrictEqual([lease.storeMs, node.memory.conflict, node.memory.notedIndex], [70, undefined, 1]);
  await lease.renew(WORK);
  await lease.renew();
  const [reach, complete, writer] = [history.markAt(3), history.markAt(2), {
    nodeId: 1,
    site: siteOf("own"),
  }];
  const note = { ...WORK, clusterId: CLUSTER_ID, owner: 3, reach, complete, writer };
  deepStrictEqual([objects.progress, lease.progress, lease.storeMs], [note, note, node.clock.wallMs()]);
  await lease.release(WORK);
  await lease.renew();
  deepStrictEqual([objects.progress, lease.hasEnded], [{ ...note, isReleased: true }, true]);
  deepStrictEqual([...objects.objects.keys()].slice(1), [progressName(11)]);
});

Deno.test("ArchiveLease ages by either clock, from the start of its last renewal", async () => {
  for (const isWall of [true, false]) {
    const { node: { clock }, script, take } = start();
    const lease = await take();
    const age = (ms: number) => {
      clock.stepWall(isWall ? ms : -ms);
      if (!isWall) clock.advance(ms);
      return [lease.isDue, lease.isFresh];
    };
    deepStrictEqual([RENEWAL_MS - 1, 1, RENEWAL_MS - 1, 1].map(age), [
      [false, true],
      [true, true],
      [true, true],
      [true, false],
    ]);
    script.before("put", () => age(10 * RENEWAL_MS - 1));
    await lease.renew();
    lease.requireValid();
    age(1);
    throws(() => lease.requireValid(), FAILED);
  }
});

Deno.test("ArchiveLease starts no work after a doubt until a renewal succeeds", async () => {
  const { script, take } = start();
  const lease = await take();
  lease.doubt();
  script.fail("put");
  await rejects(lease.renew(), FAILED);
  deepStrictEqual([lease.isDue, lease.isFresh], [true, false]);
  await Promise.all([lease.renew(), lease.renew()]);
  deepStrictEqual([lease.isDue, lease.isFresh], [false, true]);
});

Deno.test("ArchiveLease ends, and writes nothing more, if another node has changed the notes", async () => {
  type Started = ReturnType<typeof start>;
  for (
    const interfere of [
      ({ objects }) => objects.setOwner(2),
      ({ objects }) => objects.setOwner(1, CLUSTER_ID, { timeMs: 1 }),
      ({ objects }) => objects.setProgress(3),
      ({ objects }) => objects.objects.delete(progressName(1)),
      ({ objects, script }) => script.before("put", () => objects.setProgress(2)),
    ] as ((started: Started) => unknown)[]
  ) {
    const started = start();
    const lease = await started.take();
    started.script.take();
    interfere(started);
    await lease.renew(WORK);
    deepStrictEqual([lease.hasEnded, lease.isFresh], [true, false]);
    throws(() => lease.requireValid(), FAILED);
    await lease.release(WORK);
    deepStrictEqual([lease.progress.index, started.script.take(/remove/)], [0, []]);
  }
  const { node, script, objects, take } = start();
  node.memory.conflict = { owner: "earlier", problem: "it was in use" };
  objects.setOwner(1);
  script.before("put _walraft/progress", () => objects.setProgress(1));
  deepStrictEqual([(await take()).hasEnded, node.memory.conflict.owner], [true, "earlier"]);
});

Deno.test("ArchiveLease records a loss only if this cluster's notes have disappeared", async () => {
  const { node, objects, take } = start();
  for (const wasEmptied of [false, false, true]) {
    if (wasEmptied) objects.objects.clear();
    const lease = await take();
    deepStrictEqual(
      [lease.wasEmptied, objects.progress.loss?.wallMs],
      [wasEmptied, wasEmptied ? node.clock.wallMs() : undefined],
    );
  }
});

Deno.test("ArchiveLease.announce() writes one note before each epoch's first state", async () => {
  const { script, objects, history, take } = start();
  const lease = await take();
  for (const [indexes, count, reach] of [[[2], 1, 2], [[3], 0, 2], [[4, 5], 1, 5], [[3], 0, 5]] as const) {
    script.take();
    await Promise.all(indexes.map((index) => lease.announce(history.markAt(index))));
    deepStrictEqual([script.take(/put/).length, objects.progress.reach?.index], [count, reach]);
  }
  await lease.renew();
  strictEqual(objects.progress.reach?.index, 5);
});

Deno.test("ArchiveLease.standingOf() classifies a file by its cluster, its owner note and its mark", async () => {
  const stamp = { ...STAMP, owner: 2, hash: 1_001 };
  for (
    const [change, plain, afterTakeover] of [
      [{ stamp }, "own", "own"],
      [{ stamp: { ...stamp, hash: 0 } }, "unverified", "unverified"],
      [{}, "unverified", "replaced"],
      [{ stamp: { ...stamp, owner: 1 } }, "own", "replaced"],
      [{ stamp, clusterHash: 5 }, "inherited", "replaced"],
    ] as const
  ) {
    for (const [more, standing] of [[{}, plain], [TAKEOVER, afterTakeover]] as const) {
      const { objects, take } = start();
      objects.setOwner(2, CLUSTER_ID, more);
      strictEqual(await (await take()).standingOf("shop", headerOf("1", change)), standing);
    }
  }
});

Deno.test("ArchiveLease ends at a foreign file with a conflict, and at a later owner's file without one", async () => {
  const { node, script, objects, take } = start();
  const first = await take();
  await first.standingOf("shop", headerOf("1", { clusterHash: 5 }));
  script.take();
  await first.standingOf("shop", headerOf("1", { clusterHash: 5 }));
  deepStrictEqual(script.take(), []);
  objects.setOwner(2);
  await rejects(first.standingOf("shop", headerOf("1", { stamp: { ...STAMP, owner: 2 } })), FAILED);
  await rejects(first.standingOf("shop", headerOf("6")), FAILED);
  deepStrictEqual([first.hasEnded, node.memory.conflict], [true, undefined]);
  const second = await take();
  await rejects(second.standingOf("shop", headerOf("6")), { message: /changes to shop up to index 6/ });
  deepStrictEqual([second.hasEnded, node.memory.conflict?.owner], [true, second.owner.key]);
});

Deno.test("ArchiveLease.take() inspects 100 databases if the last writer did not release the archive", async () => {
  for (
    const [isReleased, ownCount, isStopped] of [
      [false, 99, true],
      [false, 100, false],
      [true, 0, false],
    ] as const
  ) {
    const { node, objects, take } = start();
    node.isSiteInUse = false;
    objects.setOwner(1);
    objects.setProgress(1, {
      writer: { nodeId: 2, site: siteOf("unknown") },
      ...isReleased && { isReleased },
    });
    objects.set("a+b/file");
    // The notes' directory counts too.
    for (let count = 1; count < ownCount; count++) objects.set(`name-${count}/file`);
    objects.setHeaders("9:1-6");
    strictEqual(await take().then(() => false, () => true), isStopped);
    strictEqual(objects.objects.has(progressName(2)), !isStopped);
  }
});

Deno.test("ArchiveLease waits for every request, and for its cluster before it judges a file", async () => {
  await assertNeedsEveryCall(start, async ({ history, take }) => {
    const lease = await take();
    await lease.announce(history.markAt(4));
    await lease.standingOf("shop", headerOf("1"));
    await lease.standingOf("shop", headerOf("1", { clusterHash: 5 }));
    await lease.renew();
    await lease.release(WORK);
  }, /^remove _walraft\/probes/);
});

Deno.test("ArchiveLease continues if the retry of a write finds its own note", async () => {
  const { objects, take } = start();
  const lease = await take();
  const put = objects.put.bind(objects);
  objects.put = (...given) => put(...given).then(() => put(...given));
  await lease.renew(WORK);
  await lease.renew();
  deepStrictEqual([lease.isFresh, lease.progress.index], [true, WORK.index]);
});
