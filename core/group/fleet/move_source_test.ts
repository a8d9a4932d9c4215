import { deepStrictEqual, notStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import { idle, pass, watch } from "../../../tests/support/call_script.ts";
import { pageValues } from "../../../tests/support/entry_store.ts";
import { ARRIVAL, ScriptedFleetNode, shop, SUSPENDED } from "../../../tests/support/scripted_fleet_node.ts";
import { LIMITS } from "../../base/limits.ts";
import { hexDigestOf } from "../../codec/page_digest.ts";
import { encodeRollback } from "../../pages/entry_body.ts";
import type { PageChunk } from "../../service/fleet.ts";
import { MoveSource } from "./move_source.ts";
import { Owners } from "./owners.ts";

const CONFLICT = { code: "transaction_conflict" };
const range = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);

async function start(pageCount = 3, pageSize = 512) {
  const node = await ScriptedFleetNode.inFleet();
  const database = pageCount === 0 ? node.create("shop") : node.filled("shop", pageCount, pageSize);
  const owners = new Owners(node.deps);
  const source = new MoveSource(node.deps, owners);
  const open = (move = "asked", name = "shop", to = "b") => source.open({ move, name, to }, Infinity);
  const { move } = await open();
  const round = (round: number) => source.round({ move, round });
  const seal = (round = 1) => source.seal({ move, round }, Infinity);
  const describe = (chunk: PageChunk | undefined) => {
    strictEqual(chunk?.digest, hexDigestOf(chunk!.pages));
    return [chunk.numbers, pageValues(chunk.pages, pageSize), chunk.count];
  };
  node.script.take();
  return { node, script: node.script, database, owners, source, move, open, round, seal, describe };
}

Deno.test("MoveSource.open() returns one attempt for a retry, and a new ID for any other", async () => {
  const { node, script, database, source, move, open, round } = await start();
  deepStrictEqual(await open(), { move, fleet: "fleet", from: "a", size: 512, archived: false });
  await round(1);
  node.archive.archiver = {};
  node.place(shop("sealed", 1, "b"));
  const second = await open("again");
  deepStrictEqual([second.archived, source.sessions.has(move), database.viewCount], [true, false, 0]);
  deepStrictEqual([node.shop, script.take(/copied/)], [shop("here", 1, "a"), ["copied shop"]]);
  notStrictEqual((await open()).move, move);
});

Deno.test("MoveSource.open() rejects a database or a target that cannot take part in a move", async () => {
  const { node, open } = await start();
  const { id: databaseId } = node.create("branch");
  node.append(encodeRollback({ databaseId, name: "shop", keepAs: "undone", wallMs: node.clock.wallMs() }));
  for (
    const [name, to, message] of [
      ["_walraft", "b", /own settings/],
      ["shop", "a", /already there/],
      ["shop", "c", /no member/],
      ["shop", "d", /no member/],
      ["undone", "b", /paused copy/],
    ] as const
  ) await rejects(open("other", name, to), { code: "fleet_refused", message });
  node.place(shop("away", 1, "b"));
  await rejects(open("other"), { code: "database_moved" });
});

Deno.test("MoveSource copies every page in chunks of 1 MiB, and then the changed ones", async () => {
  const { node, database, source, move, round, describe } = await start(18, 65_536);
  const { first, ...all } = await round(1);
  deepStrictEqual(
    [all, describe(first)],
    [{ pages: 18, chunks: 2, count: 18 }, [
      range(1, 16),
      range(1, 16),
      16,
    ]],
  );
  node.write(database, { 17: 70, 19: 90 }, 19);
  node.write(database, { 3: 30 });
  deepStrictEqual(describe(await source.read({ move, round: 1, chunk: 1 })), [[17, 18], [17, 18], 18]);
  await rejects(source.read({ move, round: 1, chunk: 2 }), CONFLICT);
  deepStrictEqual(describe((await round(2)).first), [[1, 3, 17, 19], [1, 30, 70, 90], 19]);
  await rejects(source.read({ move, round: 1, chunk: 0 }), CONFLICT);
  deepStrictEqual([describe((await round(3)).first), database.viewCount], [[[1], [1], 19], 1]);
});

Deno.test("MoveSource resends every page beyond the smallest size since the last round", async () => {
  const { node, database, round, describe } = await start(6);
  await round(1);
  node.write(database, { 2: 20, 6: 60 });
  node.write(database, { 3: 30 }, 3);
  node.write(database, { 5: 50 }, 5);
  deepStrictEqual(describe((await round(2)).first), [range(1, 5), [1, 20, 30, 0, 50], 5]);
  node.write(database, { 1: 10 }, 2);
  deepStrictEqual(describe((await round(3)).first), [[1], [10], 2]);
  deepStrictEqual(await (await start(0)).round(1), { pages: 0, chunks: 0, count: 0, first: undefined });
});

Deno.test("MoveSource repeats the current round for a retry, and rejects rounds out of order", async () => {
  const { node, script, database, round, seal, describe } = await start();
  for (const number of [0, 2]) throws(() => round(number), CONFLICT);
  const first = await round(1);
  node.write(database, { 2: 20 });
  strictEqual(await round(1), first);
  await rejects(seal(1), { code: "bad_request" });
  const release = script.hold("readPages");
  const [second, third] = [round(2), round(3)];
  strictEqual(await watch(third)(), "pending");
  release();
  deepStrictEqual([describe((await second).first)[0], describe((await third).first)[0]], [[1, 2], [1]]);
  throws(() => round(2), CONFLICT);
});

