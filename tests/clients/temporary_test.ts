import { deepStrictEqual, rejects } from "node:assert/strict";
import { ProcessCluster, STABLE_LEADER } from "../cluster/process_cluster.ts";
import { connectMysql } from "./connect_mysql.ts";

Deno.test("a MySQL multi-statement query keeps its temporary tables across schema changes", async () => {
  await using cluster = await ProcessCluster.serving("mysql", 2, [STABLE_LEADER]);
  const connection = await connectMysql((await cluster.followers())[0]!);
  const rebuild = `USE shop; CREATE TEMPORARY TABLE kept AS SELECT * FROM item; CREATE INDEX i ON kept (a);
    TRUNCATE item; ALTER TABLE item ADD b DECIMAL(4, 1); INSERT INTO item (a, b) SELECT a, 1.26 FROM kept`;
  try {
    await connection.query(
      "CREATE DATABASE shop; CREATE TABLE shop.item (a INT); INSERT INTO shop.item VALUES (7)",
    );
    await rejects(connection.query(`${rebuild}, missing`), { errno: 1146, message: /rolled back/ });
    await rejects(connection.query(`${rebuild}; USE main`), /drop them first/);
    await connection.query(
      `${rebuild}; BEGIN; DELETE FROM item; ROLLBACK; SELECT * FROM kept; BEGIN; DROP TABLE kept; ROLLBACK`,
    );
    deepStrictEqual((await connection.query("SELECT * FROM item"))[0], [{ a: 7, b: "1.3" }]);
    await rejects(connection.query("SELECT * FROM kept"), { errno: 1146 });
  } finally {
    await connection.end();
  }
});
