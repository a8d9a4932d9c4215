import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../../core/base/errors.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import { SETTINGS_DATABASE } from "../../../../core/base/settings.ts";
import type { Location } from "../../../../core/service/fleet.ts";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";
import type { NodeTuning } from "../../../../tests/support/node_cluster.ts";
import { ADMIN } from "../../../common/principal.ts";
import { Command } from "../packets/protocol.ts";

const SNAPSHOT = "START TRANSACTION WITH CONSISTENT SNAPSHOT";
const LOCK_ALL = "FLUSH TABLES WITH READ LOCK";
const READ = "SELECT n FROM shop.t";
const WRITE = "UPDATE shop.t SET n = n + 1";

async function withShop(size = 1, tuning: NodeTuning = {}): Promise<MysqlSessions> {
  const sessions = await MysqlSessions.start(size, tuning);
  await sessions.createDatabase("shop");
  return sessions;
}

Deno.test("a consistent snapshot covers the rows and schemas of databases that it opens later", async () => {
  await using sessions = await withShop(2);
  const writer = sessions.connect();
  for (const [id, snapshotIsolation] of [[1, true], [2, true], [2, false]] as const) {
    const client = sessions.connect(id, { snapshotIsolation });
    const n = await writer.query(READ);
    await client.run(SNAPSHOT);
    await writer.run(WRITE, "ALTER TABLE shop.t ADD c INT", "CREATE TABLE shop.later (a INT)");
    await client.expect("SHOW TABLES FROM shop", "t");
    await client.expect("SELECT * FROM shop.t", `1,${n}`, 0);
    await client.run("USE shop");
    await client.expect(WRITE, snapshotIsolation ? 1213 : "ok");
    await client.run("ROLLBACK");
    await client.expect(READ, await writer.query(READ));
    await writer.run("ALTER TABLE shop.t DROP c", "DROP TABLE shop.later");
  }
  await writer.run("SET TRANSACTION ISOLATION LEVEL READ COMMITTED");
  await writer.expect(SNAPSHOT, "ok", 1);
});

Deno.test("if a snapshot's state is gone, an unread database warns, and one that was read fails", async () => {
  await using sessions = await withShop(1, { electionTimeoutMs: 60_000 });
  const { cluster } = sessions;
  const writer = sessions.connect();
  const client = sessions.connect();
  const expire = (): Promise<void> => cluster.advance(LIMITS.transactionAloneMsMax, 60_000);
  for (const begin of [SNAPSHOT, LOCK_ALL]) {
    await client.run(begin);
    await writer.run(WRITE);
    await expire();
    await cluster.checkpoint(1, "shop");
    const n = await writer.query(READ);
    await client.expect(READ, n, 1);
    await expire();
    await client.expect(READ, n);
    await writer.run(WRITE);
    await expire();
    await cluster.checkpoint(1, "shop");
    await client.expect("SHOW TABLES FROM shop", "t");
    await client.expect(READ, 1213);
    await client.expect(READ, 1213);
    await client.run("ROLLBACK", "UNLOCK TABLES");
  }
  await client.run(SNAPSHOT);
  await sessions.createDatabase("later");
  await client.expect("SELECT n FROM later.t", "10", 1);
  match(String(await client.query("SHOW WARNINGS")), /later is read from a later snapshot/);
});

Deno.test("the global read lock pins its connection's reads until UNLOCK TABLES", async () => {
  await using sessions = await withShop();
  const writer = sessions.connect();
  const client = sessions.connect();
  await client.run("SET transaction_isolation = 'READ-COMMITTED'", "UPDATE t SET n = 5");
  await client.expect(LOCK_ALL, "ok", 1);
  await writer.run(WRITE, "UPDATE t SET n = n + 1");
  ok(client.commands.isInTransaction);
  for (
    const sql of [
      "DO 1",
      "SET @a = 1",
      "FLUSH LOGS",
      "BEGIN",
      "COMMIT",
      LOCK_ALL,
      "LOCK TABLES t READ",
      "USE shop",
      SNAPSHOT,
    ]
  ) {
    await client.run(sql);
    await client.expect(READ, "10", 0);
    await client.expect("SELECT n FROM main.t FOR SHARE", "5");
  }
  await client.run("UNLOCK TABLES");
  await client.expect(READ, "10");
  await client.run("COMMIT", WRITE, "LOCK TABLES t READ");
  await client.expect(READ, "12");
});