Deno.test("MoveSource starts no round on a replaced database or an expired view", async () => {
  for (const publishes of [true, false]) {
    const { node, database, round } = await start();
    node.drop(database, publishes);
    await rejects(round(1), CONFLICT);
  }
  const { database, round } = await start();
  await round(1);
  database.expireBefore(Infinity);
  await rejects(round(2), { code: "view_expired" });
  strictEqual(database.viewCount, 0);
});

Deno.test("MoveSource closes an ended attempt's views, but not during a read", async () => {
  const { script, database, source, move, round } = await start();
  const release = script.hold("readPages");
  const reading = watch(round(1));
  const next = watch(round(2));
  await idle();
  source.sessions.end(move);
  deepStrictEqual([await reading(), database.viewCount], ["pending", 1]);
  release();
  deepStrictEqual([await reading(), await next(), database.viewCount], ["done", CONFLICT.code, 0]);
});

Deno.test("MoveSource.seal() announces the epoch, waits for the writer, and reads after the commit", async () => {
  const { node, script, database, owners, round, seal, describe } = await start();
  node.place(shop("here", 4, "a", { arrival: ARRIVAL }));
  await round(1);
  script.take();
  node.fence.isBeingWritten = () => true;
  const commit = script.hold("place");
  const sealing = seal(2);
  await pass(node.clock, LIMITS.moveLockMsMax - 1);
  deepStrictEqual(script.take(), ["get moves/shop/00000004", "put moves/shop/00000005.intent"]);
  deepStrictEqual(
    [node.placements.rejection("shop")?.code, owners.isBusy("shop")],
    ["database_moving", true],
  );
  node.write(database, { 3: 30 });
  node.fence.isBeingWritten = () => false;
  await pass(node.clock, 1);
  deepStrictEqual(script.take(), ["place", "closeWriter shop database_moving"]);
  commit();
  const { epoch, first } = await sealing;
  deepStrictEqual([epoch, describe(first)], [5, [[1, 3], [1, 30], 3]]);
  deepStrictEqual(
    [node.shop, node.placements.sealing.size],
    [shop("sealed", 5, "b", { arrival: ARRIVAL }), 0],
  );
  strictEqual((await seal(2)).epoch, 5);
});

Deno.test("MoveSource.seal() logs nothing if any precondition fails", async () => {
  type Started = Awaited<ReturnType<typeof start>>;
  const during = (action: (started: Started) => unknown) => (started: Started) =>
    started.script.before("put", () => action(started));
  for (
    const [code, prepare] of [
      ["database_moved", ({ node }) => node.place(shop("away", 1, "b"))],
      ["fleet_unavailable", ({ script }) => script.fail("put")],
      ["fleet_unavailable", during(({ node }) => node.placements.suspension = SUSPENDED)],
      [CONFLICT.code, during(({ source }) => source.sessions.endAll())],
      [CONFLICT.code, during(({ node, database }) => node.drop(database, false))],
      [CONFLICT.code, ({ node }) => node.fence.isBeingWritten = () => true],
    ] as [string, (started: Started) => unknown][]
  ) {
    const started = await start();
    const { node, script, seal } = started;
    prepare(started);
    const sealing = watch(seal());
    await pass(node.clock, LIMITS.moveLockMsMax);
    deepStrictEqual([await sealing(), script.take(/place/), node.placements.sealing.size], [code, [], 0]);
  }
});

Deno.test("MoveSource.release() applies the outcome, drops the old copy, and never aborts", async () => {
  const { node, script, source } = await start();
  node.place(shop("sealed", 1, "b"));
  await source.release({ name: "blog", epoch: 1 }, Infinity);
  script.fail("dropSuperseded", "timeout");
  await rejects(source.release({ name: "shop", epoch: 1 }, Infinity), { code: "timeout" });
  deepStrictEqual([node.shop?.state, [...source.unreleased()], script.take(/afterDrop/)], ["sealed", [], []]);
  node.place(shop("away", 1, "b"));
  deepStrictEqual([...source.unreleased()], [{ name: "shop", state: "unreleased", cluster: "b", epoch: 1 }]);
  await source.release({ name: "shop", epoch: 1 }, Infinity);
  deepStrictEqual(script.take(), ["confirmTip", "dropSuperseded shop 1", `afterDrop shop ${node.lastIndex}`]);
  deepStrictEqual([...source.unreleased()], []);
});

Deno.test("MoveSource pauses during a long list of changes, and notices a view that expires meanwhile", async () => {
  for (const expires of [false, true]) {
    const { node, database, move, source, round } = await start();
    await rejects(source.read({ move, round: 0, chunk: 0 }), CONFLICT);
    await round(1);
    const index = node.write(
      database,
      Object.fromEntries(range(2, 4_100).map((number) => [number, 0])),
      4_100,
    );
    node.page = () => new Uint8Array(0);
    const second = round(2);
    const state = watch(second);
    strictEqual(await state(), "pending");
    if (expires) database.expireBefore(index);
    await pass(node.clock, 0);
    strictEqual(expires ? await state() : (await second).pages, expires ? "view_expired" : 4_100);
  }
});

Deno.test("MoveSource has no chunk after a round that fills its last one", async () => {
  const { source, move, round } = await start(16, 65_536);
  strictEqual((await round(1)).chunks, 1);
  await rejects(source.read({ move, round: 1, chunk: 1 }), CONFLICT);
});

Deno.test("MoveSource.open() rejects a cluster that is being restored", async () => {
  const { node, open } = await start();
  node.log({ membership: { ...node.placements.membership()!, isRestoring: true } });
  await rejects(open("again"), { code: "fleet_refused" });
});
