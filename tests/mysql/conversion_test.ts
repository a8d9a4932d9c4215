/** Tests that data keeps its meaning when the settings of an older release are converted. */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../core/base/errors.ts";
import type { StoredChange } from "../../core/base/tables/compatibility_table.ts";
import { ClientCluster } from "../support/client_cluster.ts";
import { type MysqlSession, MysqlSessions } from "../support/mysql_sessions.ts";
import { storeSettings } from "../support/old_settings.ts";
import { PacketClient } from "./packet_client.ts";
import { withServer } from "./with_server.ts";

const UNCONVERTED = 1105;
const ERROR_PACKET = 0xff;
const WRITTEN = "2026-01-02 03:04:05";
const SHIFTED = "2026-01-02 05:04:05";
const APPEND = "UPDATE c SET code = '12'; UPDATE c SET code = code || '7'; SELECT code FROM c";

async function start() {
  const sessions = await MysqlSessions.start(1, { retainMs: 60_000 });
  const { cluster } = sessions;
  const http = new ClientCluster(cluster);
  const post = async (path: string, body: object, headers: Record<string, string> = {}) => {
    const init = {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify(body),
    };
    return await cluster.finish(http.fetch(1, path, init).then((response) => response.json()));
  };
  const connect = async (database: string): Promise<MysqlSession> => {
    const session = sessions.connect();
    await session.run(`USE ${database}`, "SET time_zone = '+02:00'");
    return session;
  };
  return {
    sessions,
    cluster,
    client: http.client,
    post,
    connect,
    store: (database: string, change: StoredChange) =>
      cluster.finish(storeSettings(cluster.node(1), database, change)),
    convert: (database = "*") => post("/v1/compatibility/convert", { database }),
    /** Creates a database whose stored TIMESTAMP is the time that the client sent, as in release 0.4. */
    create: (name: string, type = "TIMESTAMP") =>
      sessions.connect().run(
        `CREATE DATABASE ${name}; USE ${name}; CREATE TABLE t (at ${type} NULL); CREATE TABLE c (code VARCHAR(9))`,
        `INSERT INTO t VALUES ('${WRITTEN}'); INSERT INTO c VALUES ('')`,
      ),
    read: async (database: string) => await (await connect(database)).query("SELECT at FROM t"),
    [Symbol.asyncDispose]: () => cluster.close(),
  };
}

Deno.test("every statement that uses an unconverted database fails, also on an open connection", async () => {
  await using fixture = await start();
  const { sessions, create, connect, store, convert } = fixture;
  await create("old");
  const [inside, outside] = [await connect("old"), sessions.connect()];
  await inside.run("PREPARE s FROM 'SELECT code FROM c'");
  const settings = [{ release: "0.4" }, { release: "unknown" }, { mysqlDialect: "sqlite" }] as const;
  for (const setting of settings) {
    await inside.run("SELECT code FROM c WHERE code = 'a'", "BEGIN", "DELETE FROM t");
    await store("old", setting);
    for (const sql of ["SELECT code FROM c WHERE code = 'a'", "EXECUTE s", "SELECT 'a' || 'b'", "COMMIT"]) {
      await inside.expect(sql, UNCONVERTED);
    }
    match(inside.message, /Database old has .* run walraft compat old --convert/);
    await inside.run("ROLLBACK", "SET NAMES utf8mb4", "USE main", "SELECT n FROM t", "USE old");
    const qualified = [
      "SELECT at FROM old.t",
      "INSERT INTO old.c VALUES ('a')",
      "SET @a = (SELECT at FROM old.t)",
      "ALTER TABLE old.t ADD n INT",
      "CREATE VIEW old.v AS SELECT 1",
      "DROP TABLE old.t",
      "LOCK TABLES t READ, old.t READ",
    ];
    for (const sql of qualified) await outside.expect(sql, UNCONVERTED);
    await outside.expect("SELECT n FROM t", "10");
    await convert("old");
    await inside.expect("SELECT at FROM t", WRITTEN);
  }
});

