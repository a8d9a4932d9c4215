/** Tests the metrics for procedures and jobs. */
import { deepStrictEqual, ok, rejects } from "node:assert/strict";
import { moduleText } from "../support/module_text.ts";
import { metric, NodeCluster } from "../support/node_cluster.ts";
import type { WriteRequest } from "../../core/service/sql.ts";

const ADD = `walraftAsk("CALL jobs.add(?)", JSON.stringify(['{"name":"mail","retries":1}']))`;
const SHOP = moduleText(
  `add: () => { ${ADD}; return 1 }, fail: () => { ${ADD}; throw new Error("No") }, look: () => 1`,
  ["look"],
);

Deno.test("metrics count every procedure call, but only committed job changes", async () => {
  const cluster = await NodeCluster.start(2);
  const statementOf = (name: string, input: object = {}) => ({
    sql: `CALL ${name}(?)`,
    parameters: [JSON.stringify(input)],
  });
  const call = (name: string, input: object = {}, options: Partial<WriteRequest> = {}) =>
    cluster.finish(cluster.write(2, "", { statements: [statementOf(name, input)], ...options }));
  const totals = (id: number, ...names: string[]) =>
    names.map((name) => metric(cluster.node(id), `${name}_total`));
  await call("modules.deploy", { name: "shop", hash: "1", code: SHOP });
  await call("shop.add");
  await call("shop.add", {}, { idempotencyKey: "once" });
  await call("shop.add", {}, { idempotencyKey: "once" });
  await call("shop.add", {}, { isDry: true });
  await rejects(call("shop.fail"), /No/);
  await cluster.rows(2, "CALL shop.look()");
  deepStrictEqual(totals(1, "procedure_calls", "procedure_calls_failed", "jobs_added"), [4, 1, 2]);
  deepStrictEqual(totals(1, "procedure_unexpected_errors"), [1]);
  deepStrictEqual(totals(2, "procedure_calls", "jobs_added"), [1, 0]);

  for (const end of ["rollback", "commit"] as const) {
    const tx = await cluster.finish(
      cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 10_000 }),
    );
    const run = (name: string) =>
      cluster.finish(tx.run(statementOf(name), { format: "json", rowShape: "arrays", timeoutMs: 10_000 }));
    await run("shop.add");
    await rejects(run("shop.fail"), /No/);
    await cluster.finish<unknown>(end === "commit" ? tx.commit(10_000) : tx.rollback());
  }
  await cluster.advance(1_000);
  const take = (lease: number) => call("jobs.take", { names: "mail", count: 3, lease, lease_ms: 500 });
  await take(1);
  await call("jobs.done", { id: 1, lease: 1 });
  await call("jobs.done", { id: 1, lease: 1 });
  await call("jobs.fail", { id: 2, lease: 1, final: true });
  // The third job's lease expires twice.
  for (const lease of [2, 3]) await cluster.advance(600).then(() => take(lease));
  deepStrictEqual(totals(1, "jobs_added", "jobs_taken", "jobs_done", "jobs_failed", "jobs_given_up"), [
    3,
    4,
    1,
    3,
    2,
  ]);
  const [waited = 0] = totals(1, "job_wait_seconds");
  ok(waited >= 3 && waited < 10, `${waited} s`);
  await cluster.close();
});
