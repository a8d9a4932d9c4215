/** Tests the parts of concurrent transactions, and of overtaking schema changes, that only MySQL clients meet. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { AS_ROWS } from "../../core/base/settings.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import { Command } from "../../net/protocols/mysql/packets/protocol.ts";
import { packet, PacketClient } from "./packet_client.ts";
import { withServer } from "./with_server.ts";
import { until } from "../support/waits.ts";

interface Fixture {
  readonly clients: readonly [PacketClient, PacketClient, PacketClient];
  readonly connect: () => Promise<PacketClient>;
  readonly node: Pick<NodeService, "activity" | "write">;
}

function test(name: string, setting: "ON" | "OFF", body: (fixture: Fixture) => Promise<void>) {
  Deno.test(name, () =>
    withServer(undefined, async (port, _access, _events, node) => {
      const all: PacketClient[] = [];
      const connect = async () => {
        all.push(await PacketClient.connect(port));
        await all.at(-1)!.logIn("root");
        return all.at(-1)!;
      };
      const clients = [await connect(), await connect(), await connect()] as const;
      await clients[0].run("CREATE TABLE other (a INT)", `PRAGMA concurrent_transactions = ${setting}`);
      await body({ clients, connect, node });
      for (const client of all) client.close();
    }));
}

async function errorOf(client: PacketClient, sql: string): Promise<number | undefined> {
  const result = await client.query(sql);
  return "error" in result ? result.error : undefined;
}

async function untilWaiting({ node }: Fixture, count: number): Promise<void> {
  const waiting = async () =>
    (await node.activity("main")).activities.filter(({ state }) => state === "waits_for_writer");
  await until(async () => (await waiting()).length >= count, `${count} waiting statements`);
}

test("a statement that waits behind ALTER TABLE is translated again", "OFF", async (fixture) => {
  const [holder, changer, client] = fixture.clients;
  for (const each of fixture.clients) await each.run("SET innodb_lock_wait_timeout = 60");
  await client.run("PREPARE named FROM 'INSERT INTO t VALUES (2, \"2020-01-02\")'");
  const sends = [
    () => client.query("INSERT INTO t VALUES (2, '2020-01-02')"),
    () => client.query("INSERT INTO t SELECT 2, v FROM t WHERE v = '2020-01-02'"),
    () => client.execute("INSERT INTO t VALUES (2, ?)", ["2020-01-02"]),
    () => client.query("EXECUTE named"),
    async () => {
      await client.run("BEGIN");
      const id = await client.value("SELECT id + 1 FROM t WHERE v = '2020-01-02' FOR UPDATE");
      await client.run(`INSERT INTO t VALUES (${id}, '2020-01-02')`, "COMMIT");
    },
  ];
  for (const send of sends) {
    await holder.run("DROP TABLE IF EXISTS t", "CREATE TABLE t (id INT PRIMARY KEY, v DATE)");
    await holder.run("INSERT INTO t VALUES (1, '2020-01-02')", "BEGIN", "INSERT INTO other VALUES (1)");
    const altering = changer.run("ALTER TABLE t MODIFY v DATETIME");
    await untilWaiting(fixture, 1);
    const sending = send();
    await untilWaiting(fixture, 2);
    await Promise.all([holder.run("COMMIT"), altering, sending]);
    deepStrictEqual(
      await holder.rows("SELECT id FROM t WHERE v = '2020-01-02 00:00:00'"),
      [["1"], ["2"]],
      String(send),
    );
  }
});

test(
  "a concurrent transaction conflicts only if a table that it wrote has changed",
  "ON",
  async ({ clients: [a, b] }) => {
    await a.run("CREATE TABLE `a b*/` (id INT PRIMARY KEY, v TEXT)");
    for (
      const [id, change, error] of [
        [1, "ALTER TABLE other MODIFY a BIGINT", undefined],
        [2, "CREATE INDEX i ON `a b*/` (id)", undefined],
        [3, "ALTER TABLE `a b*/` MODIFY v JSON", 1213],
      ] as const
    ) {
      await a.run("BEGIN", `INSERT INTO \`a b*/\` VALUES (${id}, '${error ? "{bad" : "1"}')`);
      await b.run(change);
      strictEqual(await errorOf(a, "COMMIT"), error, change);
    }
  },
);

