import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import { CREATE_QUOTAS } from "../../core/service/quota_table.ts";
import { LIMITS } from "../../core/base/limits.ts";
import { SETTINGS_DATABASE } from "../../core/base/settings.ts";
import { CALLS_V2, SERVICE_V2 } from "../../net/protocols/grpsqlite/messages_v2.ts";
import { encodeMessage } from "../../net/protocols/grpsqlite/protobuf.ts";
import { GrpcClient } from "./grpc_client.ts";
import { PagesNode } from "./pages_node.ts";

const MANY_ROWS = "WITH RECURSIVE c(x) AS (VALUES (1) UNION ALL SELECT x + 1 FROM c WHERE x < 5000) " +
  "INSERT INTO t SELECT hex(randomblob(50)) FROM c";

for (const version of [1, 2] as const) {
  Deno.test(`version ${version}: a read-only mount sees a consistent snapshot per transaction and does not block writers`, async () => {
    await using pages = await PagesNode.start();
    await pages.execute("CREATE TABLE t (a)");
    const reader = await pages.mount("folder/main", "ro", { version });
    // The file grows between the mount and the first transaction. It also grows during each transaction.
    for (const expected of [5_000, 10_000, 15_000]) {
      await pages.execute(MANY_ROWS);
      await reader.run("BEGIN");
      equal(await reader.value("SELECT count(*) FROM t"), expected);
      await pages.execute("INSERT INTO t VALUES ('unseen')");
      deepStrictEqual(await reader.run("SELECT count(*) FROM t; PRAGMA integrity_check"), [
        [expected],
        ["ok"],
      ]);
      await reader.run("COMMIT");
      await pages.execute("DELETE FROM t WHERE a = 'unseen'");
    }
    await rejects(reader.run("DELETE FROM t"), /readonly/);
  });

  Deno.test(`version ${version}: a mount holds the write lock until it is closed, and errors name the holder`, async () => {
    await using pages = await PagesNode.start();
    await pages.execute("CREATE TABLE t (a)");
    const writer = await pages.mount("main", "rw", { version });
    await writer.run("INSERT INTO t VALUES (1)");
    await writer.heartbeat();
    deepStrictEqual(await pages.rows("SELECT a FROM t"), [[1]]);

    const mounted = /Cannot write to main: a program at 127\.0\.0\.1 has mounted it for writing/;
    await rejects(pages.execute("INSERT INTO t VALUES (2)"), { code: "database_mounted", message: mounted });
    await rejects(pages.mount("main", "rw", { version }), mounted);
    equal(await (await pages.mount("main", "ro", { version })).value("SELECT a FROM t"), 1);

    await writer.close();
    await pages.execute("INSERT INTO t VALUES (3)");
    const next = await pages.mount("main", "rw", { version });
    deepStrictEqual(await next.run("SELECT a FROM t"), [[1], [3]]);
  });

  Deno.test(`version ${version}: large transactions, temporary files and VACUUM`, async () => {
    await using pages = await PagesNode.start();
    // The first write creates the database.
    const writer = await pages.mount("new", "rw", { version });
    await writer.run("CREATE TABLE t (a)");
    await writer.run(`BEGIN; ${MANY_ROWS}; UPDATE t SET a = a || hex(zeroblob(400)); COMMIT`);
    await writer.run(`BEGIN; ${MANY_ROWS}; ROLLBACK; CREATE INDEX by_a ON t (substr(a, 1, 100))`);
    const before = await writer.value("PRAGMA page_count") as number;
    ok(before * 4_096 > 4 * 1024 * 1024);
    await writer.run(
      "CREATE TEMP TABLE kept AS SELECT a FROM t LIMIT 100; DELETE FROM t WHERE a NOT IN kept",
    );
    await writer.run("VACUUM");
    ok(await writer.value("PRAGMA page_count") as number < before / 10);
    const check = "SELECT count(*) FROM t; PRAGMA integrity_check";
    deepStrictEqual(await writer.run(check), [[100], ["ok"]]);
    // The freed space is reused.
    await writer.run(MANY_ROWS);
    await writer.close();
    deepStrictEqual(await pages.rows("SELECT count(*) FROM t", "new"), [[5_100]]);
    await pages.execute("INSERT INTO t VALUES ('by SQL')", "new");
    deepStrictEqual(await (await pages.mount("new", "ro", { version })).run(check), [[5_101], ["ok"]]);
  });

  Deno.test(`version ${version}: a token can mount only the databases that it has permission for`, async () => {
    await using pages = await PagesNode.start("first");
    await pages.execute("CREATE TABLE t (a)", "shop");
    await pages.execute("CREATE TABLE t (a)", "blog");
    const tokenRequest = { role: "client", expiresMs: undefined, note: "" } as const;
    const grant = async (right: "read" | "write" | "schema") =>
      await pages.access.tokens.create({ ...tokenRequest, grants: [{ database: "shop", right }] });
    const [read, write, schema] = [await grant("read"), await grant("write"), await grant("schema")];

    const mount = (database: string, mode: "ro" | "rw", token?: string) =>
      pages.mount(database, mode, { version, ...(token === undefined ? {} : { token }) });
    await rejects(mount("shop", "ro"), /without a token: set GRPSQLITE_CLIENT_TOKEN/);
    await rejects(mount("shop", "ro", "wrong"), /the token is wrong/);
    await rejects(mount("blog", "ro", read.token), /Cannot read database blog/);
    await rejects(mount("shop", "rw", read.token), /schema of database shop/);
    // Page writes can change the schema, so a writable mount requires schema permission.
    await rejects(mount("shop", "rw", write.token), /schema of database shop/);
    const reader = await mount("shop", "ro", read.token);
    const writer = await mount("shop", "rw", schema.token);
    await writer.run("INSERT INTO t VALUES (1)");
    equal(await reader.value("SELECT a FROM t"), 1);

    await pages.access.tokens.revoke(schema.id);
    await rejects(writer.run("INSERT INTO t VALUES (2)"), /revoked/);
    equal(await reader.value("SELECT count(*) FROM t"), 1);
  });
}

