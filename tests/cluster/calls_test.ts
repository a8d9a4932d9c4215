/** Tests procedure calls on a three-node cluster while the leader is killed. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { deployment } from "../support/module_text.ts";
import { eventually, ProcessCluster } from "./process_cluster.ts";

const SHOP = `
  buy: (buyer) => {
    const [{ stock }] = ask("UPDATE item SET stock = stock - 1 RETURNING stock");
    ask("INSERT INTO sale VALUES (?, ?)", buyer, stock);
    return stock;
  },
  stock: () => ask("SELECT stock FROM item")[0].stock,
  count: () => ask("WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n")`;

Deno.test("a call runs exactly once across a failover, and can be listed and canceled like a statement", async () => {
  await using cluster = await ProcessCluster.start(3);
  const db = connect(cluster.nodes.map(({ url }) => url), { database: "main", timeoutMs: 120_000 });
  await db.batch([
    "CREATE TABLE item (stock INTEGER)",
    "INSERT INTO item VALUES (1000)",
    "CREATE TABLE sale (buyer, stock)",
    { sql: "CALL modules.deploy(?)", params: [deployment("shop", SHOP, ["stock"])] },
  ]);
  const shop = db.module("shop");

  const counting = rejects(shop.count!(), { code: "cancelled", message: /another client cancelled it/ });
  await eventually("the call is canceled from another node", async () => {
    const { entries: [entry] } = await db.activity();
    if (entry?.state !== "running") return false;
    match(entry.sql, /^CALL shop\.count/);
    return await db.cancel(entry.id) !== undefined;
  });
  await counting;

  let isOver = false;
  const results = new Map<string, unknown>();
  const buyers = Promise.all(Array.from({ length: 4 }, async (_, buyer) => {
    for (let at = 0; !isOver; at += 1) {
      const name = `${buyer}/${at}`;
      results.set(name, await shop.buy!(name));
    }
  }));
  await eventually("purchases succeed", () => Promise.resolve(results.size > 8));
  await (await cluster.leader()).kill();
  const before = results.size;
  await eventually("purchases resume", () => Promise.resolve(results.size > before + 8));
  isOver = true;
  await buyers;

  const { rows } = await db.query("SELECT buyer, stock FROM sale", [], { rows: "arrays" });
  deepStrictEqual(new Map(rows as [string, number][]), results);
  strictEqual(rows.length, results.size);
  strictEqual(await shop.stock!(), 1000 - results.size);
  ok(results.size > 16);
});