Deno.test("a connection's own write releases the read lock of FLUSH, with a warning", async () => {
  await using sessions = await MysqlSessions.start();
  const writer = sessions.connect();
  const client = sessions.connect();
  const writes = [
    "UPDATE t SET id = 1",
    "CREATE TABLE IF NOT EXISTS u (n INT)",
    "ANALYZE TABLE t",
    "BEGIN IMMEDIATE",
    "LOCK TABLES t WRITE",
    "SELECT n FROM t FOR UPDATE",
  ];
  let n = 10;
  for (const lock of [LOCK_ALL, "FLUSH TABLES t FOR EXPORT"]) {
    for (const sql of writes) {
      await client.run(lock, lock);
      await writer.run(`UPDATE t SET n = ${++n}`);
      await client.run(sql);
      // As in MySQL, LOCK TABLES replaces the locks on named tables.
      if (lock === LOCK_ALL || !sql.startsWith("LOCK")) {
        match(String(await client.query("SHOW WARNINGS")), /released the read lock/, sql);
      }
      await client.expect("SELECT n FROM t", String(n));
      await client.run("COMMIT", "UNLOCK TABLES");
    }
    await client.run(lock, "SET autocommit = 0", "SELECT n FROM t", "DELETE FROM t", "ROLLBACK");
    await client.run(lock, "SELECT n FROM t");
    await writer.run(`UPDATE t SET n = ${++n}`);
    await client.expect("UPDATE t SET n = 0", 1213);
    await client.run("ROLLBACK", "SET autocommit = 1", lock, "BEGIN", `UPDATE t SET n = ${++n}`, "COMMIT");
    await writer.expect("SELECT n FROM t", String(n));

    for (const end of ["UNLOCK TABLES", "BEGIN"]) {
      await client.run(lock, "LOCK TABLES t READ", lock);
      await client.expect("DELETE FROM t", 1099);
      await client.run(end, "UPDATE t SET id = 1", "COMMIT");
    }

    // FLUSH does not replace the locks of LOCK TABLES.
    await client.run("LOCK TABLES t READ");
    await client.expect(lock, "ok", 1);
    await client.expect("DELETE FROM t", 1099);
    await client.run("LOCK TABLES t WRITE", lock);
    await writer.expect("SELECT n FROM t FOR UPDATE NOWAIT", 3572);
    await client.run("UNLOCK TABLES");
  }
});

Deno.test("FLUSH commits nothing that ROLLBACK would undo", async () => {
  await using sessions = await MysqlSessions.start();
  const other = sessions.connect();
  const client = sessions.connect();
  for (const lock of [LOCK_ALL, "FLUSH TABLES t FOR EXPORT"]) {
    for (const begin of ["BEGIN", "SET autocommit = 0"]) {
      await client.run(begin, "DELETE FROM t");
      await client.expect(lock, 1235);
      await client.run("UNLOCK TABLES", "ROLLBACK");
      await client.run(begin, "SELECT n FROM t", lock, "UNLOCK TABLES", "DELETE FROM t", "ROLLBACK");
      await other.expect("SELECT n FROM t", "10");
      await client.run(begin, "SAVEPOINT s", lock, "UNLOCK TABLES", "ROLLBACK TO s", "ROLLBACK");
      await client.run(begin, "SELECT n FROM t FOR UPDATE", lock);
      match(String(await client.query("SHOW WARNINGS")), /took no read lock/);
      await other.expect("SELECT n FROM t FOR UPDATE NOWAIT", 3572);
      await client.run("ROLLBACK", "SET autocommit = 1");
    }
  }
});

Deno.test("FLUSH takes its lock in a transaction that has only read, and those reads are still validated", async () => {
  await using sessions = await MysqlSessions.start();
  const other = sessions.connect();
  const client = sessions.connect();
  await client.run("SET autocommit = 0", "SELECT n FROM t");
  await client.expect(LOCK_ALL, "ok", 2);
  await other.run("UPDATE t SET n = 11", SNAPSHOT);
  await other.expect("SELECT n FROM t", 1020);
  await client.run("UNLOCK TABLES");
  await client.expect("UPDATE t SET n = 0", 1213);

  // UNLOCK TABLES commits after LOCK TABLES.
  await client.run("ROLLBACK", LOCK_ALL, "LOCK TABLES t READ", "SELECT n FROM t");
  await other.run("ROLLBACK", "UPDATE t SET n = 12");
  await client.run("UNLOCK TABLES");
  await client.expect("SELECT n FROM t", "12");
});