test("inserts of unrelated rows never conflict", "ON", async ({ clients: [a, b] }) => {
  await a.run(
    "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v TEXT, k INT UNIQUE)",
    "CREATE TABLE u (id CHAR(36) PRIMARY KEY, v TEXT, k INT UNIQUE)",
  );
  let count = 0;
  for (const [table, id] of [["t", () => "0"], ["u", () => `'${count}'`]] as const) {
    const row = () => `(${++count && id()}, '${"x".repeat(9_000)}', ${count})`;
    const update = "ON DUPLICATE KEY UPDATE v = VALUES(v)";
    for (
      const other of [
        () => `INSERT INTO ${table} VALUES ${row()}`,
        () => `REPLACE INTO ${table} VALUES ${row()}`,
        () => `INSERT INTO ${table} VALUES ${row()} ${update}`,
        () => `INSERT INTO ${table} VALUES ${row()}, ${row()} ${update}`,
        () => `INSERT IGNORE INTO ${table} VALUES ${row()}, ${row()}`,
        () => `INSERT INTO ${table} SELECT ${row().slice(1, -1)}`,
      ]
    ) {
      await a.run("BEGIN", `INSERT INTO ${table} VALUES ${row()}`, "UPDATE other SET a = 1");
      await b.run(other(), "BEGIN", other(), "COMMIT");
      await a.run("COMMIT");
    }
  }
  strictEqual(await a.value("SELECT (SELECT COUNT(*) FROM t) + (SELECT COUNT(*) FROM u)"), String(count));
});

test(
  "a total of a transaction's own rows does not depend on their order",
  "ON",
  async ({ clients: [a, b] }) => {
    const times = "made DATETIME DEFAULT NOW(), changed DATETIME DEFAULT NOW() ON UPDATE NOW()";
    await a.run(
      "CREATE TABLE cart (id INT PRIMARY KEY, total DECIMAL(9, 2), n INT)",
      `CREATE TABLE line (id INT AUTO_INCREMENT PRIMARY KEY, cart INT, price DECIMAL(9, 2), n INT, ${times}, KEY (cart))`,
      "INSERT INTO cart VALUES (1, 0, 0), (2, 0, 0)",
      "BEGIN",
      "INSERT INTO line (cart, price, n) VALUES (1, 2.5, 2)",
    );
    await b.run("INSERT INTO line (cart, price, n) VALUES (2, 1, 1)");
    await a.run(
      "UPDATE cart SET n = n + 1, total = (SELECT SUM(price * n) FROM line WHERE cart = 1 AND n > 0) WHERE id = 1",
      "UPDATE line SET n = n + 1 WHERE cart = 1",
      "COMMIT",
    );
  },
);

test("NOWAIT fails for a row that a concurrent transaction has locked", "ON", async ({ clients: [a, b] }) => {
  await a.run("INSERT INTO other VALUES (1), (2)", "BEGIN", "SELECT * FROM other WHERE a = 1 FOR UPDATE");
  await b.run("BEGIN");
  strictEqual(await errorOf(b, "SELECT a FROM other FOR UPDATE NOWAIT"), 3572);
  strictEqual(await b.value("SELECT a FROM other WHERE a = 2 FOR UPDATE NOWAIT"), "2");
});

test("a retry finishes although each attempt has a new connection", "ON", async (fixture) => {
  const [other] = fixture.clients;
  await other.run("INSERT INTO other VALUES (0)");
  for (const valueOf of [() => 0, (attempt: number) => attempt]) {
    const errors = [];
    do {
      const client = await fixture.connect();
      await client.run("BEGIN", `UPDATE other SET a = a + ${valueOf(errors.length)}`, "SELECT a FROM other");
      const { activities } = await fixture.node.activity("main");
      const statements = [{ sql: "UPDATE other SET a = a + 1", parameters: [] }];
      const writing = fixture.node.write({
        database: "main",
        kind: "execute",
        statements,
        timeoutMs: 60_000,
        ...AS_ROWS,
      });
      if (activities[0]!.isConcurrent) await writing;
      errors.push(await errorOf(client, "COMMIT"));
      await writing;
    } while (errors.at(-1) !== undefined && errors.length < 9);
    deepStrictEqual(errors.slice(0, 1).concat(errors.slice(4)), [1213]);
  }
});

test("the check of a query's tables does not show in its column names", "OFF", async ({ clients: [a] }) => {
  const result = await a.query("SELECT (SELECT MAX(a) FROM other) AS most, 1");
  deepStrictEqual("columns" in result && result.columns.map(({ name }) => name), ["most", "1"]);
});

test(
  "a query with several statements does not conflict if it ends its transaction",
  "ON",
  async ({ clients }) => {
    await clients[0].run("INSERT INTO other VALUES (0)");
    const work = "SELECT a INTO @a FROM other; UPDATE other SET a = @a + 1; COMMIT";
    await Promise.all(clients.map(async (client) => {
      await client.ask(Command.setOption, Uint8Array.of(0, 0));
      for (const begin of ["BEGIN", "SET autocommit = 0"]) {
        await client.send(
          packet(Uint8Array.of(Command.query, ...new TextEncoder().encode(`${begin}; ${work}`)), 0),
        );
        // Each statement has one OK packet, whose first byte is 0.
        for (let i = 0; i < 4; i++) strictEqual((await client.next())?.payload[0], 0);
      }
    }));
    strictEqual(await clients[0].value("SELECT a FROM other"), "6");
  },
);

