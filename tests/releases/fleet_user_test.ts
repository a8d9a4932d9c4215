/** Tests a MySQL user that 0.8.0 stored in only one cluster of a fleet. */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { RELEASE_0_8, releaseStep } from "../cluster/older_program.ts";
import { PRESENT_PROGRAM } from "../cluster/process_cluster.ts";
import { ProcessFleet, QUICK_ELECTION } from "../cluster/process_fleet.ts";
import { PacketClient } from "../mysql/packet_client.ts";

const TOKEN = "an-admin-token-for-this-test-only";
const ADMIN = ["admin", TOKEN] as const;
const REPORT = ["report", "a long password"] as const;
const STOCK = "SELECT table_schema FROM information_schema.tables WHERE table_name = 'stock'";

/** Returns the first column of the last statement's rows, or the first error's number. */
async function run(
  fleet: ProcessFleet,
  [user, password]: readonly [string, string],
  ...statements: string[]
) {
  const client = await PacketClient.connect(fleet.cluster("a").nodes[0]!.protocolPort);
  try {
    strictEqual(await client.logIn(user, password), 0);
    let values: unknown[] = [];
    for (const sql of statements) {
      const result = await client.query(sql);
      if ("error" in result) return result.error;
      values = "rows" in result ? result.rows.map(([value]) => value) : [];
    }
    return values;
  } finally {
    client.close();
  }
}

Deno.test("a MySQL user that 0.8.0 created in one cluster lists databases and tables after the upgrade", (test) =>
  releaseStep(test, RELEASE_0_8, async ({ program }) => {
    const setup = { program, token: TOKEN, protocol: "mysql", extra: [QUICK_ELECTION] };
    await using fleet = await ProcessFleet.start({ a: 1, b: 1 }, setup);
    const schemas = ["east", "west"].flatMap((
      name,
    ) => [`CREATE DATABASE ${name}`, `CREATE TABLE ${name}.stock (id INT)`]);
    deepStrictEqual(await run(fleet, ADMIN, ...schemas), []);
    await fleet.ok("a", "move", "west", "--to", "b");
    const account = [`CREATE USER report IDENTIFIED BY '${REPORT[1]}'`, "GRANT SELECT ON *.* TO report"];
    deepStrictEqual(await run(fleet, ADMIN, ...account), []);
    const report = (sql: string) => run(fleet, REPORT, "USE east", sql);
    const databases = async () =>
      (await report("SHOW DATABASES") as string[]).filter((name) => name === "east" || name === "west");
    deepStrictEqual([await databases(), await report(STOCK)], [["east"], ["east"]]);

    for (const cluster of [fleet.cluster("a"), fleet.cluster("b")]) {
      const node = cluster.nodes[0]!;
      await node.stop();
      node.program = PRESENT_PROGRAM;
      node.start();
      await cluster.ready();
    }
    deepStrictEqual([await databases(), await report(STOCK)], [["east", "west"], ["east"]]);
    strictEqual(await report(`${STOCK} AND table_schema = 'west'`), 1152);
    match(await fleet.ok("a", "fleet"), /the MySQL user report@\S* is missing from cluster b/);
  }));
