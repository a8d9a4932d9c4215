import { deepStrictEqual, equal, match, rejects, throws } from "node:assert/strict";
import type { TokenRow } from "../../../core/base/tables/token_table.ts";
import { RelayFleet } from "../../../tests/support/relay_fleet.ts";
import { swapAccount } from "./cluster_calls.ts";

const CREATE = "CREATE USER app IDENTIFIED BY 'pw'";

/** Returns the databases that the user `app` may use in each cluster, or `-` where it does not exist. */
async function grants(fixture: RelayFleet): Promise<string> {
  const { fleet } = fixture;
  const lists: string[] = [];
  for (const name of fleet.clusters.keys()) {
    const [account] = await fleet.finish(fixture.node(name).access.tokens.accountsOf("app", "linearizable"));
    lists.push(account?.grants.map(({ database }) => database).sort().join("") ?? "-");
  }
  return lists.join();
}

Deno.test("a script that changes a new user's password can be repeated in every cluster", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1, c: 1 });
  for (const name of "abc") {
    const session = await fixture.mysql(name);
    await session.expect(CREATE, "ok", name === "a" ? 0 : 1);
    await session.run("ALTER USER app IDENTIFIED BY 'second'", "SET PASSWORD FOR app = 'third'");
    await session.run("GRANT ALL ON x.* TO app");
  }
  await (await fixture.mysql("a")).expect(CREATE, 1396);
  const b = await fixture.mysql("b");
  await b.expect("CREATE USER app IDENTIFIED BY 'second'", 1396);
  await b.expect("CREATE USER app IDENTIFIED BY 'other'", 1396);

  // The repeated statement does not restore the first password.
  await b.run(CREATE, "CREATE DATABASE x", "CREATE TABLE x.t (n INT)");
  await (await fixture.mysql("a", "app@%", "third")).run("SELECT * FROM x.t");
  await (await fixture.mysql("a", "app@%", "pw")).expect("SELECT * FROM x.t", 1152);
});

Deno.test("account statements apply in every cluster, and can be repeated in another one", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1 });
  const a = await fixture.mysql("a");
  const b = await fixture.mysql("b");
  for (const session of [a, b]) {
    for (
      const sql of [
        CREATE,
        "GRANT ALL ON x.* TO app",
        "GRANT ALL ON y.* TO app",
        "REVOKE ALL ON y.* FROM app",
      ]
    ) {
      await session.expect(sql, "ok", 0);
    }
    await session.run("CREATE USER late", "ALTER USER late IDENTIFIED BY 'pw'");
    equal(await grants(fixture), "x,x");
  }
  await a.expect(CREATE, 1396);
  await b.expect("CREATE USER app IDENTIFIED BY 'other'", 1396);
  await b.expect("CREATE USER IF NOT EXISTS app IDENTIFIED BY 'other'", "ok");
  await fixture.fleet.finish(
    Promise.all([a.send("GRANT ALL ON y.* TO app"), b.send("GRANT ALL ON z.* TO app")]),
  );
  equal(await grants(fixture), "xyz,xyz");

  await b.run("CREATE DATABASE x", "CREATE TABLE x.t (n INT)");
  const app = await fixture.mysql("a", "app@%", "pw");
  await app.run("SET PASSWORD = 'new'", "SELECT * FROM x.t");
  await (await fixture.mysql("a", "app@%", "pw")).expect("SELECT * FROM x.t", 1152);
  fixture.cut("b");
  await app.expect("SET PASSWORD = 'newer'", 1205);
  match(app.message, /your password was not changed/);
});

Deno.test("a statement applies wherever it can, names the other clusters, and is finished by a repetition", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1, c: 1 });
  const a = await fixture.mysql("a");
  const steps = [
    [CREATE, ",-,", ",,"],
    ["GRANT ALL ON x.* TO app", "x,,x", "x,x,x"],
    ["REVOKE ALL ON x.* FROM app", ",x,", ",,"],
  ] as const;
  for (const [sql, partial, complete] of steps) {
    fixture.cut("b");
    await a.expect(sql, 1205);
    await a.expect(sql, 1205);
    match(a.message, /^Cannot change the user in cluster b \([^()]*\); .* run the statement again/);
    equal(await grants(fixture), partial);
    fixture.unreachable.clear();
    await a.run(sql);
    equal(await grants(fixture), complete);
  }
  await fixture.fleet.finish(fixture.fleet.steps("c")("restoring", { isRestoring: true }));
  await a.expect("GRANT ALL ON x.* TO app", 1205);
  match(a.message, /cluster c \(it is being restored/);
});