Deno.test("version 2: a transaction that does not fit into SQLite's cache can be rolled back", async () => {
  await using pages = await PagesNode.start();
  const writer = await pages.mount("main", "rw", { version: 2 });
  await writer.run(`PRAGMA cache_spill = on; PRAGMA cache_size = 10; CREATE TABLE t (a); ${MANY_ROWS}`);
  for (const [end, count] of [["ROLLBACK", 0], ["COMMIT", 5_000]] as const) {
    writer.calls.length = 0;
    await writer.run(`BEGIN; UPDATE t SET a = 'changed'; ${MANY_ROWS}; ${end}`);
    // Expect exactly one Commit call. A rollback also makes this call, because SQLite writes the original
    // pages back. A second call would mean that the write failed and SQLite retried it.
    equal(writer.calls.filter((call) => call === "Commit").length, 1);
    const rows = await writer.run("SELECT count(*) FROM t WHERE a = 'changed'; PRAGMA integrity_check");
    deepStrictEqual(rows, [[count], ["ok"]]);
  }
  deepStrictEqual(await pages.rows("SELECT count(*) FROM t"), [[10_000]]);
});

Deno.test("an operator can see who has mounted a database and cancel the mount", async () => {
  await using pages = await PagesNode.start();
  const writer = await pages.mount("main", "rw", { version: 2 });
  await writer.run("CREATE TABLE t (a)");
  const [mount] = (await pages.node.activity("main")).activities;
  equal(mount?.sql, 'MOUNTED BY "a program at 127.0.0.1"');
  equal(await pages.node.cancel("main", mount.id), "cancelled");
  // Another client mounts the database and changes nothing. The canceled mount must stay canceled.
  await (await pages.mount("main", "rw", { version: 2 })).close();
  await rejects(writer.heartbeat(), /no longer mounted/);
  await pages.execute("INSERT INTO t VALUES (1)");
  await rejects(writer.run("INSERT INTO t VALUES (2)"));
  deepStrictEqual(await pages.rows("SELECT a FROM t"), [[1]]);
});

Deno.test("an existing mount does not recreate a dropped database", async () => {
  await using pages = await PagesNode.start();
  const writer = await pages.mount("main", "rw", { version: 2 });
  await writer.run("CREATE TABLE t (a)");
  await pages.node.dropDatabase("main", 10_000);
  await (await pages.mount("other", "rw", { version: 2 })).close();
  await rejects(writer.heartbeat(), /no longer mounted/);
  await rejects(writer.run("INSERT INTO t VALUES (1)"));
  await rejects(pages.rows("SELECT a FROM t"), { code: "database_not_found" });
});

Deno.test("repeatedly rejected clients do not evict other clients", async () => {
  await using pages = await PagesNode.start();
  const writer = await pages.mount("main", "rw", { version: 2 });
  using client = new GrpcClient(pages.port);
  const open = encodeMessage(CALLS_V2.Open.request, { database: "main" });
  let renewedMs = performance.now();
  for (let i = 0; i <= 2 * LIMITS.pagesClientsMax; i++) {
    await rejects(client.call(`${SERVICE_V2}Open`, open), /has mounted it for writing/);
    if (performance.now() - renewedMs < LIMITS.pagesHoldMs / 3) continue;
    // On a busy machine, this loop can outlast the mount. Renew it as often as a real client does.
    await writer.heartbeat();
    renewedMs = performance.now();
  }
  await writer.run("CREATE TABLE t (a)");
});

Deno.test("a mount is subject to its database's quotas", async () => {
  await using pages = await PagesNode.start();
  await pages.execute(CREATE_QUOTAS, SETTINGS_DATABASE);
  await pages.execute("INSERT INTO quotas VALUES ('main', 65536, NULL, NULL)", SETTINGS_DATABASE);
  const writer = await pages.mount("main", "rw", { version: 2 });
  await writer.run("CREATE TABLE t (a)");
  await rejects(writer.run(MANY_ROWS), /exceeds its quota of 65536 bytes/);
  await writer.run("INSERT INTO t VALUES (1)");
  deepStrictEqual(await writer.run("SELECT count(*) FROM t; PRAGMA integrity_check"), [[1], ["ok"]]);

  await pages.execute("UPDATE quotas SET writes_per_second = 1", SETTINGS_DATABASE);
  await rejects(async () => {
    for (let i = 0; i < 5; i++) await writer.run("INSERT INTO t VALUES (1)");
  }, /its quota is 1 writes per second/);
});
