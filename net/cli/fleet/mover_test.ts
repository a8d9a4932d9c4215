/** Tests the parts of `walraft move` that need exact timing, on clusters in this process. */
import { deepStrictEqual, equal, match, ok, rejects } from "node:assert/strict";
import { ownerName } from "../../../core/archive/names.ts";
import { sleep } from "../../../core/base/async/sleep.ts";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import { CapturedOutput } from "../../../tests/support/captured_context.ts";
import { before, FleetClusters, SwitchedStore } from "../../../tests/support/fleet_clusters.ts";
import type { MoveProgress, RunStep, WriteSettings } from "./move_database.ts";
import { Mover } from "./mover.ts";
import { type Peer, peersOf } from "./peers.ts";
import { releaseCopies } from "./release_copies.ts";

async function prepare(clients: ClientFleet, signal = new AbortController().signal) {
  const { fleet } = clients;
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  const client = clients.client("a");
  const { clusters } = (await fleet.finish(client.fleet()))!;
  const [a, b] = peersOf(clusters, { client, signal, output: new CapturedOutput() }) as [Peer, Peer];
  return { a, b, mover: new Mover(b, signal) };
}

Deno.test("Ctrl-C aborts the move of a sealed database before the command ends", async () => {
  await using clients = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = clients;
  const interrupt = new AbortController();
  const { a, mover } = await prepare(clients, interrupt.signal);
  const steps: string[] = [];
  clients.intercept = (_url, { body }, send) => {
    if (interrupt.signal.aborted) steps.push(JSON.parse(String(body ?? "{}")).step);
    return send();
  };
  const outcome = mover.move("shop", a, ({ phase }) => phase === "sealed" && interrupt.abort());
  deepStrictEqual(await fleet.finish(outcome), { result: "failed", error: "interrupted" });
  equal(steps.find((step) => step !== undefined), "settle");
  await fleet.execute("a", "shop", "INSERT INTO t VALUES (1)");
});

