/** Tests calling procedures from third-party clients on each of three nodes. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { createClient as createHttpClient } from "@libsql/client/http";
import { createClient as createSocketClient } from "@libsql/client/ws";
import type { NodeProcess, ProcessCluster } from "../cluster/process_cluster.ts";
import { deployment } from "../support/module_text.ts";
import { hasProgram, run } from "./foreign_programs.ts";
import { connectMysql } from "./connect_mysql.ts";
import { JDBC_DRIVERS, withoutTls } from "./jdbc.ts";

const ORDERS = `
  buy: ({ item }) => {
    const left = ask("UPDATE item SET stock = stock - 1 WHERE id = ? AND stock > 0 RETURNING stock", item)[0]?.stock;
    if (left === undefined) throw new Error("Sold out");
    return { left };
  },
  stock: ({ item }) => ask("SELECT stock FROM item WHERE id = ?", item)[0].stock`;
const INPUT = '{"item":7}';

/** @param classPath the result of `installJdbc` */
export async function callProcedures(
  test: Deno.TestContext,
  cluster: ProcessCluster,
  classPath: string | undefined,
): Promise<void> {
  const nodes = [await cluster.leader(), ...await cluster.followers()];
  const url = (node: NodeProcess) => `${node.url}/v1/databases/main/`;
  const setup = createHttpClient({ url: url(nodes[0]!) });
  await setup.batch([
    "CREATE TABLE item (id INTEGER PRIMARY KEY, stock INTEGER)",
    "INSERT INTO item VALUES (7, 1000)",
    { sql: "CALL modules.deploy(?)", args: [deployment("orders", ORDERS, ["stock"])] },
  ], "write");
  let stock = 1000;

  for (const [at, node] of nodes.entries()) {
    await test.step(`@libsql/client, node ${at}`, async () => {
      for (
        const client of [
          createHttpClient({ url: url(node) }),
          createSocketClient({ url: url(node).replace("http", "ws") }),
        ]
      ) {
        const call = (procedure: string) => ({ sql: `CALL orders.${procedure}(?)`, args: [INPUT] });
        const { rows: [bought] } = await client.execute(call("buy"));
        deepStrictEqual(JSON.parse(String(bought?.result)), { left: --stock });
        const [first, second] = await client.batch(["SELECT 1 AS one", call("buy"), call("stock")], "write");
        strictEqual(first?.rows[0]?.one, 1);
        deepStrictEqual(JSON.parse(String(second?.rows[0]?.result)), { left: --stock });
        const tx = await client.transaction("deferred");
        strictEqual((await tx.execute(call("stock"))).rows[0]?.result, String(stock));
        await tx.execute(call("buy"));
        await tx.rollback();
        const read = await client.transaction("read");
        strictEqual((await read.execute(call("stock"))).rows[0]?.result, String(stock));
        read.close();
        await rejects(client.execute(`CALL orders.buy('{"item":8}')`), /orders\.buy failed: Sold out/);
        client.close();
      }
    });
    await test.step(`mysql2, node ${at}`, async () => {
      const connection = await connectMysql(node);
      // As in MySQL, a CALL returns its rows followed by its own status result.
      const [[bought]] = await connection.query(`CALL orders_buy('${INPUT}')`) as unknown as [
        [{ result: unknown }[]],
      ];
      deepStrictEqual(bought[0]?.result, { left: --stock });
      const [[again]] = await connection.execute("CALL orders.buy(?)", [INPUT]) as unknown as [
        [{ result: unknown }[]],
      ];
      deepStrictEqual(again[0]?.result, { left: --stock });
      const [[, [found]]] = await connection.query(
        `SELECT 1; CALL orders.stock('${INPUT}'); SELECT 2`,
      ) as unknown as [[unknown, { result: unknown }[]]];
      strictEqual(found?.result, stock);
      await rejects(connection.query("CALL orders.buy('{}')"), { errno: 1644, sqlState: "45000" });
      await connection.end();
    });
  }
  for (const { name, scheme } of JDBC_DRIVERS) {
    await test.step({
      name: `${name}, prepared by the server and by the driver`,
      ignore: classPath === undefined,
      fn: async () => {
        for (const isPrepared of [false, true]) {
          const address = `${nodes[1]!.protocolAddress}/main?useServerPrepStmts=${isPrepared}`;
          const shown = await run(
            "java",
            "-cp",
            classPath!,
            "MysqlCall",
            withoutTls(`jdbc:${scheme}://${address}`),
            INPUT,
          );
          strictEqual(shown, `{"left":${--stock}}\n{"left":${--stock}}\n`);
        }
      },
    });
  }
  await test.step({
    name: "the mysql shell",
    ignore: !await hasProgram("mysql", "mariadb-client"),
    fn: async () => {
      const port = String(nodes[1]!.protocolPort);
      const given = ["-h", "127.0.0.1", "-P", port, "-u", "anyone", "--skip-ssl", "-N", "main", "-e"];
      const shown = await run("mysql", ...given, `CALL orders_buy('${INPUT}'); SELECT 'next'`);
      strictEqual(shown, `{"left":${--stock}}\tNULL\nnext\n`);
    },
  });
}
