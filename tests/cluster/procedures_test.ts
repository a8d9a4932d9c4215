/** Tests that a node survives misbehaving procedures. */
import { match, strictEqual } from "node:assert/strict";
import { deployment } from "../support/module_text.ts";
import { eventually, type NodeProcess, ProcessCluster } from "./process_cluster.ts";

const MODULE = deployment(
  "m",
  `loop() { ask("INSERT INTO t VALUES (0)"); for (;;); },
  inside: () => [].indexOf.call({ length: 2 ** 53 - 1 }, 1),
  sql: () => ask("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"),
  memory() { ask("INSERT INTO t VALUES (0)"); const all = []; for (;;) all.push(new Uint8Array(1e6)); },
  add() { walraftPrint("hello from m"); ask("INSERT INTO t VALUES (1)"); },
  count: () => ask("SELECT count(*) AS n FROM t")[0].n`,
  ["inside", "sql", "count"],
);

const ask = (node: NodeProcess, kind: "execute" | "query", sql: string, options = {}) =>
  node.request("POST", `/v1/databases/main/${kind}`, { sql, ...options });

Deno.test("the node survives a misbehaving procedure, and the next call works (promise 7)", async () => {
  await using cluster = await ProcessCluster.start(1, ["--log-level", "debug"]);
  const [node] = cluster.nodes as [NodeProcess];
  await ask(node, "execute", "CREATE TABLE t (v)");
  strictEqual((await ask(node, "execute", "CALL modules.deploy(?)", { params: [MODULE] })).status, 200);
  let count = 0;
  const continues = async (): Promise<void> => {
    strictEqual((await ask(node, "execute", "CALL m.add()")).status, 200);
    count++;
    const { body } = await ask(node, "query", "CALL m.count()");
    strictEqual(body.rows[0][0], `${count}`);
  };
  await continues();
  const ends = async (kind: "execute" | "query", sql: string, code: RegExp, timeout_ms = 10_000) => {
    const { body } = await ask(node, kind, sql, { timeout_ms });
    match(body.error?.code, code, sql);
    await continues();
  };
  await ends("execute", "CALL m.loop()", /^statement_timeout$/);
  await ends("execute", "CALL m.memory()", /^procedure_failed$/);
  for (const kind of ["execute", "query"] as const) {
    // On a busy machine, the executor may be killed before it notices the timeout.
    await ends(kind, "CALL m.sql()", /^(statement_timeout|engine_failed)$/, 500);
    // This loop runs inside a built-in function, so it can be stopped only by killing the executor.
    await ends(kind, "CALL m.inside()", /^(timeout|engine_failed)$/, 500);
  }
  await node.stop();
  match(await node.printed, /procedure_printed procedure=m\.add printed="hello from m"/);
});

Deno.test("activity lists a running procedure, which can be canceled in JavaScript or SQL", async () => {
  await using cluster = await ProcessCluster.start(1);
  const [node] = cluster.nodes as [NodeProcess];
  // Catching the exception must not let the procedure escape cancellation.
  const both = deployment(
    "m",
    `numbers: (last) => ask("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n " +
      "WHERE i < ?) SELECT count(*) FROM n", last),
    both() { for (;;) try { own.numbers(1e5); } catch {} },
    sql: () => own.numbers(1e12)`,
  );
  await ask(node, "execute", "CALL modules.deploy(?)", { params: [both] });
  for (const procedure of ["both", "sql"]) {
    const running = ask(node, "execute", `CALL m.${procedure}()`, { timeout_ms: 60_000 });
    let id = "";
    await eventually(`activity lists ${procedure}`, async () => {
      const { body } = await node.request("GET", "/v1/databases/main/activity");
      const found = body.activity.find(({ sql, state }: { sql: string; state: string }) =>
        sql.includes(procedure) && state === "running"
      );
      id = found?.id ?? "";
      return id !== "";
    });
    await node.request("DELETE", `/v1/databases/main/activity/${id}`);
    strictEqual((await running).body.error.code, "cancelled");
  }
});
