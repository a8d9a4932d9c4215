/** Tests results beyond the result limit, at a leader, a follower and a spare. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { LIMITS } from "../../core/base/limits.ts";
import { listen } from "../../net/common/tcp/listen.ts";
import { Command } from "../../net/protocols/mysql/packets/protocol.ts";
import { MysqlServer } from "../../net/protocols/mysql/server.ts";
import { NodeCluster } from "../support/node_cluster.ts";
import { openAccess } from "../support/open_access.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { PacketClient, type Result } from "./packet_client.ts";

const TOKEN = "a token for the administrator";
const [LEADER, FOLLOWER, SPARE] = [1, 2, 3];
/** More rows than sequence numbers, and enough bytes for three parts. */
const ROW_COUNT = 600;
const ALL = "SELECT id, REPEAT('x', 1000), year, amount FROM t";
/** The last row alone exceeds the result limit. */
const WIDE = `SELECT REPEAT('x', IF(id = ${ROW_COUNT}, 200000, 1000)) FROM t`;
const ROWS = Array.from({ length: ROW_COUNT }, (_, at) => [
  String(at + 1),
  "x".repeat(1_000),
  at % 2 === 0 ? null : "2020",
  at + 1 === ROW_COUNT ? "many" : "5",
]);

Deno.test("large results", async (test) => {
  const cluster = await NodeCluster.start(2, {
    limits: { resultBytesMax: 100_000 },
    electionTimeoutMs: 5_000,
  });
  await cluster.add(SPARE, { role: "spare" });
  await cluster.until(() => cluster.node(SPARE).member.group.known.isSpare);
  const { clock } = cluster.network;
  const events: unknown[] = [];
  const servers = cluster.members.map(({ node }) =>
    new MysqlServer({
      listener: listen("127.0.0.1", 0, "--listen"),
      node,
      access: openAccess(node, clock, TOKEN),
      clock,
      random: new SeededRandom(2),
      limits: { connectionCountMax: 100 },
      events: { event: (name, facts) => void events.push([name, facts]) },
    })
  );
  const clients: PacketClient[] = [];
  const connect = async (id: number, user = "admin", password = TOKEN): Promise<PacketClient> => {
    const client = await PacketClient.connect(servers[id - 1]!.port);
    clients.push(client);
    strictEqual(await client.logIn(user, password), 0);
    return client;
  };
  const files = (): string[] => cluster.members.flatMap(({ disk }) => disk.list("tmp"));
  const step = (name: string, work: () => Promise<void>): Promise<boolean> =>
    test.step(name, async () => {
      const done = work();
      let isDone = false;
      done.catch(() => {}).then(() => isDone = true);
      // The clock stands still during socket calls, and small steps keep the nodes' timeouts far away.
      while (!isDone) await cluster.advance(1, 1);
      await done;
      await cluster.until(() => files().length === 0, 1);
    });
  const rowsOf = (result: Result): unknown => "rows" in result ? result.rows : result;
  const errorOf = (result: Result): string =>
    "error" in result ? `${result.error} ${result.message}` : "no error";
  /** Runs `action` when the leader is about to read the second part of a result. */
  const midway = (action: () => unknown): void => {
    let count = 0;
    cluster.member(LEADER).disk.prefetch = async (path) => {
      if (path.startsWith("tmp/") && ++count === 2) await action();
    };
  };
  let admin: PacketClient;

  await step("both protocols return every row, with types that fit the last one", async () => {
    admin = await connect(LEADER);
    await admin.run(
      "SET walraft_dialect = sqlite",
      "CREATE TABLE t (id INT PRIMARY KEY, year YEAR, amount INT)",
    );
    await cluster.write(
      LEADER,
      `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${ROW_COUNT}) ` +
        `INSERT INTO t SELECT i, iif(i % 2, NULL, 2020), iif(i = ${ROW_COUNT}, 'many', 5) FROM n`,
    );
    await admin.run("SET walraft_dialect = DEFAULT", "CREATE TABLE other (a INT)");
    for (const id of [LEADER, FOLLOWER, SPARE]) {
      const client = await connect(id);
      const small = await client.query(`${ALL} WHERE id > ${ROW_COUNT - 2}`);
      deepStrictEqual(await client.query(ALL), { ...small, rows: ROWS });
      deepStrictEqual(await client.value("SELECT FOUND_ROWS()"), String(ROW_COUNT));
      deepStrictEqual(await client.execute(`${ALL} WHERE id > ?`, [0n]), { ...small, rows: ROWS });
    }
  });

  await step("locks and transactions return their snapshot", async () => {
    const beginnings = [
      ["LOCK TABLES t READ"],
      ["START TRANSACTION WITH CONSISTENT SNAPSHOT"],
      ["START TRANSACTION READ ONLY"],
      ["SET innodb_snapshot_isolation = OFF", "BEGIN"],
    ];
    for (const id of [LEADER, FOLLOWER]) {
      for (const beginning of beginnings) {
        const client = await connect(id);
        await client.run(...beginning, "SELECT COUNT(*) FROM t");
        await admin.run("INSERT INTO t (id) VALUES (0)");
        deepStrictEqual(rowsOf(await client.query(ALL)), ROWS, beginning.join());
        await admin.run("DELETE FROM t WHERE id = 0");
        await client.run("UNLOCK TABLES");
      }
    }
  });

  await step("a write after a large read conflicts only if the database has changed", async () => {
    const client = await connect(FOLLOWER);
    await client.run("BEGIN", ALL, "INSERT INTO other VALUES (1)", "ROLLBACK", "BEGIN", ALL);
    await admin.run("INSERT INTO t (id) VALUES (0)");
    match(errorOf(await client.query("INSERT INTO other VALUES (1)")), /^1213 /);
    await admin.run("DELETE FROM t WHERE id = 0");
  });

  await step("a large read that fails causes no conflict", async () => {
    const client = await connect(FOLLOWER);
    await client.run("BEGIN");
    match(errorOf(await client.query(WIDE)), /^1153 /);
    await admin.run("INSERT INTO other VALUES (1)");
    await client.run("INSERT INTO other VALUES (1)", "ROLLBACK");
  });

  await step("a result is deleted if its statement fails before the first row is sent", async () => {
    const client = await connect(FOLLOWER);
    const overflow = `ABS(-9223372036854775807 - (id = ${ROW_COUNT}))`;
    const counted = `SELECT SQL_CALC_FOUND_ROWS REPEAT('x', 1000) FROM t WHERE ${overflow} > 0 LIMIT 500`;
    match(errorOf(await client.query(counted)), /overflow|out of range/);
    await cluster.advance(100, 1);
    deepStrictEqual(files(), []);
  });

  await step("the limit still applies to one row, and under the write lock", async () => {
    const client = await connect(FOLLOWER);
    match(errorOf(await client.query(WIDE)), /^1153 Cannot return row 600: it is larger than 100000 bytes/);
    await client.run("BEGIN", "INSERT INTO other VALUES (1)");
    match(errorOf(await client.query(ALL)), /^1153 Cannot return more than 100000 bytes/);
    await client.run("ROLLBACK", "LOCK TABLES t WRITE");
    match(errorOf(await client.query(ALL)), /^1153 Cannot return more than 100000 bytes/);
    await client.run("UNLOCK TABLES");
  });

  await step("a failure midway ends the result with an error", async () => {
    const client = await connect(SPARE);
    const id = await client.value("SELECT CONNECTION_ID()");
    midway(() => admin.run(`KILL QUERY ${id}`));
    match(errorOf(await client.query(ALL)), /^1317 /);
    midway(() => cluster.node(LEADER).member.group.reads.spools.stop());
    match(errorOf(await client.query(ALL)), /^1205 Cannot return the rest of the result/);
    await client.run("SET character_set_results = latin1");
    const accented = `SELECT REPEAT(IF(id = ${ROW_COUNT}, 'é', 'x'), 1000) FROM t`;
    match(errorOf(await client.query(accented)), /non-ASCII result/);
    strictEqual(await client.value("SELECT 1"), "1");

    await admin.run("CREATE USER r IDENTIFIED BY 'r'", "GRANT SELECT ON main.* TO r");
    const reader = await connect(LEADER, "r", "r");
    midway(() => admin.run("DROP USER r"));
    match(errorOf(await reader.query(ALL)), /^1045 /);
  });

  await step("a large read restarts the time limit of its transaction", async () => {
    const client = await connect(FOLLOWER);
    const wait = (): Promise<void> => cluster.advance(0.6 * LIMITS.transactionAloneMsMax, 500);
    await client.run("START TRANSACTION WITH CONSISTENT SNAPSHOT");
    await wait();
    await client.run(ALL);
    await wait();
    await (await connect(FOLLOWER)).run("START TRANSACTION WITH CONSISTENT SNAPSHOT", "COMMIT");
    await client.run("SELECT * FROM other");
    await wait();
    match(errorOf(await client.query("SELECT * FROM other")), /^1213 .*expired/);
  });

  await step("a long transaction never silently reads a table from a second snapshot", async () => {
    const writer = await connect(LEADER);
    await writer.run("CREATE DATABASE seen", "CREATE TABLE seen.s (a INT)");
    await writer.run("CREATE DATABASE unseen", "CREATE TABLE unseen.s (a INT)");
    const client = await connect(FOLLOWER);
    const wait = (): Promise<void> => cluster.advance(0.6 * LIMITS.transactionAloneMsMax, 500);
    await client.run("USE unseen", "START TRANSACTION WITH CONSISTENT SNAPSHOT", "SELECT * FROM seen.s");
    const count = await client.value("SELECT COUNT(*) FROM main.other");
    await writer.run("INSERT INTO other VALUES (1)");
    await wait();
    await client.run(ALL.replace("FROM t", "FROM main.t"));
    await wait();
    strictEqual(await client.value("SELECT COUNT(*) FROM main.other"), count);
    match(errorOf(await client.query("SELECT * FROM seen.s")), /^1213 .*expired/);
    // A dump returns to each database for its views, and may reach its initial database last.
    await client.run("USE seen", "SHOW TABLES", "SHOW CREATE TABLE s", "SELECT @@collation_database");
    match(errorOf(await client.query("SELECT * FROM s")), /^1213 .*expired/);
    await client.run("USE unseen", "SELECT * FROM s", "USE main");
    strictEqual(await client.value("SELECT COUNT(*) FROM other"), count);
    await client.run("COMMIT", "BEGIN", "SELECT * FROM seen.s", "COMMIT");
  });

  await step(
    "net_write_timeout lets a client pause for longer than a spooled result is usually kept",
    async () => {
      const client = await connect(FOLLOWER);
      await client.run("SET net_write_timeout = 600", "BEGIN");
      strictEqual(await client.ask(Command.query, "SELECT REPEAT('x', 30000) FROM t"), 1);
      await cluster.advance(2 * LIMITS.spoolIdleMsMax, 500);
      strictEqual(files().length, 1);
      // One column definition and an EOF packet precede the rows.
      for (let count = 0; count < 2 + ROW_COUNT; count++) await client.next();
      strictEqual((await client.next())?.payload[0], 0xfe);
      await client.run("COMMIT");
    },
  );

  await step("a client that stops reading blocks nothing, and is disconnected", async () => {
    const client = await connect(FOLLOWER);
    // The result must exceed the socket buffers.
    strictEqual(await client.ask(Command.query, "SELECT REPEAT('x', 30000) FROM t"), 1);
    await admin.run("INSERT INTO other VALUES (1)");
    deepStrictEqual(rowsOf(await (await connect(FOLLOWER)).query(ALL)), ROWS);
    strictEqual(files().length, 1);
    await cluster.until(() => files().length === 0, 100);
    const firstBytes: (number | undefined)[] = [];
    for (let packet; (packet = await client.next()) !== undefined;) firstBytes.push(packet.payload[0]);
    ok(firstBytes.length < ROW_COUNT && firstBytes.at(-1) === 0xfc, "The last packet must be a row");
  });

  for (const client of clients) client.close();
  await cluster.finish(Promise.all(servers.map((server) => server.stop(1_000))));
  await cluster.close();
  deepStrictEqual(events, []);
});
