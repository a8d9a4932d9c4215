/** Tests the parts of `walraft move` that need exact timing, on clusters in this process. */
import { deepStrictEqual, equal, match, rejects } from "node:assert/strict";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import { CapturedOutput } from "../../../tests/support/captured_context.ts";
import { Mover } from "./mover.ts";
import { type Peer, peersOf } from "./peers.ts";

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
  const { a, b, mover } = await prepare(clients);
  await fleet.finish(a.client.setQuota("shop", { executorPercent: 10 }));
  const copy = mover.copierFrom(a).copying("shop");
  await fleet.finish(copy());
  const requests: string[] = [];
  clients.intercept = (url, _init, send) => {
    if (url.includes("_walraft")) requests.push(url.replace(/.*\//, ""));
    return send();
  };
  await fleet.finish(copy());
  deepStrictEqual(requests, ["query"]);
  await fleet.finish(a.client.setQuota("shop", { executorPercent: 20 }));
  await fleet.finish(copy());
  equal((await fleet.finish(b.client.quotas()))[0]!.executorPercent, 20);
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
  for (
    const sql of [
      "UPDATE request_keys_1 SET response = NULL",
      "CREATE TABLE foreign_key_switches_1 (client, id, node, created_ms)",
      "INSERT INTO foreign_key_switches_1 VALUES ('shop [] go', 'x', 1, 2), ('shop2 [] go', 'y', 1, 2)",
    ]
  ) await fleet.execute("a", "_walraft", sql);
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  equal((await fleet.finish(mover.move("shop", a, () => {}))).result, "moved");
  equal((await (await drop("b")).json()).error.code, "commit_unknown");
  deepStrictEqual(await fleet.rows("b", "shop", "SELECT count(*) FROM t"), [[0]]);
  deepStrictEqual(await fleet.rows("b", "_walraft", "SELECT id FROM foreign_key_switches_1"), [["x"]]);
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
