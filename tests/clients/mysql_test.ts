/** Tests unmodified MySQL programs and drivers against three nodes. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { eq } from "drizzle-orm";
import { boolean, int, mysqlTable, varchar } from "drizzle-orm/mysql-core";
import { drizzle } from "drizzle-orm/mysql2";
import type { Connection, ResultSetHeader } from "mysql2/promise";
import { type NodeProcess, ProcessCluster } from "../cluster/process_cluster.ts";
import { hasProgram, installPython, run } from "./foreign_programs.ts";
import { connectMysql } from "./connect_mysql.ts";
import { installJdbc, JDBC_DRIVERS, withoutTls } from "./jdbc.ts";
import { administer } from "./mysql_admin.ts";
import { callProcedures } from "./procedure_calls.ts";

/** A value that breaks out of a string literal unless it is escaped correctly. */
const ATTACK = `x'y\\z" OR 1=1 -- \0é`;
const codeOf = (code: string) => (error: unknown) => (error as { code?: string }).code === code;

async function useMysql2(connection: Connection): Promise<void> {
  await connection.query(
    "CREATE TABLE item (id INTEGER PRIMARY KEY, name TEXT UNIQUE, made DATETIME(3), data BLOB, size)",
  );
  const made = new Date(2020, 0, 2, 3, 4, 5, 678);
  const data = new TextEncoder().encode(ATTACK);
  for (const name of ["query", "execute"]) {
    const send = async (sql: string, values: (string | number | Date | Uint8Array)[]): Promise<unknown> =>
      (await (name === "query" ? connection.query(sql, values) : connection.execute(sql, values)))[0];
    const sql = "INSERT INTO item (name, made, data, size) VALUES (?, ?, ?, ?)";
    const inserted = await send(sql, [name + ATTACK, made, data, 1.5]) as ResultSetHeader;
    strictEqual(inserted.affectedRows, 1);
    const rows = await send("SELECT * FROM item WHERE name = ?", [name + ATTACK]);
    deepStrictEqual(JSON.parse(JSON.stringify(rows)), [
      {
        id: inserted.insertId,
        name: name + ATTACK,
        made: made.toJSON(),
        data: { type: "Buffer", data: [...data] },
        size: 1.5,
      },
    ]);
  }
  // A date must be stored identically whether it is sent as text or as a binary value.
  const [same] = await connection.query("SELECT count(*) AS n FROM item WHERE made = ?", [made]);
  deepStrictEqual(JSON.parse(JSON.stringify(same)), [{ n: 2 }]);
  await rejects(
    connection.query("INSERT INTO item (name) VALUES (?)", [`query${ATTACK}`]),
    codeOf("ER_DUP_ENTRY"),
  );
  await rejects(connection.query("SELECT * FROM nowhere"), codeOf("ER_NO_SUCH_TABLE"));

  const [several] = await connection.query(
    "UPDATE item SET size = 'large' WHERE id = 2; SELECT size FROM item; SELECT 1 AS a",
  );
  // A column with mixed value types is returned as text.
  deepStrictEqual(JSON.parse(JSON.stringify(several)).slice(1), [
    [{ size: "1.5" }, { size: "large" }],
    [{
      a: 1,
    }],
  ]);

  await connection.beginTransaction();
  await connection.query("DELETE FROM item");
  await connection.rollback();
  await connection.beginTransaction();
  await connection.query("DELETE FROM item WHERE id = 1");
  await connection.commit();
  await connection.query("START TRANSACTION READ ONLY");
  await rejects(connection.query("DELETE FROM item"), codeOf("ER_CANT_EXECUTE_IN_READ_ONLY_TRANSACTION"));
  await connection.rollback();
  const [left] = await connection.query("SELECT count(*) AS n FROM item");
  deepStrictEqual(JSON.parse(JSON.stringify(left)), [{ n: 1 }]);
}

async function useDrizzle(connection: Connection): Promise<void> {
  await connection.query(
    "CREATE TABLE city (id INT AUTO_INCREMENT NOT NULL, name VARCHAR(20) UNIQUE, big BOOLEAN DEFAULT true, " +
      "CONSTRAINT city_id PRIMARY KEY (id))",
  );
  const city = mysqlTable("city", {
    id: int().autoincrement().primaryKey(),
    name: varchar({ length: 20 }),
    big: boolean(),
  });
  const db = drizzle({ client: connection });
  // Drizzle sends DEFAULT for omitted columns.
  deepStrictEqual(await db.insert(city).values({ name: "Oslo" }).$returningId(), [{ id: 1 }]);
  await db.insert(city).values({ id: 1 }).onDuplicateKeyUpdate({ set: { name: "Bergen" } });
  await db.transaction(async (tx) => {
    deepStrictEqual(await tx.select().from(city).where(eq(city.id, 1)), [{
      id: 1,
      name: "Bergen",
      big: true,
    }]);
  });
}

