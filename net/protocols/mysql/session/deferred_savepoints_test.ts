import { deepStrictEqual, ok, rejects } from "node:assert/strict";
import { MysqlSessions } from "../../../../tests/support/mysql_sessions.ts";
import { DeferredSavepoints } from "./deferred_savepoints.ts";

Deno.test("deferred savepoints are limited, and their creation resumes after a failure", async () => {
  const savepoints = new DeferredSavepoints();
  ok(!savepoints.run(`SAVEPOINT ${"s".repeat(256)}`));
  ok(!savepoints.run("COMMIT"));
  const all = Array.from({ length: 100 }, (_, at) => `SAVEPOINT \`s${at}\``);
  for (const sql of all) ok(savepoints.run(sql));
  ok(!savepoints.run("SAVEPOINT more"));
  await rejects(savepoints.create(() => Promise.reject(new Error("No leader"))));
  const created: string[] = [];
  await savepoints.create((sql) => Promise.resolve(created.push(sql)));
  deepStrictEqual(created, all);
});

Deno.test("savepoints take no lock before the first write, and still undo it", async () => {
  await using sessions = await MysqlSessions.start();
  const b = sessions.connect();
  const a = sessions.connect(1, { snapshotIsolation: false });
  await a.run("BEGIN", "SAVEPOINT x", "SAVEPOINT y", "SAVEPOINT z", "ROLLBACK TO Y", "DO (SELECT n FROM t)");
  await a.expect("RELEASE SAVEPOINT z", 1305);
  await a.run("RELEASE SAVEPOINT y");
  await a.expect("ROLLBACK TO y", 1305);
  await b.run("UPDATE t SET n = 11");
  await a.run("DELETE FROM t", "ROLLBACK TO x", "COMMIT");
  await b.expect("SELECT n FROM t", "11");
});
