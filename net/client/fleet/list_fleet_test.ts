import { deepStrictEqual, rejects } from "node:assert/strict";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import type { ListOptions } from "../values/row_types.ts";

async function withTeams(): Promise<ClientFleet> {
  const fixture = await ClientFleet.start({ a: 1, b: 1 });
  for (const [at, cluster] of [..."aababa"].entries()) {
    await fixture.fleet.execute(cluster, `team-${at}`, "CREATE TABLE t (a)");
  }
  return fixture;
}

async function list(fixture: ClientFleet, options: ListOptions = {}): Promise<string> {
  const listed = await fixture.client("a").databases({ prefix: "team-", ...options });
  return listed.map(({ name, cluster }) => name.slice("team-".length) + cluster).join(" ");
}

Deno.test("a listing covers the fleet in pages, and fails if a cluster is down", async () => {
  await using fixture = await withTeams();
  const { fleet } = fixture;
  for (const name of ["team-0", "team-1"]) await fleet.move(name, "a", "b");
  deepStrictEqual(await fleet.finish(list(fixture)), "0b 1b 2b 3a 4b 5a");
  for (const name of ["team-0", "team-1"]) await fleet.finish(fixture.client("b").dropDatabase(name));
  deepStrictEqual(await fleet.finish(list(fixture, { limit: 2 })), "2b 3a");
  deepStrictEqual(await fleet.finish(list(fixture, { limit: 3, after: "team-3", level: "stale" })), "4b 5a");
  fixture.unreachable.add("b");
  await rejects(fleet.finish(list(fixture)), { code: "network_error", message: /of cluster b/ });
});

Deno.test("a database that moves between the responses of two clusters is listed once", async () => {
  await using fixture = await withTeams();
  const { fleet } = fixture;
  // Cluster a responds after the move, so the database is first in neither list, and then in both.
  for (const [from, to] of ["ab", "ba"]) {
    const moved = Promise.withResolvers<void>();
    let hasListed = false;
    fixture.intercept = async (url, { headers }, send) => {
      if (url.includes("8001/v1/databases?") && "walraft-scope" in headers!) await moved.promise;
      const response = await send();
      hasListed ||= url.includes("8101/v1/fleet/moved");
      return response;
    };
    const listing = list(fixture);
    await fleet.until(() => hasListed);
    await fleet.move("team-0", from!, to!);
    moved.resolve();
    deepStrictEqual(await fleet.finish(listing), `0${to} 1a 2b 3a 4b 5a`);
  }
});

Deno.test("a listing fails if a cluster has lost a database", async () => {
  await using fixture = await withTeams();
  const { fleet } = fixture;
  const b = fleet.cluster("b");
  const disk = b.member(1).disk.clone(1);
  await fleet.move("team-0", "a", "b");
  b.crash(1);
  Object.assign(b.member(1), { disk });
  await b.boot(1);
  await fleet.ready("b");
  for (const level of ["linearizable", "stale"] as const) {
    await rejects(fleet.finish(list(fixture, { level })), { code: "data_damaged", message: /team-0/ });
  }
});

Deno.test("migrateAll() reaches every tenant while tenants move", async () => {
  await using fixture = await withTeams();
  const { fleet } = fixture;
  const migrations = ["ALTER TABLE t ADD b", "INSERT INTO t VALUES (1, 2)"];
  const migrating = fixture.client("a").migrateAll("team-*", migrations, { concurrency: 1 });
  for (const name of ["team-0", "team-5", "team-3"]) await fleet.move(name, "a", "b");
  deepStrictEqual((await fleet.finish(migrating)).map(({ applied }) => applied), [2, 2, 2, 2, 2, 2]);
});

Deno.test("a listing also fails if the cluster that lost a database is the only one left", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  await fleet.execute("a", "team-0", "CREATE TABLE t (a)");
  await fleet.move("team-0", "a", "b");
  const a = fleet.cluster("a");
  const disk = a.member(1).disk.clone(1);
  await fleet.move("team-0", "b", "a");
  await fleet.finish(fleet.steps("b")("leave", { cluster: "b" }));
  a.crash(1);
  Object.assign(a.member(1), { disk });
  await a.boot(1);
  await fleet.ready("a");
  await rejects(fleet.finish(list(fixture)), { code: "data_damaged", message: /team-0/ });
  deepStrictEqual(await fleet.finish(list(fixture, { prefix: "other-" })), "");
});

Deno.test("quotas and compatibility settings cover the fleet, and come from each database's cluster", async () => {
  await using fixture = await withTeams();
  const { fleet } = fixture;
  const [a, b] = [fixture.client("a"), fixture.client("b")];
  await fleet.finish(a.setQuota("*", { writesPerSecond: 100 }));
  await fleet.finish(b.setQuota("*", { writesPerSecond: 200 }));
  await fleet.finish(a.setQuota("team-2", { writesPerSecond: 2 }));
  await fleet.finish(a.setCompatibility("team-4", { mysqlSqlMode: "" }));
  // Any cluster accepts a quota for a name that is not used yet, but only the owner's applies.
  await fleet.finish(a.setQuota("team-6", { writesPerSecond: 5 }));
  await fleet.finish(b.setQuota("team-6", { writesPerSecond: 6 }));
  await fleet.finish(b.setQuota("team-7", { writesPerSecond: 7 }));
  await fleet.execute("a", "team-7", "CREATE TABLE t (a)");
  await fleet.execute("b", "team-6", "CREATE TABLE t (a)");
  const quotas = await fleet.finish(a.quotas());
  deepStrictEqual(quotas.map((each) => [each.database, each.writesPerSecond]), [
    ["*", 100],
    ["team-2", 2],
    ["team-6", 6],
  ]);
  deepStrictEqual((await fleet.finish(a.compatibility())).map(({ database }) => database), ["team-4"]);
  fixture.unreachable.add("b");
  await rejects(fleet.finish(a.quotas()), { code: "fleet_unavailable", message: /cluster b/ });
});

Deno.test("a listing fails if a cluster has lost a database whose former cluster has left", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  await fleet.execute("b", "team-0", "CREATE TABLE t (a)");
  const a = fleet.cluster("a");
  const disk = a.member(1).disk.clone(1);
  await fleet.move("team-0", "b", "a");
  await fleet.finish(fleet.steps("b")("leave", { cluster: "b" }));
  a.crash(1);
  Object.assign(a.member(1), { disk });
  await a.boot(1);
  await fleet.ready("a");
  await rejects(fleet.finish(list(fixture)), { code: "data_damaged" });
});

Deno.test("databases that moved and were dropped add no requests to a listing", async () => {
  await using fixture = await withTeams();
  const { fleet } = fixture;
  const countRequests = async (): Promise<number> => {
    let count = 0;
    fixture.intercept = (_url, _init, send) => send().finally(() => count++);
    for (const options of [{}, { limit: 1 }]) await fleet.finish(list(fixture, options));
    return count;
  };
  const before = await countRequests();
  for (const name of ["team-0", "team-1"]) {
    await fleet.move(name, "a", "b");
    await fleet.finish(fixture.client("b").dropDatabase(name));
  }
  deepStrictEqual(await countRequests(), before);
});