Deno.test("local timestamps ignore time_zone after a conversion, and other databases do not", async () => {
  await using fixture = await start();
  const { create, connect, store, convert, read, post } = fixture;
  for (const name of ["old", "adopted"]) await create(name);
  await store("*", { release: "0.4" });
  await store("adopted", { release: "0.5" });
  await convert();
  await create("later");
  deepStrictEqual(
    [await read("old"), await read("adopted"), await read("later")],
    [WRITTEN, SHIFTED, SHIFTED],
  );

  // The statement's database decides, not the connection's.
  const [inOld, inLater] = [await connect("old"), await connect("later")];
  deepStrictEqual([inOld.warningCount, inLater.warningCount], [1, 0]);
  await inOld.expect("SELECT at FROM later.t", SHIFTED);
  await inLater.run("UPDATE old.t SET at = '2026-03-04 05:06:07'");
  await inLater.expect("SELECT at FROM old.t", "2026-03-04 05:06:07");
  await inOld.expect("SELECT /*+ SET_VAR(time_zone = '+05:00') */ at FROM t", "2026-03-04 05:06:07");
  strictEqual(await inOld.query("SHOW TABLES"), "c|t");

  await post("/v1/compatibility", { database: "old", mysql_sql_mode: null, mysql_unmarked_tables: null });
  strictEqual(await read("old"), "2026-03-04 05:06:07");
  await inLater.expect("SELECT at FROM old.t WHERE at > '2000-01-01'", "2026-03-04 05:06:07");
  await post("/v1/compatibility", { database: "old", mysql_timestamps: "utc" });
  await inLater.expect("SELECT at FROM old.t WHERE at > '2000-01-01'", "2026-03-04 07:06:07");
});

Deno.test("|| keeps its meaning in every database when the cluster is converted", async () => {
  const own: Readonly<Record<string, readonly [StoredChange, string]>> = {
    inherits: [{}, "127"],
    has_0_2: [{ release: "0.2", mysqlSqlMode: "" }, "127"],
    has_0_3: [{ release: "0.3" }, "127"],
    has_unknown: [{ release: "unknown" }, "127"],
    has_dialect: [{ release: "0.5", mysqlDialect: "sqlite" }, "127"],
    has_0_4: [{ release: "0.4" }, "1"],
    has_0_5: [{ release: "0.5" }, "1"],
    has_mode: [{ mysqlSqlMode: "STRICT_ALL_TABLES" }, "1"],
  };
  for (const release of ["0.3", "0.4"] as const) {
    await using fixture = await start();
    const { create, connect, store, convert } = fixture;
    for (const [name, [setting]] of Object.entries(own)) {
      await create(name, "DATETIME");
      await store(name, setting);
    }
    await store("*", { release });
    await convert();
    for (const [name, [, expected]] of Object.entries(own)) {
      const result = await (await connect(name)).query(APPEND);
      deepStrictEqual([name, result], [name, name === "inherits" && release === "0.4" ? "1" : expected]);
    }
    deepStrictEqual((await convert()).databases, []);
  }
});

Deno.test("a conversion keeps the check of unmarked tables, and the results of views and triggers", async () => {
  await using fixture = await start();
  const { cluster, connect, store, convert } = fixture;
  for (const name of ["checked", "dialect"]) {
    await cluster.execute("CREATE TABLE u (a INT, b VARCHAR(2))", name);
    await cluster.execute("CREATE VIEW v AS SELECT a / 2 AS half, a || b AS joined FROM u", name);
    await cluster.execute(
      "CREATE TRIGGER g AFTER INSERT ON u BEGIN UPDATE u SET b = (a / 2) || 'x'; END",
      name,
    );
  }
  await store("*", { release: "0.3" });
  await store("dialect", { mysqlDialect: "sqlite" });
  await convert();
  for (const [name, tooLong] of [["checked", 1406], ["dialect", "ok"]] as const) {
    const session = await connect(name);
    await session.run("ALTER TABLE u ADD c INT, MODIFY a BIGINT", "INSERT INTO u (a) VALUES (5)");
    await session.expect("SELECT * FROM v", "2,52x");
    await session.expect("UPDATE u SET b = 'too long'", tooLong);
  }
});

