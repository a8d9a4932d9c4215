/** Tests that a cluster's address keeps working without the store, a former owner or its own membership. */
import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { Command } from "../../protocols/mysql/packets/protocol.ts";
import { Reply } from "../../protocols/mysql/packets/reply.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { ADMIN_TOKEN, RelayFleet } from "../../../tests/support/relay_fleet.ts";
import { OtherClusters } from "./other_clusters.ts";
import { LinkFailure } from "./relay_link.ts";

const CREATE = "CREATE TABLE t AS SELECT 1 AS n";

Deno.test("OtherClusters retries a broken link, but no other failure", async () => {
  const credential = { kind: "token", token: "t" } as const;
  const cases = [
    [new LinkFailure("rejected", "wrong token"), credential, LinkFailure, 1],
    [new NodeError("no_leader", "no leader"), undefined, NodeError, 1],
    [new LinkFailure("unknown", "closed"), undefined, LinkFailure, 3],
  ] as const;
  for (const [error, given, expected, attempts] of cases) {
    let count = 0;
    const link = { call: () => Promise.reject(error).finally(() => count++) };
    const clusters = new OtherClusters({ linksTo: () => ({ best: () => link }) as never });
    await rejects(clusters.call("b", "list", { after: "" }, given), expected);
    equal(count, attempts);
  }
});

Deno.test("a node finds a database without the store, but never concludes that a name is free", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1, c: 1 });
  const { fleet } = fixture;
  const faults = {
    vacated: () => fleet.store.objects.clear(),
    down: () => fleet.store.isDown = true,
    frozen: () => fleet.store.get = () => new Promise(() => {}),
  };
  for (const name of Object.keys(faults)) await fleet.execute("c", `${name}1`, CREATE);
  fixture.cut("b");
  const a = await fixture.mysql("a");
  const client = fixture.client("a", { token: ADMIN_TOKEN });
  for (const [name, begin] of Object.entries(faults)) {
    begin();
    deepStrictEqual(await fleet.finish(client.database(`${name}1`).first("SELECT n FROM t")), { n: 1 });
    await a.expect(`USE ${name}1; SELECT n FROM t`, "1");
    await rejects(fleet.finish(fleet.service("a").locate(name, 2_000)), { code: "fleet_unavailable" });
  }
});

Deno.test("a database does not depend on its former owner, even without the store", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1, c: 1 });
  const { fleet } = fixture;
  const a = await fixture.mysql("a");
  for (const name of ["shop", "blog"]) {
    await fleet.execute("a", name, CREATE);
    await fleet.move(name, "a", "b");
    await a.expect(`SELECT n FROM ${name}.t`, "1");
    await fleet.move(name, "b", "c");
  }
  fixture.cut("b");
  await a.expect("USE shop; SELECT n FROM t", "1");
  fleet.store.isDown = true;
  await a.expect("USE blog; SELECT n FROM t", "1");
});

Deno.test("a cluster that has left still serves schemas, accounts, and the tokens that are created through it", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  await fleet.execute("a", "shop", CREATE);
  await fleet.move("shop", "a", "b");
  await fleet.finish(fleet.steps("a")("leave", { cluster: "a" }));
  await fleet.refresh();
  const a = await fixture.mysql("a");
  await a.expect("SHOW DATABASES", "shop", 0);
  await a.run("GRANT SELECT ON shop.* TO app IDENTIFIED BY 'pw'");
  const app = await fixture.mysql("a", "app@%", "pw");
  await fleet.finish(app.commands.begin());
  await app.expect("SHOW TABLES", "t");

  const admin = (cluster: string) => fixture.client(cluster, { token: ADMIN_TOKEN });
  const issue = (cluster: string) =>
    fleet.finish(admin(cluster).createToken({ grants: [{ database: "shop", right: "read" }] }));
  const read = (token: string) =>
    fleet.finish(fixture.client("a", { token }).database("shop").first("SELECT n FROM t"));
  const { id, token } = await issue("a");
  deepStrictEqual(await read(token), { n: 1 });
  await fleet.finish(admin("a").revokeToken(id));
  equal(await fleet.finish(fixture.node("a").access.tokens.find(id)), undefined);
  await rejects(read((await issue("b")).token), { code: "unauthorized", message: /left its fleet/ });
});

