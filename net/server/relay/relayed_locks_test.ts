import { equal } from "node:assert/strict";
import { RelayFleet } from "../../../tests/support/relay_fleet.ts";

/** Returns a fleet in which cluster `b` has the database `shop`. */
async function start(ownerSize: number) {
  const fixture = await RelayFleet.start({ a: 1, b: ownerSize });
  const owner = await fixture.mysql("b");
  await owner.run("CREATE DATABASE shop", "CREATE TABLE shop.t (n INT)", "INSERT INTO shop.t VALUES (1)");
  return fixture;
}

Deno.test("a node that hangs in the owner does not delay the release of a blocked write", async () => {
  await using fixture = await start(3);
  const { fleet } = fixture;
  const waiter = await fixture.mysql("a");
  const [client, observer] = [await fixture.mysql("a"), await fixture.mysql("a")];
  await client.run("CREATE DATABASE home", "USE home", "DO GET_LOCK('a', 0)");
  await waiter.run("USE shop", "BEGIN", "UPDATE shop.t SET n = 20");
  for (const id of [1, 2]) fleet.cluster("b").network.link(id, 3).delayMs = 5_000;
  const sent = client.send("UPDATE shop.t SET n = n + 1 WHERE n AND RELEASE_LOCK('a')");
  await fleet.advance(400);
  await observer.expect("USE home; SELECT IS_FREE_LOCK('a')", "1");
  await waiter.run("COMMIT");
  equal(await fleet.finish(sent), "ok");
});

Deno.test("a read lock on another cluster's table fails only the queries that read it", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1 });
  for (const table of ["author", "visit"]) {
    await fixture.fleet.execute("b", "site", `CREATE TABLE ${table} (n)`);
  }
  const [holder, client] = [await fixture.mysql("a"), await fixture.mysql("a")];
  await holder.run("LOCK TABLES site.author READ");
  await client.run("INSERT INTO site.visit VALUES (1)", "START TRANSACTION WITH CONSISTENT SNAPSHOT");
  await client.expect("SELECT n FROM site.visit", "1");
  await fixture.fleet.execute("b", "site", "INSERT INTO visit VALUES (2)");
  await client.expect("SELECT n FROM site.visit", "1");
  await client.expect("SELECT n FROM site.author", 1020);
});
