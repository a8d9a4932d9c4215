import { match } from "node:assert/strict";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";

const REJECTED =
  `LOCK INSTANCE FOR BACKUP; ALTER DATABASE main READ ONLY = 1; CREATE DATABASE s DEFAULT ENCRYPTION 'y';
  CREATE TABLE a (n INT, KEY (n)) ENGINE = 'Blackhole'; ALTER TABLE t ENGINE MERGE; ALTER TABLE t ENCRYPTION = "Y";
  CREATE TABLE c (n INT, m INT /*!80023 INVISIBLE */); ALTER TABLE t MODIFY n INT INVISIBLE; SET gtid_next = 'source:1';
  SET default_tmp_storage_engine = blackhole; SET GLOBAL binlog_encryption = ON; SET innodb_ft_enable_stopword = 0`;
const WARNED = `FLUSH TABLES; FLUSH LOCAL TABLE t; FLUSH PRIVILEGES, BINARY LOGS; FLUSH STATUS; RESET MASTER;
  CREATE TABLE b (n INT) PARTITION BY HASH (n); CREATE TABLE d ENGINE MEMORY SELECT 1 AS n; ALTER TABLE t ORDER BY n;
  ALTER TABLE t DATA DIRECTORY '/data'; SET sql_log_bin = OFF; SET wait_timeout = 5; SET max_join_size = 100;
  SET default_storage_engine = memory; SET net_write_timeout = 3601`;
const UNWARNED =
  `FLUSH PRIVILEGES; RESET QUERY CACHE; UNLOCK INSTANCE; ALTER DATABASE main READ ONLY 0 ENCRYPTION 'N';
  CREATE TABLE e (n INT) ENGINE = InnoDB COMMENT 'not ENGINE MEMORY'; ALTER TABLE t DISABLE KEYS;
  CREATE TABLE f SELECT * FROM (SELECT 'a' AS engine) e WHERE engine = 'csv'; SET wait_timeout = 2147483;
  SET sql_log_bin = 1; SET gtid_next = AUTOMATIC; SET max_join_size = DEFAULT; SET default_storage_engine = InnoDB;
  SET net_write_timeout = 3600`;

Deno.test("an ignored statement or option fails if it affects results or protection, and otherwise may warn", async () => {
  await using sessions = await MysqlSessions.start();
  const client = sessions.connect();
  for (const sql of REJECTED.split(";")) await client.expect(sql, 1235);
  for (const sql of WARNED.split(";")) {
    await client.expect(sql, "ok", 1);
    match(String(await client.query("SHOW WARNINGS")), /has no effect/, sql);
  }
  for (const sql of UNWARNED.split(";")) await client.expect(sql, "ok", 0);
});