Deno.test("a snapshot on any node fails if a database changed after the same account locked it", async () => {
  await using sessions = await withShop(2);
  const writer = sessions.connect();
  const holder = sessions.connect();
  const early = sessions.connect(2);
  const late = sessions.connect(2);
  const unrelated = sessions.connect(2, { principal: { ...ADMIN, id: "other" } });
  for (const lock of [LOCK_ALL, "LOCK TABLES shop.t READ", "FLUSH LOCAL TABLES shop.t FOR EXPORT"]) {
    const n = await writer.query(READ);
    await holder.expect(lock, "ok", 1);
    await early.run(SNAPSHOT);
    await writer.run(WRITE);
    await late.run(SNAPSHOT);
    await unrelated.run(SNAPSHOT, READ);
    await holder.expect(READ, n);
    await holder.run("UNLOCK TABLES");
    await early.expect(READ, n);
    await late.run("SELECT n FROM main.t", "SHOW CREATE TABLE shop.t", "SELECT * FROM _walraft.read_locks_1");
    for (const sql of [READ, `SET @n = (${READ})`]) await late.expect(sql, 1020);
    await late.expect("SHOW TABLES FROM _walraft", "");
    match(late.message, /mysqldump --single-transaction/);
    await late.run("USE shop", SNAPSHOT, READ);
  }
});

Deno.test("a read lock on some tables fails only the queries that read them", async () => {
  await using sessions = await MysqlSessions.start(2);
  const holder = sessions.connect();
  const writer = sessions.connect();
  await writer.run(
    "CREATE TABLE visit (n INT, KEY (n))",
    "CREATE INDEX n ON t (n)",
    "CREATE VIEW of_t AS SELECT n FROM t",
    "CREATE VIEW of_visit AS SELECT n FROM visit",
  );
  await sessions.cluster.execute("CREATE VIRTUAL TABLE own USING fts5(n)");
  const unlocked = [
    "SELECT n FROM t",
    "SELECT visit.n FROM of_t AS visit WHERE n <> @n OR 'visit' = 'visit'",
    "SET @n = (SELECT max(n) FROM t)",
    "SELECT n FROM own",
    "SELECT n FROM t, information_schema.TABLES WHERE TABLE_SCHEMA = 'main'",
  ];
  const locked = [
    "SELECT count(*) FROM visit",
    "SELECT _rowid_, n FROM visit",
    "SELECT n FROM of_visit",
    "SELECT n FROM t WHERE n IN (SELECT n FROM visit WHERE n = 1 OR n > 5)",
    "SET @a = (SELECT max(n) FROM t), @b = (SELECT max(n) FROM visit)",
    "SELECT n FROM visit, information_schema.TABLES WHERE TABLE_SCHEMA = 'main'",
    "CALL shop.buy()",
  ];
  const locks = [
    "LOCK TABLES VISIT READ, visit v READ",
    "FLUSH TABLES visit WITH READ LOCK",
    "LOCK TABLES of_visit READ",
  ];
  for (const [at, lock] of locks.entries()) {
    const client = sessions.connect(1 + at % 2);
    await holder.run(lock);
    await writer.run("UPDATE t SET n = n + 1");
    await client.run(SNAPSHOT, ...unlocked);
    for (const sql of locked) await client.expect(sql, 1020);
    // The check's own queries cause no conflict.
    await client.run(SNAPSHOT, "SELECT n FROM own");
    await writer.run(`CREATE TABLE later${at} (n INT)`);
    await client.run("INSERT INTO visit VALUES (1)", "COMMIT");
  }

  const client = sessions.connect(2);
  await sessions.cluster.execute("CREATE VIRTUAL TABLE search USING fts5(n, content='of_visit')");
  await holder.run("LOCK TABLES visit READ");
  await writer.run("UPDATE t SET n = n + 1");
  await client.expect(`${SNAPSHOT}; SELECT n FROM search`, 1020);

  // The snapshot's schema decides, and a locked table that it lacks may have any name.
  await writer.run("CREATE OR REPLACE VIEW of_visit AS SELECT n FROM t");
  await client.expect("SELECT n FROM of_visit", 1020);
  await client.run("SELECT n FROM t");
  await writer.run("RENAME TABLE visit TO renamed");
  await client.expect(`${SNAPSHOT}; SELECT n FROM renamed`, 1020);

  await holder.run(`LOCK TABLES ${Array.from({ length: 2_000 }, (_, at) => `renamed r${at} READ`)}`);
  await writer.run("UPDATE t SET n = n + 1");
  await client.expect(`${SNAPSHOT}; SELECT n FROM t`, 1020);
});

