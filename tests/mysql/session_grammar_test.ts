import { deepStrictEqual, rejects } from "node:assert/strict";
import { Capability } from "../../net/protocols/mysql/packets/protocol.ts";
import { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const VALID = `CREATE DATABASE IF NOT EXISTS \`a-1.b\` DEFAULT CHARACTER SET = utf8mb4; USE a-1.b; USE main;
  ALTER DATABASE CHARSET utf8mb4; DROP DATABASE IF EXISTS a.b; BEGIN IMMEDIATE; END; BEGIN WORK; ROLLBACK AND CHAIN;
  START TRANSACTION READ WRITE, WITH CONSISTENT SNAPSHOT; SAVEPOINT start; ROLLBACK TO start;
  RELEASE SAVEPOINT start; COMMIT WORK AND NO CHAIN NO RELEASE; SAVEPOINT s;
  LOCK TABLE main.t AS x READ LOCAL, t LOW_PRIORITY WRITE; UNLOCK TABLES; FLUSH LOCAL TABLES t, main.t;
  FLUSH PRIVILEGES, BINARY LOGS; RESET MASTER; SET @a = -1, NAMES 'utf8mb4' COLLATE utf8mb4_bin; SET autocommit = 1;
  PREPARE p FROM 'SELECT 1'; EXECUTE p; DEALLOCATE PREPARE p; SHOW WARNINGS LIMIT 1; SHOW COUNT(*) WARNINGS;
  SHOW GRANTS FOR CURRENT_USER(); DROP USER IF EXISTS 'a'@'b', c@d; TRUNCATE t; RENAME TABLE t TO u, u TO t;
  CREATE INDEX i ON t (a) USING BTREE LOCK = NONE; DROP INDEX i ON t ALGORITHM = INPLACE;
  ALTER TABLE t DISABLE KEYS; ALTER TABLE t RENAME COLUMN a TO b;
  ALTER TABLE t ADD KEY (b) COMMENT 'c'; CREATE TABLE u LIKE t`.split(/;\s*/);
const INVALID = [
  "START",
  "START REPLICA",
  "ROLLBACK s",
  "END IF",
  "LOCK t",
  "UNLOCK",
  "FLUSH",
  "DROP SCHEMA main-x",
];
const NEXT = ["COMMIT", "USE main", "DELETE FROM t", "SET @b = 1", "LOCK TABLES t WRITE"];

Deno.test("unknown words and missing semicolons in session statements are syntax errors", () =>
  withClient(async (client) => {
    await client.run("CREATE TABLE t (a INT)", ...VALID);
    const others = [];
    for (const sql of [...INVALID, ...VALID.flatMap((first) => NEXT.map((next) => `${first}\n${next}`))]) {
      const response = await client.query(sql);
      if (!("error" in response) || response.error !== 1064) others.push([sql, response]);
    }
    deepStrictEqual(others, []);
  }));

Deno.test("COMMIT RELEASE closes the connection", () =>
  withClient(async (client) => {
    await client.run("COMMIT RELEASE");
    await rejects(client.query("SELECT 1"));
  }));

Deno.test("COMMIT RELEASE commits in the middle of a script with a temporary table", () =>
  withClient(async (client, port) => {
    await client.run("CREATE TABLE t (a INT)");
    const script = await PacketClient.connect(port);
    await script.logIn("anyone", "", undefined, undefined, Capability.multiStatements);
    await script.run(
      "CREATE TEMPORARY TABLE s (a INT); BEGIN; INSERT INTO t VALUES (1); COMMIT RELEASE; SELECT 1",
    );
    while (await script.next() !== undefined) continue;
    script.close();
    deepStrictEqual(await client.rows("SELECT a FROM t"), [["1"]]);
  }));
