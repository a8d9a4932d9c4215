/** Tests waiting for a database's write lock. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { PacketClient } from "./packet_client.ts";
import { withClient } from "./with_server.ts";

Deno.test("when two connections alternate writes, the waiter times out and the lock holder continues", async () => {
  await withClient(async (first, port) => {
    const second = await PacketClient.connect(port);
    await second.logIn("anyone");
    await first.run("CREATE TABLE a (i INT)", "CREATE TABLE b (i INT)");
    strictEqual(await second.value("SELECT @@innodb_lock_wait_timeout"), "5");
    await second.run("SET SESSION innodb_lock_wait_timeout = 1");
    for (const begin of [[], ["BEGIN", "SELECT * FROM b"]]) {
      await first.run("BEGIN", "INSERT INTO a VALUES (1)");
      await second.run(...begin);
      const waited = await second.query("INSERT INTO b VALUES (1)");
      strictEqual("error" in waited && waited.error, 1205);
      await first.run("INSERT INTO a VALUES (2)", "COMMIT");
      await second.run("ROLLBACK", "INSERT INTO b VALUES (2)");
    }
    deepStrictEqual(await first.rows("SELECT i FROM a"), [["1"], ["2"], ["1"], ["2"]]);
    deepStrictEqual(await first.rows("SELECT i FROM b"), [["2"], ["2"]]);
    second.close();
  });
});