Deno.test("branches, templates, rollbacks and uploads keep the mark for local timestamps", async () => {
  await using fixture = await start();
  const { cluster, client, create, store, convert, read, post } = fixture;
  for (const name of ["old", "utc"]) await create(name);
  await store("old", { release: "0.4" });
  const old = client.database("old");
  await cluster.finish(old.branch("early"));
  strictEqual(await read("early"), UNCONVERTED);
  await convert();

  await cluster.finish(old.branch("copy"));
  await cluster.finish(client.createDatabase("tenant", { from: "old" }));
  const file = await cluster.finish(Array.fromAsync(old.backup()));
  await cluster.finish(client.database("uploaded").restore(await new Blob(file as BlobPart[]).bytes()));
  for (const name of ["early", "copy", "tenant", "uploaded"]) {
    deepStrictEqual([name, await read(name)], [name, WRITTEN]);
  }

  // A failed branch changes nothing, and a name does not pass its former mark on to a copy.
  await rejects(cluster.finish(old.branch("utc")), { code: "database_exists" });
  await cluster.finish(client.dropDatabase("copy"));
  await cluster.finish(client.database("utc").branch("copy"));
  deepStrictEqual([await read("utc"), await read("copy")], [SHIFTED, SHIFTED]);

  for (const _ of ["first attempt", "retry"]) {
    await post("/v1/databases/old/rollback", { to: "utc", keep_as: "utc" }, { "idempotency-key": "swap" });
    deepStrictEqual([await read("old"), await read("utc")], [SHIFTED, WRITTEN]);
  }
});

Deno.test("a state from before the conversion has local timestamps, even if its table was dropped since", async () => {
  await using fixture = await start();
  const { sessions, cluster, client, create, store, convert, read } = fixture;
  await create("old");
  const { index } = await cluster.finish(client.describeDatabase("old"));
  await sessions.connect().run("DROP TABLE old.t");
  await store("*", { release: "0.4" });
  await convert();
  await cluster.advance(10);
  await sessions.connect().run(
    "CREATE TABLE old.t (at TIMESTAMP NULL)",
    `INSERT INTO old.t VALUES ('${WRITTEN}')`,
  );
  const old = client.database("old");
  const { index: later } = await cluster.finish(client.describeDatabase("old"));
  await cluster.finish(old.branch("before", { asOf: index }));
  await cluster.finish(old.branch("after", { asOf: later }));
  await cluster.finish(old.rollback({ asOf: index, keepAs: "undone" }));
  const names = ["before", "old", "after", "undone"];
  deepStrictEqual(await Array.fromAsync(names, read), [WRITTEN, WRITTEN, SHIFTED, SHIFTED]);
});

Deno.test("a dry run, a closed gate and a removed field change nothing", async () => {
  await using fixture = await start();
  const { cluster, client, create, store, convert, read, post } = fixture;
  await create("old");
  await store("old", { release: "0.3" });
  const before = await cluster.finish(client.compatibility());
  const { databases } = await post("/v1/compatibility/convert", { database: "*", dry_run: true });
  deepStrictEqual(databases.map(Object.values), [[
    "old",
    "0.3",
    "mysql",
    "PIPES_AS_CONCAT,STRICT_TRANS_TABLES",
    "local",
  ]]);
  const fields = [
    { release: "0.5" },
    { release: null },
    { mysql_dialect: "mysql" },
    { mysql_unmarked_tables: "checked" },
    { mysql_timestamps: "utc" },
    { database: "*", mysql_timestamps: "local" },
  ];
  for (const field of fields) {
    strictEqual((await post("/v1/compatibility", { database: "old", ...field })).error.code, "bad_request");
  }
  cluster.node(1).allowNewFormats = (label) => Promise.reject(new NodeError("statement_refused", label));
  strictEqual((await convert()).error.code, "statement_refused");
  deepStrictEqual([await cluster.finish(client.compatibility()), await read("old")], [before, UNCONVERTED]);
});

Deno.test("no client can log in while the cluster's own release is old", () =>
  withServer(undefined, async (port, _access, _events, node) => {
    for (const [release, expected] of [["0.4", ERROR_PACKET], ["0.5", 0]] as const) {
      await storeSettings(node, "*", { release });
      const client = await PacketClient.connect(port);
      strictEqual(await client.logIn("anyone"), expected);
      client.close();
    }
  }));

Deno.test("a conversion of the cluster lists the accounts whose host pattern never matched", async () => {
  await using fixture = await start();
  const { sessions, store, post } = fixture;
  const gaining = ["10.%.1", "10.0.0.0/8", "10.0.0._"];
  for (const host of ["%", "10.0.%", "10.0.0.1", "localhost", "web_1", ...gaining]) {
    await sessions.connect().run(`CREATE USER a_b@'${host}' IDENTIFIED BY 'p'`);
  }
  const listed = async (database: string): Promise<unknown> =>
    (await post("/v1/compatibility/convert", { database, dry_run: true })).accounts;
  deepStrictEqual(await listed("*"), []);
  await store("*", { release: "0.4" });
  deepStrictEqual([await listed("*"), await listed("main")], [gaining.map((host) => `a_b@${host}`), []]);
});
