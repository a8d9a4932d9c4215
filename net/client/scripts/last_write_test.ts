import { deepEqual } from "node:assert/strict";
import { ClientCluster } from "../../../tests/support/client_cluster.ts";
import { local } from "../procedures/mod.ts";
import { SCRIPT_RULES } from "./script_rules.ts";
import { ScriptConnection, ScriptRunner } from "./script_runner.ts";
import { toScriptStatement } from "./script_statement.ts";

const TRIGGER = "CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE t SET a = -a WHERE rowid = new.rowid; END";

Deno.test("total_changes() counts only a migration's own changes", async () => {
  const db = local();
  await db.migrate([
    `CREATE TABLE t (a); ${TRIGGER}; INSERT INTO t VALUES (1); CREATE TABLE seen AS SELECT total_changes()`,
    "INSERT INTO seen VALUES (total_changes() + changes()); INSERT INTO seen VALUES (total_changes())",
  ]);
  const { columns, rows } = await db.query("SELECT * FROM seen", [], { rows: "arrays" });
  deepEqual([columns, rows], [["total_changes()"], [[2], [0], [1]]]);
  deepEqual((await db.query("SELECT total_changes() AS n")).rows, [{ n: 0 }]);
  db.close();
});

Deno.test("total_changes() carries over between the batches of load, with the changes of triggers", () =>
  ClientCluster.with(1, "CREATE TABLE t (a)", async ({ client }) => {
    const db = client.database("main");
    const runner = new ScriptRunner(new ScriptConnection(db), { ...SCRIPT_RULES.load, batchStatements: 2 });
    const count = "INSERT INTO t VALUES (total_changes())";
    const partlyUndone = ["SAVEPOINT s", "DELETE FROM t", "ROLLBACK TO s", "RELEASE s"];
    for (const sql of [TRIGGER, count, count, count, count, ...partlyUndone, "SELECT total_changes()"]) {
      await runner.run(toScriptStatement(sql), {});
    }
    await runner.finish({});
    deepEqual((await db.query("SELECT abs(a) FROM t", [], { rows: "arrays" })).rows, [[0], [2], [4], [6]]);
  }));
