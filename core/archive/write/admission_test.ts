import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import {
  CLUSTER_ID,
  FORMER_ID,
  LATER_ID,
  OTHER_ID,
  RENEWAL_MS,
  ScriptedArchive,
  siteOf,
} from "../../../tests/support/scripted_archive.ts";
import { progressName } from "../names.ts";
import { noProgress } from "../progress.ts";
import { ArchiveAdmission, ArchiveInUse } from "./admission.ts";

const UNKNOWN = { nodeId: 2, site: siteOf("unknown") };
const mark = (index: number, hash = 1_000 + index) => ({ index, epoch: 0, hash });

/** The Raft log has five entries. */
function start(ownerId = CLUSTER_ID) {
  const node = new ScriptedArchive();
  for (const name of "abcde") node.create(name);
  node.objects.setOwner(1, ownerId);
  const admission = new ArchiveAdmission(node.deps);
  const admit = () =>
    admission.admit().then(({ wasAbandoned }) => wasAbandoned ? "abandoned" : "admitted", (error) => {
      if (!(error instanceof ArchiveInUse)) throw error;
      return node.memory.conflict === undefined ? "waiting" : "conflict";
    });
  const note = (number: number, change = {}, ageMs = 0) =>
    node.objects.setProgress(
      number,
      { clusterId: ownerId, writer: UNKNOWN, ...change },
      node.clock.wallMs() - ageMs,
    );
  return { node, script: node.script, objects: node.objects, admission, admit, note };
}

Deno.test("ArchiveAdmission resumes from the part of the progress that this history shares", async () => {
  for (
    const [change, notedIndex, index] of [
      [{ reach: mark(5), complete: mark(4) }, undefined, 4],
      [{ reach: mark(2), complete: mark(4) }, undefined, 4],
      [{ reach: mark(2), complete: mark(4, 7) }, undefined, 2],
      [{ reach: mark(5), complete: mark(4, 7) }, undefined, 4],
      [{ reach: mark(2, 7) }, undefined, undefined],
      [{ reach: mark(6) }, undefined, undefined],
      [{}, undefined, 4],
      [{ index: 6 }, undefined, undefined],
      [{ isForked: true }, 4, 4],
      [{ isForked: true }, 3, undefined],
      [{ isForked: true, index: 0 }, undefined, undefined],
    ] as const
  ) {
    const { node, script, objects, admission, admit } = start();
    objects.setProgress(1, { index: 1 });
    objects.setProgress(2, { index: 4, ...change });
    if (notedIndex !== undefined) node.memory.notedIndex = notedIndex;
    if (index === undefined) {
      deepStrictEqual([await admit(), script.take(/put/)], ["conflict", []]);
      continue;
    }
    const { progress, notes } = await admission.admit();
    const reach = "reach" in change ? change.reach : { index: 4, epoch: 1_001, hash: 1_004 };
    deepStrictEqual([progress.index, progress.reach, progress.isForked], [index, reach, undefined]);
    deepStrictEqual(notes.map(({ number }) => number), [1, 2]);
  }
});

Deno.test("ArchiveAdmission catches up with its cluster before it judges a mark", async () => {
  const { node, script, admission } = start();
  script.before("catchUp 6", () => node.create("late"));
  strictEqual(await admission.judge(mark(6)), "own");
});

Deno.test("ArchiveAdmission ignores the progress of another cluster or of an earlier owner note", async () => {
  const former = start(FORMER_ID);
  former.objects.setProgress(1, { clusterId: FORMER_ID, index: 99 });
  const { owner, progress } = await former.admission.admit();
  deepStrictEqual([owner.number, progress], [2, noProgress(CLUSTER_ID)]);
  deepStrictEqual((await former.admission.admit()).progress, noProgress(CLUSTER_ID));
  const { objects, admission, admit } = start();
  objects.setProgress(1, { index: 99, owner: 1 });
  objects.setOwner(2, CLUSTER_ID, { reach: mark(3), writer: { nodeId: 1 } });
  deepStrictEqual((await admission.admit()).progress.reach, mark(3));
  objects.setProgress(2, { index: 4, owner: 2 });
  strictEqual((await admission.admit()).progress.index, 4);
  objects.setOwner(3, CLUSTER_ID, { reach: mark(3, 7), writer: { nodeId: 1 } });
  strictEqual(await admit(), "conflict");
});

