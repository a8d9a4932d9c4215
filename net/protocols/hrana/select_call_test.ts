import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { deployment } from "../../../tests/support/module_text.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { openAccess } from "../../../tests/support/open_access.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import type { Grant } from "../../common/principal.ts";
import { mayCommit } from "./may_commit.ts";
import { PipelineRequest } from "./messages.ts";
import { clientStatementsOf } from "./select_call.ts";
import { HranaService } from "./service.ts";
import { joinJson } from "./stream.ts";

Deno.test("clientStatementsOf() translates call() only if it is the whole statement", () => {
  const textOf = (sql: string) => clientStatementsOf(sql).next().value!.text;
  const calls: readonly (readonly [string, string])[] = [
    // Python's libsql package sends this spelling.
    ["SELECT call ('shop.buy', ?);", "CALL shop.buy(?)"],
    ["/* a */ select CALL('shop.buy') /* b */", "CALL shop.buy() /* b */"],
    ["SELECT call('shop.buy', json_array(')', :a), 'plain')", "CALL shop.buy(json_array(')', :a), 'plain')"],
  ];
  for (const [sql, call] of calls) strictEqual(textOf(sql), call);
  for (
    const sql of [
      "SELECT call('shop.buy', a) FROM t",
      "SELECT call('shop.buy', 1), max(2)",
      "SELECT call('shop.buy', 1) WHERE (0)",
      "SELECT call('shop.buy', 1) AS r",
      "SELECT call('shop.buy',)",
      "SELECT call('shop.buy', (1)",
      "SELECT call('shop.buy' || 'x')",
      "SELECT call(?, ?)",
      "SELECT call FROM t",
    ]
  ) strictEqual(textOf(sql), sql);
});

Deno.test("mayCommit() treats SELECT call() as a possible write", () => {
  const requests = [{ type: "execute", stmt: { sql: "SELECT call('shop.buy')" } }];
  strictEqual(mayCommit(PipelineRequest.parse({ requests }).requests, false), true);
});

const SHOP = `
  buy: (item) => { ask("INSERT INTO sale VALUES (?)", item); return "bought"; },
  count: () => ask("SELECT count(*) AS n FROM sale")[0].n`;

Deno.test("SELECT call() has the permissions, writes and transactions of CALL, on a follower", async () => {
  const cluster = await NodeCluster.start(2);
  const { clock } = cluster.network;
  const statements = [
    { sql: "CREATE TABLE sale (item)", parameters: [] },
    { sql: "CALL modules.deploy(?)", parameters: [deployment("shop", SHOP, ["count"])] },
  ];
  await cluster.finish(cluster.write(1, "", { kind: "batch", statements }));
  const services = [1, 2].map((id) => {
    const node = cluster.node(id);
    return new HranaService(node, openAccess(node, clock), true, clock, new SeededRandom(id));
  });
  /** Returns each statement's first value, or its error. */
  const run = async (right: Grant["right"], ...texts: string[]): Promise<string[]> => {
    const principal = { id: undefined, role: "client", grants: [{ database: "main", right }] } as const;
    const requests = [...texts.map((sql) => ({ type: "execute", stmt: { sql } })), { type: "close" }];
    const request = PipelineRequest.parse({ requests });
    const message = { database: "main", kind: "pipeline", request, principal } as const;
    const json = await cluster.finish(services[1]!.handle(message, new AbortController().signal));
    const { results } = JSON.parse(new TextDecoder().decode(joinJson(json)));
    return texts.map((_, at) => {
      const { error, response } = results[at];
      return error?.error.code === "sql_error"
        ? error.message
        : error?.code ?? response.result.rows[0]?.[0].value ?? "";
    });
  };
  const [buy, count] = ["SELECT call('shop.buy', '7')", "SELECT call('shop.count')"];
  deepStrictEqual(await run("call", buy, count), ['"bought"', "1"]);
  deepStrictEqual(await run("call", "BEGIN", buy, count, "ROLLBACK", count), ["", '"bought"', "2", "", "1"]);
  deepStrictEqual(await run("call", "BEGIN", buy, "COMMIT", count), ["", '"bought"', "", "2"]);
  deepStrictEqual(await run("write", `SELECT call('jobs.add', '{"name":"a"}')`), ['{"id":1}']);
  const denied: readonly (readonly [Grant["right"], string])[] = [
    ["read", buy],
    ["call", "SELECT call('shop.buy', (SELECT max(item) FROM sale))"],
    ["call", `${count} FROM sale`],
    ["call", `SELECT call('jobs.add', '{"name":"a"}')`],
    ["write", `SELECT call('modules.remove', '{"name":"shop"}')`],
  ];
  for (const [right, sql] of denied) deepStrictEqual(await run(right, sql), ["FORBIDDEN"], sql);
  for (const error of await run("write", `${buy} FROM sale`, `INSERT INTO sale ${buy}`, "SELECT call(1)")) {
    match(error, /a procedure call must be a whole statement/);
  }
  deepStrictEqual(await run("read", count), ["2"]);
  for (const service of services) await cluster.finish(service.close());
  await cluster.close();
});