Deno.test("the pause includes one read of the settings, and a write only after a change", async () => {
  await using clients = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = clients;
  const { a, mover } = await prepare(clients);
  await fleet.finish(a.client.setQuota("shop", { executorPercent: 10 }));
  const copy = mover.copierFrom(a).copying("shop");
  const written: unknown[] = [];
  const write: WriteSettings = (statements) => Promise.resolve(void written.push(statements));
  await fleet.finish(copy(write));
  const requests: string[] = [];
  clients.intercept = (url, _init, send) => {
    if (url.includes("_walraft")) requests.push(url.replace(/.*\//, ""));
    return send();
  };
  await fleet.finish(copy(write));
  deepStrictEqual([requests, written.length], [["query"], 1]);
  await fleet.finish(a.client.setQuota("shop", { executorPercent: 20 }));
  await fleet.finish(copy(write));
  equal(written.length, 2);
});

Deno.test("foreign key switches move, and an unfinished keyed request has an unknown outcome afterward", async () => {
  await using clients = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = clients;
  const { a, mover } = await prepare(clients);
  const drop = (cluster: string): Promise<Response> => {
    const init = { method: "DELETE", headers: { "idempotency-key": "k" } };
    return fleet.finish(clients.fetch(`${fleet.urlsOf(cluster)[0]}/v1/databases/shop`, init));
  };
  await drop("a");
  await fleet.execute("a", "_walraft", "UPDATE request_keys_1 SET response = NULL");
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  equal((await fleet.finish(mover.move("shop", a, () => {}))).result, "moved");
  equal((await (await drop("b")).json()).error.code, "commit_unknown");
  deepStrictEqual(await fleet.rows("b", "shop", "SELECT count(*) FROM t"), [[0]]);
});

Deno.test("a store that hangs fails a step at its deadline, and shows in the status", async () => {
  await using clients = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = clients;
  const { a } = await prepare(clients);
  const [get, resumed] = [fleet.store.get.bind(fleet.store), Promise.withResolvers<void>()];
  fleet.store.get = (...given) => resumed.promise.then(() => get(...given));
  await rejects(fleet.finish(fleet.service("a").fleetStep("survey", {}, 1_000)), {
    code: "fleet_unavailable",
  });
  const problems = async () =>
    (await fleet.finish(a.client.cluster())).problems!.map(({ message }) => message).join();
  await fleet.advance(21_000, 100);
  match(await problems(), /can neither create nor move databases: .* did not respond in time/);
  resumed.resolve();
  await fleet.advance(11_000, 100);
  equal(await problems(), "");
});

Deno.test("the settings of an attempt that has ended do not overwrite later ones", async () => {
  await using clients = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = clients;
  const { a, b, mover } = await prepare(clients);
  await fleet.finish(a.client.setQuota("shop", { executorPercent: 10 }));
  const resumed = Promise.withResolvers<void>();
  let late: Promise<Response> | undefined;
  clients.intercept = (_url, { body }, send) =>
    late === undefined && String(body).includes("REPLACE INTO quotas")
      ? late = resumed.promise.then(send)
      : send();
  const first = mover.move("shop", a, () => {});
  await fleet.until(() => late !== undefined);
  equal(
    (await fleet.finish(new Mover(b, new AbortController().signal).move("shop", a, () => {}))).result,
    "moved",
  );
  await fleet.finish(b.client.setQuota("shop", { executorPercent: 20 }));
  resumed.resolve();
  await fleet.finish(late);
  equal((await fleet.finish(b.client.quotas()))[0]!.executorPercent, 20);
  await fleet.finish(first);
});

Deno.test("a move waits for a slow target, but not for one that is down", async () => {
  await using clients = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = clients;
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  const { clock } = fleet;
  let sealedMs = Infinity;
  const onProgress = ({ phase }: MoveProgress) => sealedMs = phase === "sealed" ? clock.nowMs() : sealedMs;
  const slow = (name: string, delayMs: number): RunStep => async (step, request) => {
    if (sealedMs !== Infinity) await sleep(clock, delayMs);
    return await fleet.steps(name)(step, request);
  };
  equal(
    (await fleet.finish(fleet.beginMove("shop", "a", "b", { clock, onProgress, target: slow("b", 2_500) })))
      .isMoved,
    true,
  );
  sealedMs = Infinity;
  void fleet.beginMove("shop", "b", "a", { clock, onProgress, target: slow("a", 3_600_000) });
  await fleet.until(() => sealedMs !== Infinity);
  await fleet.execute("b", "shop", "INSERT INTO t VALUES (1)");
  ok(clock.nowMs() - sealedMs < 5_000);
});

Deno.test("a cluster with another's archive cannot join, and a failing archive or a full disk prevents a move", async () => {
  await using fleet = new FleetClusters();
  const [shared, own] = [new SwitchedStore(), new SwitchedStore()];
  const archiving = (store: SwitchedStore) => ({
    archive: { store, everyMs: 100, keepMs: 86_400_000, requestsPerSecond: 1_000 },
  });
  await fleet.add("a", 1, archiving(shared));
  await fleet.found("a");
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  await fleet.until(() => shared.objects.has(ownerName(1)));
  await fleet.add("b", 1, archiving(own));
  await fleet.join("b");
  await fleet.add("c", 1, archiving(shared));
  await rejects(fleet.join("c"), /it has the archive of cluster a/);
  const vet = (name: string, bytes: number) => fleet.finish(fleet.steps(name)("vet", { bytes }));
  await rejects(vet("c", 0), /Its archive belongs to/);

  const { disk } = fleet.cluster("b").members[0]!;
  disk.capacityBytes = disk.usedBytes + 50_000_000;
  await vet("b", 40_000_000);
  await rejects(vet("b", 60_000_000), /node 1 has only \d+ free/);
  own.isDown = true;
  await fleet.execute("b", "blog", "CREATE TABLE t (a)");
  await fleet.until(() => fleet.cluster("b").node(1).member.group.archive.status?.problem !== undefined);
  await rejects(vet("b", 0), /Its archive is failing/);
  await rejects(fleet.move("shop", "a", "b"), { code: "archive_failed", message: /Cannot move shop/ });
});

Deno.test("an old copy is dropped although its mover has only just died", async () => {
  await using clients = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = clients;
  const { signal } = new AbortController();
  const { a, b } = await prepare(clients);
  const died = Promise.withResolvers<void>();
  const source = before("settle", fleet.steps("a"), () => new Promise(() => died.resolve()));
  void fleet.beginMove("shop", "a", "b", { source });
  await fleet.finish(died.promise);
  deepStrictEqual(await fleet.finish(releaseCopies([a], [a, b], () => true, { signal })), {
    count: 1,
    failures: [],
  });
});