test("a query on a snapshot uses the snapshot's table definitions", "OFF", async ({ clients: [a, b] }) => {
  const read = async (view: string) => {
    await a.run("SELECT COUNT(*) INTO @into FROM t WHERE d = '2020-01-02'");
    await a.run("SET @set = (SELECT SUM(p) FROM t)");
    return [
      await a.rows("SELECT @into, CAST(@set AS CHAR), SUM(p) FROM t WHERE n = 7"),
      await a.rows("SELECT id FROM t WHERE d = '2020-01-02'"),
      await a.rows("EXECUTE named"),
      await a.rows(`SELECT id FROM ${view} WHERE n = 7`),
    ];
  };
  await a.run("PREPARE named FROM 'SELECT id FROM t WHERE n = 7'");
  const alter = "ALTER TABLE t MODIFY d DATETIME, MODIFY n INT, MODIFY p DECIMAL(9,2)";
  for (
    const [begin, change] of [
      ["BEGIN", alter],
      ["BEGIN", "DROP TABLE t"],
      ["LOCK TABLES t READ", alter],
    ] as const
  ) {
    await a.run("DROP VIEW IF EXISTS outer_view, inner_view", "DROP TABLE IF EXISTS t");
    await a.run("CREATE TABLE t (id INT, d DATE, n VARCHAR(5), p DECIMAL(9,4))");
    await a.run(
      "CREATE VIEW inner_view AS SELECT * FROM t",
      "CREATE VIEW outer_view AS SELECT * FROM inner_view",
    );
    await a.run("INSERT INTO t VALUES (1, '2020-01-02', '007', 1.2345)");
    // A view of a dropped table fails, as in MySQL.
    const view = change === alter ? "outer_view" : "t";
    const before = await read(view);
    await a.run(begin, "SELECT * FROM other");
    await b.run(change);
    deepStrictEqual(await read(view), before, `${begin}; ${change}`);
    await a.run("COMMIT", "UNLOCK TABLES");
    if (change === alter) deepStrictEqual((await read(view)).slice(1), before.slice(1));
  }
});

test(
  "a new column does not conflict with queries of other columns",
  "OFF",
  async ({ clients: [a, b] }) => {
    for (const setting of ["OFF", "ON"]) {
      await a.run(`PRAGMA concurrent_transactions = ${setting}`);
      await a.run("DROP TABLE IF EXISTS t", "CREATE TABLE t (id INT)", "BEGIN", "SELECT id FROM t");
      if (setting === "ON") await a.run("INSERT INTO other VALUES (1)", "SELECT id FROM t");
      await b.run("ALTER TABLE t ADD v INT");
      await a.run("SELECT id FROM t", "INSERT INTO other VALUES (2)", "COMMIT");
    }
  },
);

test(
  "INSERT IGNORE and upserts that build on the latest row skip no row",
  "ON",
  async ({ clients: [a, b] }) => {
    await a.run("CREATE TABLE ledger (id INT AUTO_INCREMENT PRIMARY KEY, ref INT UNIQUE, balance INT)");
    await a.run("CREATE VIEW latest AS SELECT balance FROM ledger ORDER BY id DESC LIMIT 1");
    await a.run("CREATE VIEW whole AS SELECT SUM(balance) FROM ledger");
    await a.run("INSERT INTO ledger VALUES (1, 1, 0)");
    const insert = "INSERT INTO ledger (balance) VALUES (10)";
    const next = "SELECT NULL, balance + 1 FROM ledger ORDER BY id DESC LIMIT 1";
    for (
      const write of [
        `INSERT IGNORE INTO ledger (ref, balance) ${next}`,
        `INSERT INTO ledger (ref, balance) ${next} ON DUPLICATE KEY UPDATE ref = NULL`,
        "INSERT IGNORE INTO ledger (ref, balance) VALUES (NULL, 1 + (SELECT balance FROM latest)), (1, 0)",
        "INSERT IGNORE INTO ledger (balance) VALUES ((SELECT SUM(balance) FROM ledger x)), (0)",
        "INSERT IGNORE INTO ledger (balance) VALUES ((SELECT COUNT(*) FROM (SELECT ref FROM ledger) x)), (0)",
        "INSERT IGNORE INTO ledger (balance) VALUES ((SELECT * FROM whole)), (0)",
        "REPLACE INTO ledger (balance) SELECT MAX(balance) + 1 FROM ledger",
      ]
    ) {
      await a.run("BEGIN", insert);
      await b.run(write);
      strictEqual(await errorOf(a, "COMMIT"), 1213, write);
      // Without this retry, the next transaction would count as one, and take the lock.
      await a.run("BEGIN", insert, "COMMIT");
    }
  },
);

test("FOUND_ROWS() survives a savepoint, and DO affects no row", "ON", async ({ clients: [a] }) => {
  await a.run("INSERT INTO other VALUES (1), (2)", "BEGIN");
  await a.run("SELECT SQL_CALC_FOUND_ROWS a FROM other LIMIT 1", "SAVEPOINT s", "RELEASE SAVEPOINT s");
  strictEqual(await a.value("SELECT FOUND_ROWS()"), "2");
  deepStrictEqual(await a.query("DO 1"), await a.query("SET @a = 1"));
});
