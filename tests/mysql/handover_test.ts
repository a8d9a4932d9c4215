/** Tests MySQL transactions that begin on the main thread and move to an executor. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import type { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

/** The main thread leaves such a large value to an executor. */
const LONG_QUERY = "SELECT LENGTH(REPEAT('a', 20000000)) FROM t";

/** Repeats a transaction until the main thread has loaded its SQLite and has the writer session. */
async function warm(client: PacketClient, run: () => Promise<unknown>): Promise<void> {
  for (let round = 0; round < 4; round++) {
    await client.run("BEGIN");
    await run();
    await client.run("ROLLBACK");
  }
}

Deno.test("a handover keeps savepoints, generated IDs and random values", async () => {
  let handoverCount = 0;
  const use = async (client: PacketClient): Promise<void> => {
    await client.run("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v BIGINT UNIQUE)");
    const insert = (value: bigint) => client.execute("INSERT INTO t (v) VALUES (?)", [value]);
    await warm(client, () => insert(0n));
    await client.run("BEGIN", "SAVEPOINT released");
    deepStrictEqual(await insert(10n), { changes: 1, insertId: 1 });
    await client.run("RELEASE SAVEPOINT released", "SAVEPOINT kept");
    await insert(20n);
    await client.run("ROLLBACK TO SAVEPOINT kept");
    await insert(30n);
    strictEqual(handoverCount, 0);
    match(JSON.stringify(await insert(30n)), /Duplicate entry '30'/);
    await client.rows(LONG_QUERY);
    strictEqual(handoverCount, 1);
    deepStrictEqual(await client.rows("SELECT v FROM t WHERE id = LAST_INSERT_ID()"), [["30"]]);
    ok("error" in await client.query("ROLLBACK TO SAVEPOINT released"));
    await client.run("ROLLBACK TO SAVEPOINT kept");
    await insert(40n);
    await client.run("COMMIT");
    deepStrictEqual(await client.rows("SELECT v FROM t ORDER BY id"), [["10"], ["40"]]);

    await client.run("SET walraft_dialect = sqlite");
    const randomize = () => client.rows("UPDATE t SET v = random() WHERE id = 1 RETURNING v");
    await warm(client, randomize);
    await client.run("BEGIN", "SAVEPOINT s");
    const before = handoverCount;
    const returned = await randomize();
    strictEqual(handoverCount, before);
    await client.rows(LONG_QUERY);
    strictEqual(handoverCount, before + 1);
    await client.run("COMMIT");
    deepStrictEqual(await client.rows("SELECT v FROM t WHERE id = 1"), returned);
  };
  await withClient(use, undefined, { isEager: true, onHandover: () => handoverCount++ });
});