Deno.test("MySQL's clients with three nodes", async (test) => {
  await using cluster = await ProcessCluster.serving("mysql");
  const leader = await cluster.leader();
  const [follower] = await cluster.followers() as [NodeProcess];

  for (const [place, node] of [["leader", leader], ["follower", follower]] as const) {
    await test.step(`mysql2, and Drizzle over it, at the ${place}`, async () => {
      const connection = await connectMysql(node);
      await connection.query(`CREATE DATABASE ${place}`);
      await connection.changeUser({ database: place });
      await useMysql2(connection);
      await useDrizzle(connection);
      await connection.end();
    });
  }

  await test.step("a follower immediately lists databases that it created, and omits those that it dropped", async () => {
    const connection = await connectMysql(follower);
    for (let at = 0; at < 10; at += 1) {
      const list = `SHOW DATABASES LIKE 'new${at}'`;
      const [created] = await connection.query(`CREATE DATABASE new${at}; ${list}`);
      const [dropped] = await connection.query(`DROP DATABASE new${at}; ${list}`);
      const counts = [created, dropped].map((responses) => (responses as unknown[][])[1]!.length);
      deepStrictEqual(counts, [1, 0], `attempt ${at}`);
    }
    await connection.end();
  });

  await test.step({
    name: "the shell lists databases, tables and columns, and reads scripts",
    ignore: !await hasProgram("mysql", "mariadb-client"),
    fn: async () => {
      const shell = async (sql: string): Promise<string> => {
        const port = String(follower.protocolPort);
        return await run("mysql", "-h", "127.0.0.1", "-P", port, "-u", "anyone", "-B", "-e", sql, "follower");
      };
      strictEqual(await shell("SHOW DATABASES LIKE '%ER'"), "Database\nfollower\nleader\n");
      strictEqual(await shell("SHOW TABLES; SELECT id FROM item"), "Tables_in_follower\ncity\nitem\nid\n2\n");
      match(await shell("DESCRIBE item"), /^id\tint\tNO\tPRI\tNULL\tauto_increment$/m);
      match(await shell("SHOW CREATE TABLE item"), /`made` datetime.*PRIMARY KEY \(`id`\)/);
      const port = String(follower.protocolPort);
      const dump = await run("mysqldump", "-h", "127.0.0.1", "-P", port, "-u", "anyone", "follower");
      await shell(`CREATE DATABASE copy; USE copy; ${dump}`);
      strictEqual(await shell("SELECT count(*) FROM copy.item"), "count(*)\n1\n");
      const moved = await Deno.readTextFile(`${import.meta.dirname}/mysql_dump.sql`);
      strictEqual(
        await shell(`CREATE DATABASE moved; USE moved; ${moved}; SHOW TABLES; SELECT * FROM large`),
        "Tables_in_moved\na\nb\nlarge\nid\tstate\n1\tit's\n",
      );
      match(await shell("USE moved; DROP INDEX b_id ON b; SHOW CREATE TABLE a"), /KEY `b_id` \(`b_id`\)/);
    },
  });

  const python = await installPython("PyMySQL==1.2.4", "SQLAlchemy==2.1.11");
  await test.step({
    name: "PyMySQL and SQLAlchemy",
    ignore: python === undefined,
    fn: async () => {
      await run(
        python!,
        `${import.meta.dirname}/mysql_client.py`,
        "127.0.0.1",
        String(follower.protocolPort),
        "anyone",
      );
    },
  });

  await test.step({
    name: "Go's driver, with prepared statements and without",
    ignore: !await hasProgram("go", "golang"),
    fn: async () => {
      const source = `anyone@tcp(${follower.protocolAddress})/main`;
      await run("go", "run", "-C", `${import.meta.dirname}/go_mysql`, ".", source);
    },
  });

  const classPath = await installJdbc();
  for (const { name, scheme } of JDBC_DRIVERS) {
    await test.step({
      name: `${name}: metadata, queries, timeouts`,
      ignore: classPath === undefined,
      fn: async () => {
        for (const options of ["", "?useServerPrepStmts=true"]) {
          const database = `${name}${options}`.replace(/\W/g, "_");
          const connection = await connectMysql(follower);
          await connection.query(`CREATE DATABASE ${database}`);
          await connection.end();
          const url = `jdbc:${scheme}://${follower.protocolAddress}/${database}${options}`;
          await run("java", "-cp", classPath!, "MysqlClient", withoutTls(url));
        }
      },
    });
  }

  await test.step("administration", (step) => administer(step, cluster));
  await test.step("procedure calls", (step) => callProcedures(step, cluster, classPath));

  await test.step("KILL QUERY cancels a query or write on another node", async () => {
    const victim = await connectMysql(follower);
    const killer = await connectMysql(leader);
    await victim.query("CREATE TABLE number (i)");
    const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";
    const killed = async (sql: string): Promise<void> => {
      let isOver = false;
      const running = rejects(victim.query(sql), codeOf("ER_QUERY_INTERRUPTED")).finally(() => isOver = true);
      // Retry, because KILL has no effect until the statement has started.
      while (!isOver) await killer.query(`KILL QUERY ${victim.threadId}`);
      await running;
    };
    await killed(`${endless} SELECT count(*) FROM n`);
    await killed(`INSERT INTO number ${endless} SELECT i FROM n`);
    // Repeat the test inside a transaction, because transactions run on the leader.
    await victim.beginTransaction();
    await victim.query("INSERT INTO number VALUES (1)");
    await killed(`${endless} SELECT count(*) FROM n`);
    await victim.commit();
    deepStrictEqual((await killer.query({ sql: "SELECT i FROM number", rowsAsArray: true }))[0], [[1]]);
    await victim.end();
    await killer.end();
  });

  await test.step("killing the leader during a transaction returns an error stating that nothing was committed", async () => {
    const connection = await connectMysql(follower, "follower");
    await connection.beginTransaction();
    await connection.query("INSERT INTO item (name) VALUES ('lost')");
    await leader.kill();
    await rejects(
      connection.query("INSERT INTO item (name) VALUES ('lost, too')"),
      /nothing was committed; begin again/,
    );
    await connection.rollback();
    await connection.query("INSERT INTO item (name) VALUES ('kept')");
    const [rows] = await connection.query("SELECT name FROM item WHERE name LIKE 'lost%' OR name = 'kept'");
    deepStrictEqual(JSON.parse(JSON.stringify(rows)), [{ name: "kept" }]);
    await connection.end();
  });
  ok(cluster.running.length === 2);
});
