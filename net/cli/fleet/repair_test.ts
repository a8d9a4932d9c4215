/** Tests accidents with a fleet's store, and `walraft fleet repair`, on clusters in this process. */
import { deepStrictEqual, equal, match, rejects } from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import { before, type FleetClusters } from "../../../tests/support/fleet_clusters.ts";
import { showFleet } from "./fleet_status.ts";
import type { FleetContext } from "./peers.ts";
import { repairFleet } from "./repair.ts";
import { runMove } from "./run_move.ts";

const INCOMPLETE = { code: "fleet_unavailable", message: /walraft fleet repair/ };
const CREATE = "CREATE TABLE IF NOT EXISTS t AS SELECT 1";

const status = (context: FleetContext): Promise<number> =>
  showFleet({ json: false, timeoutMs: 5_000 }, context);

/** Returns a command's exit code and all its output. */
async function run(
  fixture: ClientFleet,
  command: (context: FleetContext) => Promise<number>,
): Promise<string> {
  const context = { ...capturedContext(), client: fixture.client("a", { timeoutMs: 2_000 }) };
  const code = await fixture.fleet.finish(command(context));
  return `${code}: ${context.output.out}${context.output.err}`;
}

/** Returns a function that restores the store's present objects. */
function backUp({ store: { objects } }: FleetClusters): () => void {
  const saved = [...objects];
  return () => {
    objects.clear();
    for (const [name, object] of saved) objects.set(name, object);
  };
}

async function restart(fleet: FleetClusters, name: string): Promise<void> {
  await fleet.finish(fleet.cluster(name).node(1).stop());
  await fleet.cluster(name).boot(1);
}

Deno.test("after the store is restored, no cluster creates or moves a database until the repair", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  await fleet.execute("a", "old", CREATE);
  const restore = backUp(fleet);
  await fleet.execute("b", "shop", CREATE);
  restore();
  await restart(fleet, "b");
  await fleet.ready("b");
  await fleet.advance(200);
  await rejects(fleet.execute("a", "shop", CREATE), { ...INCOMPLETE, message: /cluster b reports .* shop/ });
  await rejects(fleet.move("old", "a", "b"), INCOMPLETE);
  await fleet.execute("b", "shop", "INSERT INTO t VALUES (2)");
  match(await run(fixture, status), /^1: [^]*can neither create nor move/);
  match(await run(fixture, repairFleet), /^0: Names: 2. Owner records written: 1\n/);
  await rejects(fleet.execute("a", "shop", CREATE), { code: "database_moved" });
  await fleet.move("old", "a", "b");
  match(await run(fixture, status), /^0: /);
});

Deno.test("an emptied store is rebuilt, also for a lost cluster and one that has restarted", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  for (const name of ["stayed", "moved"]) await fleet.execute("a", name, CREATE);
  await fleet.move("moved", "a", "b");
  await fleet.execute("b", "shop", CREATE);
  fleet.store.objects.clear();
  await rejects(fleet.rows("a", "shop", "SELECT 1"), INCOMPLETE);
  await rejects(fleet.execute("a", "shop", CREATE), INCOMPLETE);
  await fleet.execute("a", "stayed", CREATE);
  await restart(fleet, "a");
  await fleet.cluster("b").close();
  fixture.unreachable.add("b");
  await rejects(run(fixture, repairFleet), /cluster b: .* run walraft fleet replace/);
  await fleet.add("new", 1);
  await fleet.finish(
    fleet.steps("new")("replace", { cluster: "b", urls: fleet.urlsOf("new"), restores: true }),
  );
  match(await run(fixture, repairFleet), /^0: [^]*cluster b is being restored/);
  await rejects(fleet.rows("new", "moved", "SELECT 1"), { code: "data_damaged" });
  await rejects(fleet.execute("new", "stayed", CREATE), { code: "database_moved" });
});

Deno.test("a name in two clusters fails listings, the status and the repair, until one copy is dropped", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  await fleet.execute("b", "shop", "CREATE TABLE t AS SELECT 'from b'");
  fleet.store.objects.delete("claims/shop");
  await fleet.execute("a", "shop", "CREATE TABLE t AS SELECT 'from a'");
  const twice = /Clusters a and b each have their own database shop/;
  await rejects(fleet.finish(fixture.client("a").databases()), { code: "data_damaged", message: twice });
  const move = { patterns: ["shop"], to: "b", concurrency: 1, dryRun: false, json: false };
  await rejects(run(fixture, (context) => runMove(move, context)), twice);
  for (const command of [status, repairFleet]) {
    match(await run(fixture, command), new RegExp(`^1: [^]*${twice.source}`));
  }
  for (const name of ["a", "b"]) {
    deepStrictEqual(await fleet.rows(name, "shop", "SELECT * FROM t"), [[`from ${name}`]]);
  }
  await fleet.finish(fixture.client("a").dropDatabase("shop"));
  match(await run(fixture, repairFleet), /^0: /);
  await restart(fleet, "b");
  await fleet.ready("b");
  await rejects(fleet.execute("a", "shop", CREATE), { code: "database_moved" });
  deepStrictEqual(await fleet.rows("b", "shop", "SELECT * FROM t"), [["from b"]]);
});

Deno.test("a source does not abort a move whose outcome the store has lost", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  await fleet.execute("a", "shop", CREATE);
  const source = before("settle", fleet.steps("a"), () => fleet.store.objects.clear());
  await rejects(fleet.finish(fleet.beginMove("shop", "a", "b", { source })), INCOMPLETE);
  await fleet.execute("b", "shop", "INSERT INTO t VALUES (2)");
  await fleet.advance(3_000, 100);
  equal(fleet.cluster("a").node(1).member.group.options.store.placements.at("shop")?.state, "sealed");
  match(await run(fixture, repairFleet), /^0: /);
  await rejects(fleet.execute("a", "shop", CREATE), { code: "database_moved" });
  await fleet.move("shop", "b", "a");
  deepStrictEqual(await fleet.rows("a", "shop", "SELECT count(*) FROM t"), [[2]]);
});
