/** Tests which clients may call procedures, and checks that the `call` permission grants nothing else. */
import assert from "node:assert/strict";
import { BUILT_IN_PERMISSIONS, parseCall } from "../../../core/sql_text/call_statement.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { BUILT_IN } from "../../../core/sql/procedures/built_in/built_in.ts";
import { deployment } from "../../../tests/support/module_text.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { ClientMemory } from "../sessions/client_memory.ts";
import type { Grant } from "../../common/principal.ts";
import { Session } from "../sessions/session.ts";
import { statementsOf } from "../../../core/sql_text/statements.ts";

const ORDERS = `
  buy: (item) => { ask("INSERT INTO sale VALUES (?)", item); return "bought"; },
  count: () => ask("SELECT count(*) AS n FROM sale")[0].n`;

/** @returns the cluster and `run`, which runs SQL under a grant and returns "ok" or the error code */
async function shop() {
  const cluster = await NodeCluster.start(2);
  const { clock } = cluster.network;
  const access = [1, 2].map((id) => openAccess(cluster.node(id), clock, "first"));
  const statement = (sql: string, ...parameters: string[]) => ({
    statements: [{ sql, parameters }],
    database: "shop",
  });
  await cluster.finish(cluster.write(1, "", statement("CREATE TABLE sale (item)")));
  for (const name of ["orders", "mail"]) {
    const code = deployment(name, ORDERS, ["count"]);
    await cluster.finish(cluster.write(1, "", statement("CALL modules.deploy(?)", code)));
  }
  const run = async (grant: Omit<Grant, "database">, text: string): Promise<string> => {
    const principal = { id: undefined, role: "client", grants: [{ database: "sh*", ...grant }] } as const;
    // Run on both the leader and the follower.
    const outcomes = new Set<string>();
    for (const each of access) {
      const session = new Session(each.nodeFor(principal), "shop", { ...new ClientMemory(), format: "json" });
      try {
        for (const sql of statementsOf(text)) {
          await cluster.finish(session.run(sql, sql.parameterCount > 0 ? ["1"] : []));
        }
        outcomes.add("ok");
      } catch (error) {
        outcomes.add(error instanceof NodeError ? error.code : String(error));
      }
      await cluster.finish(session.close());
    }
    return [...outcomes].join();
  };
  return { cluster, run };
}

const CASES: readonly (readonly [text: string, outcomes: { readonly [client: string]: string }])[] = [
  ["CALL orders.buy(?)", { call: "ok", orders: "ok", jobs: "forbidden", read: "forbidden", write: "ok" }],
  ["CALL orders.count()", { call: "ok", orders: "ok", jobs: "forbidden", read: "ok", write: "ok" }],
  ["CALL mail.buy('1')", { call: "ok", orders: "forbidden", read: "forbidden", write: "ok" }],
  ["BEGIN; CALL orders.buy(7); COMMIT", { call: "ok", orders: "ok", read: "read_only", write: "ok" }],
  [
    "BEGIN IMMEDIATE; SAVEPOINT s; CALL orders.buy(7); RELEASE s; COMMIT",
    { orders: "ok", read: "read_only", write: "ok" },
  ],
  // The input is an expression, which could read any table.
  ["CALL orders.buy((SELECT max(item) FROM sale))", { call: "forbidden", read: "forbidden", write: "ok" }],
  ["CALL orders.buy('1' || '2')", { call: "forbidden", write: "ok" }],
  ["SELECT * FROM sale", { call: "forbidden", orders: "forbidden", read: "ok", write: "ok" }],
  ["SELECT 1", { call: "forbidden", orders: "forbidden", read: "ok" }],
  ["INSERT INTO sale VALUES (1)", { call: "forbidden", orders: "forbidden", read: "forbidden", write: "ok" }],
  ["BEGIN; SELECT * FROM sale", { call: "forbidden", read: "ok" }],
  ["BEGIN; INSERT INTO sale VALUES (1)", { call: "forbidden", read: "read_only", write: "ok" }],
  ["BEGIN; PRAGMA user_version = 1", { call: "forbidden" }],
  ["BEGIN; CREATE TABLE t (a)", { call: "forbidden", write: "forbidden" }],
  ["CALL modules.instantiate()", { write: "forbidden", schema: "forbidden" }],
  ["CALL jobs.count()", { call: "forbidden", orders: "forbidden", jobs: "ok", read: "ok", write: "ok" }],
  [
    `CALL jobs.add('{"name":"a"}')`,
    { call: "forbidden", orders: "forbidden", jobs: "ok", read: "forbidden", write: "ok" },
  ],
  ["CALL modules.list()", { call: "forbidden", orders: "forbidden", modules: "forbidden", read: "ok" }],
  [
    `CALL modules.remove('{"name":"none"}')`,
    { call: "forbidden", modules: "forbidden", read: "forbidden", write: "forbidden", schema: "not_found" },
  ],
  ["CALL orders", { call: "statement_refused", read: "statement_refused" }],
];

const CLIENTS: { readonly [client: string]: Omit<Grant, "database"> } = {
  call: { right: "call" },
  orders: { right: "call", modules: ["orders"] },
  jobs: { right: "call", modules: ["jobs"] },
  modules: { right: "call", modules: ["modules", "timers"] },
  read: { right: "read" },
  write: { right: "write" },
  schema: { right: "schema" },
};

Deno.test("call permission allows only procedure calls, on every node", async () => {
  const { cluster, run } = await shop();
  for (const [text, outcomes] of CASES) {
    for (const [client, expected] of Object.entries(outcomes)) {
      assert.equal(await run(CLIENTS[client]!, text), expected, `${text} by ${client}`);
    }
  }
  await cluster.close();
});

Deno.test("every built-in module declares the permission that its procedures require", () => {
  assert.deepEqual(Object.keys(BUILT_IN).filter((name) => !BUILT_IN_PERMISSIONS.has(name)), []);
  assert.equal(parseCall("CALL jobs.add(?)")?.module, "jobs");
});
