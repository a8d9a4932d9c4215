import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { idle, watch } from "../../../tests/support/call_script.ts";
import { pageValues } from "../../../tests/support/entry_store.ts";
import { ScriptedFleetNode, shop, SUSPENDED } from "../../../tests/support/scripted_fleet_node.ts";
import { hexDigestOf } from "../../codec/page_digest.ts";
import { MoveTarget } from "./move_target.ts";
import { Owners } from "./owners.ts";

const CONFLICT = { code: "transaction_conflict" };
const STAGE = { move: "m", name: "shop", from: "b", to: "a", fleet: "fleet", size: 512, archived: false };

async function start() {
  const node = await ScriptedFleetNode.inFleet();
  const target = new MoveTarget(node.deps, new Owners(node.deps));
  const stage = (change = {}) => target.stage({ ...STAGE, ...change }, Infinity);
  /** Page n gets the value 10 × sequence + n. */
  const store = (sequence: number, numbers: number[], count: number, change = {}) => {
    const pages = new Uint8Array(512 * numbers.length).map((_, at) => 10 * sequence + numbers[at >> 9]!);
    const chunk = { numbers, pages, count, digest: hexDigestOf(pages), ...change };
    return target.store({ move: "m", sequence, ...chunk }, Infinity);
  };
  const arrive = (change = {}) =>
    target.arrive({ move: "m", name: "shop", epoch: 2, count: 2, chunks: 1, ...change }, Infinity);
  return { node, script: node.script, target, stage, store, arrive };
}

async function withCopy() {
  const started = await start();
  await started.stage();
  await started.store(0, [1, 2], 2);
  started.script.take();
  return started;
}

Deno.test("MoveTarget.stage() creates one copy, and drops it when the attempt ends", async () => {
  const { node, script, target, stage } = await start();
  node.archive.archiver = {};
  node.place(shop("sealed", 1, "b"));
  await rejects(stage(), CONFLICT);
  await node.addOwners(["a", "b"]);
  const release = script.hold("beginMove");
  const stages = [stage({ archived: true, size: 1_024 }), stage()].map(watch);
  deepStrictEqual([await stages[0]!(), await stages[1]!()], ["pending", "pending"]);
  release();
  strictEqual(await stages[1]!(), "done");
  deepStrictEqual(node.store.staged().map(({ name, pageSize }) => [name, pageSize]), [["shop", 1_024]]);
  target.sessions.end("m");
  await idle();
  deepStrictEqual(node.store.staged(), []);
});

Deno.test("MoveTarget.stage() rejects a wrong address, a missing archive and a name that is in use", async () => {
  const { node, script, stage } = await start();
  for (const change of [{ fleet: "other" }, { to: "c" }, { archived: true }]) {
    await rejects(stage(change), { code: "fleet_refused" });
  }
  await rejects(stage({ name: "_walraft" }), CONFLICT);
  script.before("confirmTip", () => node.create("blog"));
  await rejects(stage({ name: "blog" }), CONFLICT);
  for (const state of ["here", "lost"] as const) {
    node.place(shop(state, 1, "a"));
    await rejects(stage(), CONFLICT);
  }
  node.placements.suspension = SUSPENDED;
  await rejects(stage({ name: "free" }), { code: "fleet_unavailable" });
  deepStrictEqual(script.take(/beginMove/), []);
});

Deno.test("MoveTarget.store() applies each chunk once and in order", async () => {
  const { node, script, target, store } = await withCopy();
  await rejects(store(2, [1], 2), CONFLICT);
  const release = script.hold("storeMoved");
  const stores = [store(1, [2, 3, 4], 4), store(2, [1, 3], 3), store(1, [2, 3, 4], 4), target.copyOf("m", 3)];
  for (const state of stores.map(watch)) strictEqual(await state(), "pending");
  release();
  await Promise.all(stores);
  await store(0, [1, 2], 2);
  const copy = await target.copyOf("m", 3);
  deepStrictEqual([copy.pageCount, copy.viewCount], [3, 0]);
  deepStrictEqual(pageValues(await node.deps.pool.pages.readPages(copy.openView(), 1, 3)), [21, 12, 23]);
  for (const chunks of [2, 4]) await rejects(target.copyOf("m", chunks), CONFLICT);
});

Deno.test("MoveTarget.store() logs no malformed chunk, and a failure ends the attempt", async () => {
  const many = Array.from({ length: 2_049 }, (_, at) => at + 1);
  for (
    const [numbers, count, change] of [
      [[2, 1], 2],
      [[1, 1], 2],
      [[0], 2],
      [[2], 1],
      [[4], 4],
      [[1], 3],
      [[], 2],
      [[1], 2, { pages: new Uint8Array(1_024) }],
      [many, many.length],
    ] as [number[], number, object?][]
  ) {
    const { script, store } = await withCopy();
    await rejects(store(1, numbers, count, change), { code: "bad_request" });
    deepStrictEqual(script.take(), []);
  }
  const { store, arrive } = await withCopy();
  await rejects(store(1, [1], 2, { digest: "00" }), { ...CONFLICT, message: /differs/ });
  await rejects(store(2, [1], 2), CONFLICT);
  await rejects(arrive({ chunks: 3 }), CONFLICT);
});

Deno.test("MoveTarget.arrive() commits the arrival before it competes, and a retry gets the outcome", async () => {
  const { node, script, target, arrive } = await withCopy();
  node.place(shop("away", 1, "b"));
  const arrival = { from: "b", index: node.lastIndex, wallMs: node.clock.wallMs() };
  const { id: databaseId } = node.store.staged()[0]!;
  const commit = script.hold("place");
  const arriving = arrive();
  await idle();
  deepStrictEqual(node.placements.at("shop"), shop("arriving", 2, "b", { arrival, databaseId }));
  deepStrictEqual([script.take(), target.sessions.has("m")], [["addFrom shop", "place"], false]);
  commit();
  const here = shop("here", 2, "a", { arrival });
  deepStrictEqual([await arriving, await arrive(), node.store.find("shop")?.id], [here, here, databaseId]);
});