Deno.test("a schema token reuses a name after its template has moved, and hands over no other name", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  await fleet.execute("a", "team-1", CREATE);
  await fleet.execute("b", "template", CREATE);
  const grants = [{ database: "team-*", right: "schema" }, { database: "template", right: "read" }] as const;
  const { id, token } = await fleet.finish(
    fixture.client("a", { token: ADMIN_TOKEN }).createToken({ grants }),
  );
  const client = fixture.client("a", { token });
  await fleet.finish(client.dropDatabase("team-1"));
  equal((await fleet.finish(client.createDatabase("team-1", { from: "template" }))).created, true);
  const node = await fixture.logIn("a", id, token);
  await rejects(
    fleet.finish(node.fleetStep("hand_over", { name: "template", to: "b", ifUnused: false }, 100)),
    { code: "forbidden" },
  );
  await rejects(fleet.finish(node.fleetStep("settle", { name: "team-1", abort: true }, 100)), {
    code: "forbidden",
  });
});

Deno.test("a read lock covers other clusters' databases, and a named lock warns that it does not", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1, c: 1 });
  for (const name of "abc") await fixture.fleet.execute(name, name, CREATE);
  const holder = await fixture.mysql("a");
  const worker = await fixture.mysql("a");
  const dump = (name: string): string =>
    `START TRANSACTION WITH CONSISTENT SNAPSHOT; SELECT n FROM ${name}.t`;
  await holder.run("FLUSH TABLES WITH READ LOCK");
  for (const name of "abc") await worker.expect(dump(name), "1");
  await fixture.fleet.execute("b", "b", "UPDATE t SET n = 2");
  await worker.expect(dump("b"), 1020);
  await worker.expect(`${dump("c")}; COMMIT`, "ok");
  fixture.cut("c");
  await holder.run("UNLOCK TABLES", "FLUSH TABLES WITH READ LOCK");
  fixture.unreachable.clear();
  await worker.expect(dump("b"), "2");
  await worker.expect(dump("c"), 1020);

  await worker.expect("COMMIT; USE a; SELECT GET_LOCK('job', 0)", "1", 0);
  await worker.expect("DO RELEASE_ALL_LOCKS(); USE b; SELECT GET_LOCK('job', 0)", 1235);
  await worker.expect("SELECT IS_FREE_LOCK('job')", 1235);
  await worker.expect("SELECT RELEASE_ALL_LOCKS()", "0");
});

Deno.test("a relayed prepare reports a column's new type immediately", async () => {
  await using fixture = await RelayFleet.start({ a: 1, b: 1 });
  const [owner, client] = [await fixture.mysql("b"), await fixture.mysql("a")];
  await owner.run("CREATE DATABASE shop", "CREATE TABLE shop.t (n INT)");
  await client.run("USE shop");
  const columnsIn = async ({ commands }: typeof client): Promise<Buffer> => {
    const chunks: Buffer[] = [];
    const reply = new Reply((bytes) => Promise.resolve(void chunks.push(Buffer.from(bytes))), 0);
    const packet = Buffer.from(`${String.fromCharCode(Command.prepare)}SELECT n FROM shop.t`);
    await fixture.fleet.finish(Promise.resolve(commands.handle(packet, reply, new AbortController().signal)));
    // The first packet has the statement's ID.
    return Buffer.concat(chunks).subarray(16);
  };
  await owner.run("USE shop");
  for (const type of ["INT UNSIGNED", "INT", "INT UNSIGNED"]) {
    await columnsIn(client);
    await owner.run(`ALTER TABLE t MODIFY n ${type}`);
    deepStrictEqual(await columnsIn(client), await columnsIn(owner), type);
  }
});
