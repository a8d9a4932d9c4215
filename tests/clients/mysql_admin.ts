/** Tests MySQL administration tools and lock waits against three nodes. */
import { match, rejects, strictEqual } from "node:assert/strict";
import type { NodeProcess, ProcessCluster } from "../cluster/process_cluster.ts";
import { hasProgram, run } from "./foreign_programs.ts";
import { connectMysql } from "./connect_mysql.ts";

export async function administer(test: Deno.TestContext, cluster: ProcessCluster): Promise<void> {
  const leader = await cluster.leader();
  const [follower, other] = await cluster.followers() as [NodeProcess, NodeProcess];
  const connection = await connectMysql(follower);
  await connection.query(
    "CREATE DATABASE shop; USE shop; CREATE TABLE a (id INT PRIMARY KEY); CREATE TABLE b (id INT)",
  );

  await test.step({
    name: "mysqlshow, mysqlcheck and mysqladmin",
    ignore: !await hasProgram("mysqlcheck", "mariadb-client"),
    fn: async () => {
      const place = ["-h", "127.0.0.1", "-P", String(follower.protocolPort), "-u", "anyone"];
      match(await run("mysqlshow", ...place), /\| shop /);
      match(await run("mysqlshow", ...place, "shop", "a"), /\| id +\| int /);
      match(await run("mysqlcheck", ...place, "shop"), /^shop\.a +OK\nshop\.b +OK$/m);
      match(await run("mysqlcheck", ...place, "--optimize", "shop", "a"), /status +: OK/);
      match(await run("mysqladmin", ...place, "processlist", "variables"), /\| version_comment +\| walraft /);
    },
  });

  await test.step("a lock wait times out with an error, whichever nodes the connections use", async () => {
    const holder = await connectMysql(other, "shop");
    for (const node of [leader, follower]) {
      const waiting = await connectMysql(node, "shop");
      await waiting.query("SET SESSION innodb_lock_wait_timeout = 1");
      await holder.query("BEGIN; INSERT INTO a VALUES (1)");
      await rejects(waiting.query("INSERT INTO b VALUES (1)"), { code: "ER_LOCK_WAIT_TIMEOUT" });
      await holder.query("INSERT INTO a VALUES (2); COMMIT; DELETE FROM a");
      await waiting.query("INSERT INTO b VALUES (2)");
      await waiting.end();
    }
    await holder.end();
    const [rows] = await connection.query("SELECT count(*) AS n FROM b WHERE id = 2");
    strictEqual(JSON.stringify(rows), '[{"n":2}]');
  });
  await connection.end();
}