Deno.test("MoveTarget.arrive() logs nothing unless the complete copy can take the name", async () => {
  type Started = Awaited<ReturnType<typeof start>>;
  const cases: [string, object, ((started: Started) => unknown)?][] = [
    [CONFLICT.code, { name: "blog" }],
    [CONFLICT.code, { count: 3 }],
    [CONFLICT.code, { chunks: 2 }],
    [CONFLICT.code, { epoch: 0 }],
    [CONFLICT.code, {}, ({ node }) => node.create("shop", { publishes: false })],
    [CONFLICT.code, {}, ({ node }) => node.place(shop("away", 2, "b"))],
    [CONFLICT.code, {}, ({ target }) => target.sessions.add("m", { ...target.sessions.use("m") })],
    ["database_not_found", {}, ({ node }) => node.drop(node.store.staged()[0]!)],
    ["fleet_unavailable", {}, () => Promise.reject(SUSPENDED())],
    ["fleet_unavailable", {}, ({ node }) => node.placements.suspension = SUSPENDED],
  ];
  for (const [code, change, meanwhile] of cases) {
    const started = await withCopy();
    started.script.before("addFrom", () => meanwhile?.(started));
    await rejects(started.arrive(change), { code });
    deepStrictEqual(started.script.take(/place|put/), []);
  }
});

Deno.test("MoveTarget.archive() is done only if this cluster owns the name and has archived it", async () => {
  const { node, target } = await start();
  const archive = (archived?: boolean, deadlineMs = Infinity) =>
    target.archive({ name: "shop", archived }, deadlineMs);
  await rejects(archive(), { code: "fleet_refused" });
  for (const [state, code] of [["away", "database_moved"], ["lost", "data_damaged"]] as const) {
    node.place(shop(state, 1, "b"));
    await rejects(archive(), { code });
  }
  node.placements.suspension = SUSPENDED;
  await rejects(archive(), { code: "data_damaged" });
  node.placements.suspension = () => undefined;
  node.place(shop("sealed", 2, "b"));
  await rejects(archive(), { code: "database_moving" });
  await node.addOwners(["b", "a", "a"]);
  const { id } = node.create("shop");
  strictEqual(await archive(false), true);
  await rejects(archive(true), { code: "fleet_refused" });
  const deadlines: number[] = [];
  const archiver = node.archive.archiver = {
    archivedIndex: id - 1,
    status: { problem: undefined as string | undefined },
    flush: (deadlineMs: number): unknown => deadlines.push(deadlineMs),
  };
  deepStrictEqual([await archive(true), await archive(true, 7), deadlines], [false, false, [2_000, 7]]);
  archiver.status.problem = "it is down";
  await rejects(archive(true), { code: "archive_failed" });
  archiver.flush = () => idle().then(() => archiver.archivedIndex++);
  deepStrictEqual([await archive(true), await archive(true), archiver.archivedIndex], [true, true, id]);
});

Deno.test("MoveTarget.store() accepts a chunk of exactly 1 MiB", async () => {
  const { node, stage, target } = await start();
  await stage({ size: 65_536 });
  const [numbers, pages] = [Array.from({ length: 16 }, (_, at) => at + 1), new Uint8Array(2 ** 20)];
  await target.store(
    { move: "m", sequence: 0, numbers, pages, count: 16, digest: hexDigestOf(pages) },
    Infinity,
  );
  strictEqual(node.store.staged()[0]?.pageCount, 16);
});

Deno.test("MoveTarget.stage() rejects a cluster that is being restored or cannot archive", async () => {
  const { node, stage } = await start();
  node.archive.status = { problem: "denied" };
  await rejects(stage(), { code: "archive_failed" });
  node.log({ membership: { ...node.placements.membership()!, isRestoring: true } });
  await rejects(stage(), { code: "fleet_refused" });
});

Deno.test("MoveTarget.settings() writes each change once and in order, only during its attempt", async () => {
  const { node, script, target, stage, store, arrive } = await start();
  let receipt = await stage();
  const change = (sequence: number) =>
    target.settings(
      { move: "m", receipt, sequence, statements: [{ sql: `${sequence}`, parameters: [] }] },
      Infinity,
    );
  await rejects(change(1), CONFLICT);
  script.fail("changeSettings", "commit_unknown");
  await rejects(change(0), { code: "commit_unknown" });
  for (const sequence of [0, 1, 0, 1]) await change(sequence);
  script.before("changeSettings", () => target.sessions.end("m"));
  await Promise.all([change(2), rejects(change(3), CONFLICT)]);
  const next = await stage();
  await rejects(change(0), CONFLICT);
  await store(0, [1, 2], 2);
  await rejects(arrive({ receipt }), CONFLICT);
  receipt = next;
  node.create("shop");
  await rejects(change(0), CONFLICT);
  deepStrictEqual(script.take(/changeSettings/).map((call) => call.at(-1)), ["0", "0", "1", "2"]);
});

Deno.test("MoveTarget keeps the copy if the outcome of its arrival is unknown", async () => {
  const { node, script, target, arrive } = await withCopy();
  script.fail("place", "commit_unknown");
  await rejects(arrive(), { code: "commit_unknown" });
  target.sessions.endAll();
  await idle();
  deepStrictEqual([node.store.staged().length, (await arrive()).state], [1, "here"]);
  await rejects(
    target.archive({ name: "shop", archived: true }, Infinity),
    /restart that node with --archive/,
  );
});
