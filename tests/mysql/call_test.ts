/** Tests `CALL` through the MySQL protocol. */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { ColumnType } from "../../net/protocols/mysql/packets/protocol.ts";
import { deployment } from "../support/module_text.ts";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

const ORDERS = `
  buy: ({ item }) => {
    ask("INSERT INTO sale VALUES (?)", item);
    if (item < 0) throw new Error("Sold out");
    return { sold: ask("SELECT count(*) AS n FROM sale")[0].n };
  },
  count_all: () => ask("SELECT count(*) AS n FROM sale")[0].n`;

async function deploy(client: PacketClient): Promise<void> {
  await client.run("CREATE TABLE sale (item INT)");
  const store = await client.prepare("CALL modules.deploy(?)");
  await store(deployment("orders", ORDERS, ["count_all"]));
}

Deno.test("a procedure can be called by its dotted or underscore name, prepared or not", () =>
  withClient(async (client) => {
    await deploy(client);
    deepStrictEqual(await client.rows(`CALL orders.buy('{"item":7}')`), [['{"sold":1}', null]]);
    deepStrictEqual(await client.rows("CALL orders_buy(JSON_OBJECT('item', 8))"), [['{"sold":2}', null]]);
    deepStrictEqual(await client.rows("call `orders`.`count_all`()"), [["2", null]]);
    deepStrictEqual(await client.rows("CALL orders_count_all"), [["2", null]]);
    await client.rows(`CALL cache_set('{"key":"k","value":{"int64":"5"}}', 'plain')`);
    deepStrictEqual(await client.rows(`CALL cache_get('{"key":"k"}', "plain")`), [['{"int64":"5"}', null]]);
    const prepared = await client.prepare("CALL orders_buy(?)");
    const response = await prepared('{"item":9}');
    deepStrictEqual("rows" in response && response.rows, [['{"sold":3}', null]]);
    for (const each of [response, await client.query("CALL orders_count_all")]) {
      strictEqual("columns" in each && each.columns[0]!.type, ColumnType.json);
    }
    strictEqual(await client.value("SELECT ROW_COUNT()"), "-1");
  }));

Deno.test("a CALL is part of the client's transaction", () =>
  withClient(async (client) => {
    await deploy(client);
    await client.run("BEGIN", `CALL orders.buy('{"item":7}')`, "ROLLBACK");
    await client.run("SET autocommit = 0", `CALL orders.buy('{"item":8}')`, "COMMIT");
    strictEqual(await client.value("SELECT item FROM sale"), "8");
    await client.run("COMMIT", "START TRANSACTION READ ONLY");
    strictEqual(await client.value("CALL orders_count_all()"), "1");
    const rejected = await client.query("CALL orders_buy(1)");
    strictEqual("error" in rejected && rejected.error, 1290);
  }));

Deno.test("procedure failures use MySQL's error numbers", () =>
  withClient(async (client) => {
    await deploy(client);
    const cases = [
      [`CALL orders.buy('{"item":-1}')`, 1644, /^orders\.buy failed: Sold out/],
      ["CALL orders_sell()", 1305, /orders\.sell.*no such procedure/],
      ["CALL sell()", 1064, /such as orders\.buy or orders_buy/],
      ["CALL orders.buy(1, 2)", 1064, /takes one JSON string as input/],
    ] as const;
    for (const [sql, number, message] of cases) {
      const response = await client.query(sql);
      strictEqual("error" in response && response.error, number, sql);
      match("message" in response ? response.message : "", message);
    }
    strictEqual(await client.value("SELECT count(*) FROM sale"), "0");
  }));
