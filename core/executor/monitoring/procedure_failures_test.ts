import { deepEqual, equal, rejects } from "node:assert/strict";
import { moduleText } from "../../../tests/support/module_text.ts";
import { metric, NodeCluster } from "../../../tests/support/node_cluster.ts";
import { newTally } from "../../sql/statistics/tally.ts";
import { ProcedureFailures } from "./procedure_failures.ts";

const PROCEDURES = `
  sql: () => ask("SELECT * FROM missing WHERE a = 'secret'"),
  bug() { throw new TypeError("secret"); },
  job: () => ask("CALL jobs.add('{}')"),
  writes: () => ask("DELETE FROM t"),
  caught() { try { own.sql(); } catch {} },
  raised: () => ask("INSERT INTO t VALUES (1)"),
  rejected() { throw Object.assign(new Error("Sold out"), { code: "sold_out", data_json: "" }); }`;

Deno.test("only unexpected procedure errors are counted as such, and logged once without values", async () => {
  const cluster = await NodeCluster.start(1);
  const run = (sql: string, ...parameters: string[]) =>
    cluster.finish(cluster.write(1, "", { kind: "batch", statements: [{ sql, parameters }] }));
  // A ProcedureError is reported with `data_json`.
  const code = moduleText(PROCEDURES, ["writes"]).replaceAll("stack }", "stack, data_json }");
  await run("CALL modules.deploy(?)", JSON.stringify({ name: "m", hash: "1", code }));
  await run("CREATE TABLE t(a)");
  await run("CREATE TRIGGER no BEFORE INSERT ON t BEGIN SELECT raise(ABORT, 'No'); END");
  await run("CALL m.caught()");
  for (
    const name of ["m.sql", "m.sql", "m.bug", "m.job", "m.raised", "m.rejected", "m.unknown", "jobs.add"]
  ) {
    await rejects(run(`CALL ${name}()`));
  }
  await rejects(run("CALL m.bug(?)", "not JSON"));
  await rejects(cluster.rows(1, "CALL m.writes()"));
  const logged = cluster.events.filter(({ name }) => name === "procedure_failed");
  deepEqual(logged.map(({ facts }) => [facts.database, facts.procedure, facts.code, facts.error]), [
    ["main", "m.sql", "sql_error", "no such table: missing"],
    ["main", "m.bug", "procedure_failed", "The procedure threw TypeError"],
    ["main", "m.job", "bad_request", "The request is malformed."],
    ["main", "m.writes", "read_only", "A statement tried to write in a read-only request."],
  ]);
  equal(metric(cluster.node(1), "procedure_calls_failed_total"), 7);
  equal(metric(cluster.node(1), "procedure_unexpected_errors_total"), 5);
  await cluster.close();
});

Deno.test("procedure errors in many databases are rate-limited", () => {
  const names: string[] = [];
  let nowMs = 0;
  const failures = new ProcedureFailures({
    clock: { nowMs: () => nowMs },
    events: { event: (name) => names.push(name) },
  });
  const tally = newTally(" CALL m.p", 1, 1, {
    code: "statement_timeout",
    message: "Too slow",
    isUnexpected: true,
  });
  for (let team = 0; team < 50; team++) failures.report(`team-${team}`, tally);
  equal(names.length, 10);
  nowMs = 10_000;
  failures.report("team-0", tally);
  deepEqual(names.slice(10), ["procedure_failures_left_out", "procedure_failed"]);
});