Deno.test("a statement changes each differing copy, and spreads neither those nor a revoked one", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1, c: 1 });
  const { fleet } = fixture;
  const a = await fixture.mysql("a");
  await a.run(CREATE, "GRANT ALL ON x.* TO app");
  await fleet.execute("a", "_walraft", "DELETE FROM tokens");
  await fleet.execute("b", "_walraft", "UPDATE tokens SET grants = '[]'");
  await a.expect("GRANT ALL ON y.* TO app", "ok", 1);
  match(String(await a.query("SHOW WARNINGS")), /skipped cluster a, which lacks user app@%/);
  equal(await grants(fixture), "-,y,xy");
  fixture.cut("b");
  await a.expect("GRANT ALL ON y.* TO app", 1205);
  equal(await grants(fixture), "-,y,xy");
  fixture.unreachable.clear();
  await a.run("REVOKE ALL ON x.* FROM app");
  equal(await grants(fixture), "y,y,y");
  await fleet.finish(fixture.node("b").access.tokens.revoke("app@%"));
  await a.expect("GRANT ALL ON z.* TO app", 1205);
  match(a.message, /cluster b \(it has revoked that user/);
  equal(await grants(fixture), "yz,-,yz");
});

Deno.test("of two concurrent creations with different passwords, at most one succeeds", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1 });
  for (const other of ["a", "b"]) {
    const sessions = [await fixture.mysql("a"), await fixture.mysql(other)];
    const outcomes = sessions.map((session, at) =>
      session.send(`CREATE USER ${other} IDENTIFIED BY 'pw${at}'`)
    );
    match((await fixture.fleet.finish(Promise.all(outcomes))).join(), other === "a" ? /1396/ : /1396|1205/);
  }
});

Deno.test("a relayed user that is not an admin can change only its own password", async () => {
  const row = (
    id: string,
    digest: string,
    role = "client",
  ): TokenRow => [id, digest, role, "[]", "", 1, null];
  const access = { tokens: { swapAccount: () => Promise.resolve(true) } } as never;
  const swap = (before: TokenRow | null, after: TokenRow) =>
    swapAccount({ before, after }, { id: "app@%", role: "client", grants: [] }, access);
  deepStrictEqual(await swap(row("app@%", "00"), row("app@%", "ff")), true);
  throws(() => swap(row("app@%", "00"), row("app@%", "00", "admin")), { code: "forbidden" });
  throws(() => swap(row("other@%", "00"), row("other@%", "ff")), { code: "forbidden" });
  throws(() => swap(null, row("app@%", "ff")), { code: "forbidden" });
});

Deno.test("an owner that is being restored asks an unknown user to retry", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  await (await fixture.mysql("b")).run("CREATE DATABASE x", CREATE, "GRANT ALL ON x.* TO app");
  await fleet.execute("b", "_walraft", "DELETE FROM tokens");
  await fleet.finish(fleet.steps("b")("restoring", { isRestoring: true }));
  const app = await fixture.logIn("a", "app@%", "pw");
  await rejects(fleet.finish(app.describeDatabase("x")), {
    code: "fleet_unavailable",
    message: /b is being restored/,
  });
});

Deno.test("a statement also reaches a cluster that joins while it runs", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1, c: 1 });
  const node = fixture.fleet.cluster("a").node(1);
  const a = await fixture.mysql("a");
  const { fleetView } = node;
  node.fleetView = async (level) => {
    if (level !== "stale") node.fleetView = fleetView;
    const view = (await fleetView(level))!;
    return { ...view, clusters: view.clusters.slice(0, 2) };
  };
  await a.run(CREATE);
  equal(await grants(fixture), ",,");
});

Deno.test("a user that exists in only one cluster can change its password", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1 });
  await (await fixture.mysql("a")).run(CREATE);
  await fixture.fleet.execute("b", "_walraft", "DELETE FROM tokens");
  await (await fixture.mysql("a", "app@%", "pw")).run("SET PASSWORD = 'new'");
  equal(await grants(fixture), ",-");
});

Deno.test("a departed cluster's copy of a user never spreads", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  const a = await fixture.mysql("a");
  await a.run(CREATE, "GRANT ALL ON x.* TO app");
  await fleet.finish(fleet.steps("a")("leave", { cluster: "a" }));
  await fleet.execute("b", "_walraft", "DELETE FROM tokens");
  await a.run("GRANT ALL ON y.* TO app");
  equal(await grants(fixture), "xy,-");
  await a.run(CREATE);
  equal(await grants(fixture), "xy,");
});

Deno.test("CREATE USER adds a copy without privileges if the existing copies differ", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1, c: 1 });
  const c = await fixture.mysql("c");
  await c.run(CREATE, "GRANT ALL ON x.* TO app");
  await fixture.fleet.execute("b", "_walraft", "UPDATE tokens SET grants = '[]'");
  await fixture.fleet.execute("c", "_walraft", "DELETE FROM tokens");
  await c.run(CREATE, "GRANT ALL ON y.* TO app");
  equal(await grants(fixture), "xy,y,y");
});