Deno.test("ArchiveAdmission keeps a conflict until there is a new owner note, even in an emptied archive", async () => {
  const { objects, admit } = start();
  objects.setOwner(2, LATER_ID);
  strictEqual(await admit(), "conflict");
  objects.objects.clear();
  deepStrictEqual([await admit(), objects.objects.size], ["conflict", 0]);
  objects.setOwner(3);
  strictEqual(await admit(), "admitted");
  const other = start(OTHER_ID);
  other.note(1);
  await rejects(other.admit(), { message: /restore --all/ });
  strictEqual(other.node.memory.conflict, undefined);
});

Deno.test("ArchiveAdmission lists the notes again if the last one was just replaced", async () => {
  const { script, objects, admission, admit } = start();
  const replace = (number: number) =>
    script.before("get _walraft/progress/", () => {
      objects.objects.delete(progressName(number - 1));
      objects.setProgress(number, { index: number });
    });
  await admission.admit();
  strictEqual(script.take(/list _walraft\/progress/).length, 2);
  objects.setProgress(1);
  replace(2);
  strictEqual((await admission.admit()).progress.index, 2);
  [3, 4].forEach(replace);
  strictEqual(await admit(), "waiting");
});

Deno.test("ArchiveAdmission decides by the last writer's site and the age of its note", async () => {
  const expiredMs = 15 * RENEWAL_MS;
  for (
    const [ownerId, change, isInUse, ageMs, outcome] of [
      [CLUSTER_ID, { writer: { nodeId: 2 } }, true, 0, "admitted"],
      [CLUSTER_ID, { writer: { nodeId: 1, site: siteOf("own") } }, true, 0, "admitted"],
      [CLUSTER_ID, { isReleased: true }, true, 0, "admitted"],
      [CLUSTER_ID, {}, false, 0, "abandoned"],
      [FORMER_ID, {}, false, 0, "admitted"],
      [CLUSTER_ID, { writer: { ...UNKNOWN, nodeId: 1 } }, true, 0, "conflict"],
      [CLUSTER_ID, { writer: { ...UNKNOWN, nodeId: 1 } }, undefined, 0, "waiting"],
      [FORMER_ID, { writer: { ...UNKNOWN, nodeId: 1 } }, true, 0, "waiting"],
      [CLUSTER_ID, {}, true, expiredMs + 1, "waiting"],
      [CLUSTER_ID, {}, undefined, expiredMs, "waiting"],
      [CLUSTER_ID, {}, undefined, expiredMs + 1, "abandoned"],
    ] as const
  ) {
    const { node, script, admit, note } = start(ownerId);
    note(1, change, ageMs);
    node.isSiteInUse = isInUse;
    strictEqual(await admit(), outcome, JSON.stringify([ownerId, change, isInUse, ageMs]));
    strictEqual(script.take(/put/).length > 0, outcome.startsWith("a"));
  }
  const { node, objects, admit } = start();
  objects.setOwner(2, CLUSTER_ID, { reach: mark(3), writer: UNKNOWN, timeMs: node.clock.wallMs() });
  strictEqual(await admit(), "waiting");
  strictEqual((await new ArchiveAdmission({ ...node.deps, sites: undefined }).admit()).wasAbandoned, false);
});

Deno.test("ArchiveAdmission waits three periods from an unknown writer's last renewal", async () => {
  const { node, admit, note } = start();
  for (const number of [1, 2]) {
    note(number);
    strictEqual(await admit(), "waiting");
    node.clock.advance(3 * RENEWAL_MS - 1);
    strictEqual(await admit(), "waiting");
  }
  node.clock.advance(1);
  strictEqual(await admit(), "abandoned");
  note(3, { isReleased: true });
  strictEqual(await admit(), "admitted");
});

Deno.test("ArchiveAdmission reports a writer that renews twice or releases during the wait, until it is a peer", async () => {
  for (const changes of [[{}, {}, {}], [{}, { isReleased: true }]]) {
    const { node, objects, admit, note } = start();
    for (const [at, change] of changes.entries()) {
      note(at + 1, change);
      strictEqual(await admit(), at < changes.length - 1 ? "waiting" : "conflict");
    }
    node.memory.addMemberSite(UNKNOWN.site);
    objects.setOwner(2);
    note(9, { isReleased: true, writer: { nodeId: 3, site: siteOf("third") } });
    deepStrictEqual([await admit(), node.memory.conflict], ["admitted", undefined]);
  }
});