Deno.test("v13/table_read_lock.sql: a stored read lock names its tables", async () => {
  await using sessions = await MysqlSessions.start();
  const golden = Deno.readTextFileSync(
    new URL("../../../../tests/formats/v13/table_read_lock.sql", import.meta.url),
  );
  for (const sql of golden.trim().split("\n")) await sessions.cluster.execute(sql, SETTINGS_DATABASE);
  const client = sessions.connect();
  await client.run("CREATE TABLE visit (n INT)", SNAPSHOT, "SELECT n FROM visit");
  await client.expect("SELECT n FROM t", 1020);
});

Deno.test("READ LOCAL, and a lock that BEGIN or a disconnect released, fail no snapshot", async () => {
  await using sessions = await withShop();
  const holder = sessions.connect();
  const client = sessions.connect();
  await holder.expect("LOCK TABLES shop.t WRITE", "ok", 0);
  await holder.expect("LOCK TABLES shop.t READ LOCAL", "ok", 1);
  await client.run(WRITE, SNAPSHOT, READ, "COMMIT");
  await holder.run("LOCK TABLES shop.t READ", "BEGIN");
  await client.run(WRITE, SNAPSHOT, READ, "COMMIT");
  await holder.run(LOCK_ALL);
  await holder.close();
  await client.run(WRITE, SNAPSHOT, READ, "COMMIT");
});

Deno.test("a read lock that cannot be recorded warns, and one that is canceled is not taken", async () => {
  await using sessions = await withShop();
  const client = sessions.connect();
  for (const lock of [LOCK_ALL, "LOCK TABLES shop.t READ"]) {
    sessions.faults.write = () => {
      delete sessions.faults.write;
      return Promise.reject(new NodeError("disk_full", "The disk is full"));
    };
    await client.expect(lock, "ok", 2);
    await client.run(READ, "UNLOCK TABLES");
    await sessions.cluster.advance(300);
    const kill = new AbortController();
    sessions.faults.write = (request) => {
      kill.abort();
      return sessions.cluster.node(1).write(request);
    };
    strictEqual(await sessions.cluster.finish(client.send(lock, Command.query, kill.signal)), 1317);
    await client.run(WRITE);
    await sessions.cluster.advance(300);
  }
});

Deno.test("a snapshot that cannot check the read locks reads nothing", async () => {
  await using sessions = await withShop();
  const client = sessions.connect();
  await client.run(READ);
  sessions.faults.query = () => Promise.reject(new NodeError("no_leader", "There is no leader"));
  await client.expect(SNAPSHOT, 1290);
  delete sessions.faults.query;
  for (const sql of ["SELECT n FROM t", READ, "USE shop; SELECT n FROM t"]) await client.expect(sql, 1213);
  await client.run(SNAPSHOT, READ);
});

Deno.test("a snapshot and a read lock need no default database", async () => {
  await using sessions = await withShop();
  const client = sessions.connect(1, { createDatabases: false });
  await client.run("DROP DATABASE main", SNAPSHOT, READ, LOCK_ALL, READ, SNAPSHOT, READ);
});

Deno.test("this cluster's log index is not applied to another cluster's database", async () => {
  await using sessions = await withShop();
  sessions.faults.hasFleetStore = () => true;
  sessions.faults.changeIndex = (name) => name === "shop" ? 0 : 1;
  sessions.faults.locate = () => Promise.resolve({ state: "away" } as Location);
  const holder = sessions.connect();
  const client = sessions.connect();
  await client.run(SNAPSHOT);
  await holder.run(WRITE);
  await client.expect(READ, "11", 1);
  await holder.run(LOCK_ALL);
  await client.expect(`${SNAPSHOT}; ${READ}`, 1020);
  await holder.run("UNLOCK TABLES", "LOCK TABLES t READ");
  await client.run(SNAPSHOT, READ);
  await holder.run("UNLOCK TABLES", "USE shop", LOCK_ALL);
  await client.expect(`USE shop; ${SNAPSHOT}; ${READ}`, "11", 0);
});

Deno.test("v12/read_locks.sql: a stored read lock applies to its account until it expires", async () => {
  await using sessions = await withShop();
  const golden = Deno.readTextFileSync(
    new URL("../../../../tests/formats/v12/read_locks.sql", import.meta.url),
  );
  for (const sql of golden.trim().split("\n")) await sessions.cluster.execute(sql, SETTINGS_DATABASE);
  for (
    const [id, main, shop] of [["all", 1020, 1020], ["one", 1020, "10"], ["expired", "10", "10"]] as const
  ) {
    const client = sessions.connect(1, { principal: { ...ADMIN, id } });
    await client.expect(`${SNAPSHOT}; SELECT n FROM t`, main);
    await client.expect(READ, shop);
  }
});

Deno.test("every node keeps a snapshot's state until both its lock and its transaction have ended", async () => {
  await using sessions = await withShop(2);
  const { cluster } = sessions;
  const keepsHistory = async (): Promise<boolean[]> => {
    await cluster.execute("UPDATE t SET n = n + 1", "shop");
    await cluster.advance(100);
    return cluster.members.map(({ node }) => {
      const { oldestNeeded, published } = node.member.group.reads.find("shop");
      return oldestNeeded < published;
    });
  };
  const cases = [
    [SNAPSHOT, "COMMIT"],
    [`${LOCK_ALL}; BEGIN; COMMIT`, "UNLOCK TABLES"],
    [`${LOCK_ALL}; ${SNAPSHOT}; UNLOCK TABLES`, "BEGIN"],
    [`${LOCK_ALL}; ${SNAPSHOT}`, undefined],
  ] as const;
  const client = sessions.connect(2);
  for (const [begin, end] of cases) {
    await client.run(begin);
    deepStrictEqual(await keepsHistory(), [true, true], begin);
    await (end === undefined ? client.close() : client.run(end));
    deepStrictEqual(await keepsHistory(), [false, false], begin);
  }
});

Deno.test("the global read lock keeps one view of a database, and leaves none open after a failure", async () => {
  await using sessions = await withShop();
  const node = sessions.cluster.node(1);
  const shop = node.member.group.reads.find("shop");
  const client = sessions.connect();
  await client.run("USE shop", LOCK_ALL, READ, READ, "UNLOCK TABLES");
  strictEqual(shop.viewCount, 0);
  sessions.faults.beginTransaction = (database, options) =>
    database === "shop"
      ? Promise.reject(new NodeError("no_leader", "There is no leader"))
      : node.beginTransaction(database, options);
  await client.expect(LOCK_ALL, 1290);
  sessions.faults.query = () => Promise.reject(new NodeError("no_leader", "There is no leader"));
  await client.expect(LOCK_ALL, 1290);
  await sessions.cluster.execute("UPDATE t SET n = 11", "shop");
  strictEqual(shop.oldestNeeded, shop.published);
});

Deno.test("a transaction that has written reads the latest rows, whatever is locked", async () => {
  await using sessions = await withShop();
  await sessions.connect().run(LOCK_ALL);
  const client = sessions.connect();
  await client.run("USE shop", WRITE, SNAPSHOT, WRITE);
  await client.expect(READ, "12", 0);
});

Deno.test("v12/fleet_read_lock.sql: a stored read lock has an index for each other cluster", async () => {
  await using sessions = await withShop();
  const golden = Deno.readTextFileSync(
    new URL("../../../../tests/formats/v12/fleet_read_lock.sql", import.meta.url),
  );
  for (const sql of golden.trim().split("\n")) await sessions.cluster.execute(sql, SETTINGS_DATABASE);
  sessions.faults.hasFleetStore = () => true;
  sessions.faults.changeIndex = (name) => name === "shop" ? 0 : 1;
  sessions.faults.locate = () => Promise.resolve({ state: "away" } as Location);
  for (const [owner, outcome] of [["b", 1020], ["c", "10"]] as const) {
    await sessions.connect(1, { fleet: { clusterOf: () => owner } as never }).expect(
      `${SNAPSHOT}; ${READ}`,
      outcome,
    );
  }
});
